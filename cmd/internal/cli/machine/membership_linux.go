package machine

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// machineRoles are the roles that have a service, in the order in which they join.
var machineRoles = []object.Role{object.RoleMaster, object.RoleNode}

// membership is a machine's place in a cluster, according to its own certificates.
type membership struct {
	Cluster string        `json:"cluster"`
	Name    string        `json:"name"`
	Roles   []object.Role `json:"roles"`
}

// setupResult is the JSON output of create and join.
type setupResult struct {
	membership
	Address string       `json:"address"` // of a master
	Changed bool         `json:"changed"` // the machine has a new role
	Tokens  []invitation `json:"tokens,omitempty"`
}

// withResult runs a command. For JSON, it sends the progress to standard error and prints the result.
func withResult(s *cli.Session, asJSON bool, run func(*setupResult) error) error {
	var result setupResult
	if !asJSON {
		return run(&result)
	}
	stdout := s.Stdout
	s.Stdout = s.Stderr
	err := run(&result)
	s.Stdout = stdout
	if err != nil {
		return err
	}
	return s.JSON(result)
}

func (m *MachineFlags) directories() Directories {
	return Directories{Data: m.Data, Settings: m.Settings}
}

func (d Directories) service(role object.Role) unit { return unit{role: role, settings: d.Settings} }

// dataOf returns the data directory of a role.
func (d Directories) dataOf(role object.Role) string {
	return cmp.Or(d.service(role).value("--data"), filepath.Join(d.Data, string(role)))
}

func (d Directories) files(role object.Role) pki.Files {
	return pki.Files{Dir: filepath.Join(d.dataOf(role), "pki")}
}

// membership also counts a role whose certificate is damaged, so that such a machine does not look blank.
func (d Directories) membership() membership {
	m := membership{Roles: []object.Role{}}
	for _, role := range machineRoles {
		if d.files(role).Joined() {
			m.Roles = append(m.Roles, role)
		}
		if id, err := d.files(role).Identity(); err == nil && m.Name == "" {
			m.Cluster, m.Name = clusterOf(id), id.Name()
		}
	}
	return m
}

// leavingFile exists while berth cluster leave deletes the files of a role.
func (d Directories) leavingFile(role object.Role) string {
	return filepath.Join(d.dataOf(role), "leaving")
}

func (d Directories) isLeaving(role object.Role) bool { return pathExists(d.leavingFile(role)) }

func pathExists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// checkSetup returns an error if create or join must not begin.
func (m *MachineFlags) checkSetup(extra ExtraFlags) error {
	for _, role := range machineRoles {
		if m.directories().isLeaving(role) {
			return &object.Error{Code: object.CodeConflict, Message: fmt.Sprintf("this machine's %s has not finished leaving its cluster", role),
				Hint: "Run this first: berth cluster leave --roles " + string(role)}
		}
	}
	return extra.checkFlags()
}

// clusterOf returns the ID of the cluster that has issued a certificate.
func clusterOf(id *pki.Identity) string { return clusterOfCA(id.TrustedPEM()) }

// clusterOfCA returns the ID in the name of a CA, which rotations keep, or "" if the certificate cannot be parsed.
func clusterOfCA(certificate []byte) string {
	root, err := pki.Leaf(certificate)
	if err != nil {
		return ""
	}
	return strings.TrimPrefix(root.Subject.CommonName, "Berth cluster ")
}

// errMember returns the error for a machine that already belongs to another cluster.
func errMember(id *pki.Identity) error {
	return &object.Error{Code: object.CodeExists,
		Message: fmt.Sprintf("this machine is a %s of another cluster: it is %s in cluster %s", id.Role(), id.Name(), clusterOf(id)),
		Hint:    "Nothing was changed. To take it out of that cluster, run: berth cluster leave"}
}

// requireRoot keeps other users from taking the files that they cannot read for missing ones.
func requireRoot() error {
	if os.Geteuid() == 0 {
		return nil
	}
	return &object.Error{Code: object.CodeForbidden, Message: "only root can use the files of masters and nodes", Hint: "Run the command again with sudo."}
}
