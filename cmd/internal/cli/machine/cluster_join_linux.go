package machine

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/access"
	"github.com/berthdev/berth/cmd/internal/daemon"
	"github.com/berthdev/berth/cmd/internal/daemon/preflight"
)

// loginPatience is how long interactive commands wait for masters that do not answer.
const loginPatience = 15 * time.Second

// roleIngress, in --roles, stands for a node with the label of ingress nodes.
const roleIngress = "ingress"

// joining is one run of berth cluster join.
type joining struct {
	*ClusterJoinCmd
	s       *cli.Session
	given   MachineFlags // without the detected name and address
	masters []string
	token   pki.Token
	held    map[object.Role]*pki.Identity // the certificates that the masters have not refused
	changed bool
}

// Run adds the roles that the machine lacks, and starts their services. The machine's certificates say what is left
// to do, so a repeated run needs no valid token.
func (c *ClusterJoinCmd) Run(s *cli.Session) error {
	j := &joining{ClusterJoinCmd: c, s: s, given: c.MachineFlags, held: map[object.Role]*pki.Identity{}}
	return withResult(s, c.JSON, j.run)
}

func (j *joining) run(result *setupResult) error {
	if err := j.readArguments(); err != nil {
		return err
	}
	if err := j.readCertificates(); err != nil {
		return err
	}
	roles, err := j.chooseRoles()
	if err != nil {
		return err
	}
	if len(roles) == 0 {
		role, err := j.exchange(j.token, "")
		if err != nil {
			return err
		}
		roles = append(roles, role)
	} else if err := j.checkRoles(roles); err != nil {
		return err
	}
	var admin *client.Client
	if slices.Contains(roles, object.RoleMaster) {
		if admin, err = j.addMaster(); err != nil {
			return err
		}
		defer admin.Close()
	}
	if slices.Contains(roles, object.RoleNode) {
		if err := j.addNode(admin); err != nil {
			return err
		}
	} else if j.held[object.RoleNode] == nil {
		fmt.Fprintln(j.s.Stdout, "\nTo run pods on it, too, repeat the command with --roles master,node.")
	}
	fmt.Fprintln(j.s.Stdout, "Logs: journalctl -u berth-master -u berth-node")
	*result = setupResult{membership: j.directories().membership(), Address: j.masters[0], Changed: j.changed}
	return os.RemoveAll(j.directories().requestFile())
}

func (j *joining) readArguments() error {
	if j.wantsIngress() && !slices.Contains(j.Roles, string(object.RoleNode)) {
		return &object.Error{Code: object.CodeInvalid, Message: "--roles has ingress without node", Hint: "Only nodes serve ingresses, so add the role node."}
	}
	if err := j.checkSetup(j.ExtraFlags); err != nil {
		return err
	}
	for _, a := range client.Addresses(j.Address) {
		if _, _, err := net.SplitHostPort(a); err != nil {
			a = net.JoinHostPort(strings.Trim(a, "[]"), client.DefaultPort)
		}
		j.masters = append(j.masters, a)
	}
	if len(j.masters) == 0 {
		return access.ErrNoAddress()
	}
	text, err := j.readToken(j.s)
	if err != nil {
		return err
	}
	if j.token, err = pki.ParseToken(text); err != nil {
		return &object.Error{Code: object.CodeInvalid, Message: err.Error()}
	}
	host, _, err := net.SplitHostPort(j.masters[0])
	if err != nil {
		return err
	}
	if len(j.Roles) > 0 {
		j.Name = cmp.Or(j.Name, j.directories().membership().Name)
	}
	listens, _, _ := net.SplitHostPort(j.Listen) // complete reports an invalid one
	j.followsAddress = j.Advertise == "" && daemon.Everywhere(listens)
	return j.complete(j.s, host)
}

func (j *joining) wantsIngress() bool { return slices.Contains(j.Roles, roleIngress) }

// author names this command in the files that it writes.
func (j *joining) author() string { return "berth cluster join with token " + j.token.ID }

// readCertificates finds the roles that the machine has. It returns an error if they are in another cluster.
func (j *joining) readCertificates() error {
	for _, role := range machineRoles {
		id, err := j.files(role).Identity()
		if err != nil {
			continue // a join replaces a damaged certificate
		}
		same, err := daemon.SameCluster(j.s.Ctx, j.masters, j.token, id)
		if err != nil {
			return err
		}
		if !same {
			return errMember(id)
		}
		if !j.isRefused(role, id) {
			j.held[role] = id
		}
	}
	return nil
}

// isRefused reports whether the masters refuse a certificate of this machine.
func (j *joining) isRefused(role object.Role, id *pki.Identity) bool {
	if role == object.RoleNode {
		return j.node(j.masters...).MustRejoin(j.s.Ctx)
	}
	cl, err := j.connectAs(id)
	if err != nil {
		return false
	}
	defer cl.Close()
	masters, err := cl.Masters(j.s.Ctx)
	if err != nil {
		return object.IsCode(err, object.CodeForbidden)
	}
	return !slices.ContainsFunc(masters, isVoter(id.Name()))
}

func isVoter(name string) func(object.Master) bool {
	return func(m object.Master) bool { return m.Name == name && m.Voter }
}

func (j *joining) connectAs(id *pki.Identity) (*client.Client, error) {
	return client.New(client.Config{Addrs: j.masters, TLS: id.ClientTLS(pki.RoleMaster, "")})
}

// chooseRoles returns the roles of the flag or of the token. It returns none for a blank machine that can have
// either role, which learns the token's role by using it.
func (j *joining) chooseRoles() ([]object.Role, error) {
	if len(j.Roles) > 0 {
		return rolesAmong(j.Roles), nil
	}
	present := slices.DeleteFunc(slices.Clone(machineRoles), func(role object.Role) bool { return !j.files(role).Joined() })
	if len(present) == 0 || os.Geteuid() != 0 {
		both := preflight.Run(j.s.Ctx, j.needs(j.s.Ctx, machineRoles...))
		if len(both.With(preflight.Problem)) == 0 {
			return nil, nil
		}
		if !slices.ContainsFunc(machineRoles, j.canBe) {
			return nil, requireMachine(j.s, both, "be a master or a node", "A master needs no cgroups, namespaces or programs.")
		}
	}
	role, err := j.askRole()
	if object.IsCode(err, object.CodeUnauthorized) && len(present) > 0 {
		fmt.Fprintf(j.s.Stderr, "Warning: %v. No role is added.\n", err)
		return present, nil
	}
	return []object.Role{role}, err
}

// rolesAmong returns the roles with a service that a flag names.
func rolesAmong(names []string) []object.Role {
	return slices.DeleteFunc(slices.Clone(machineRoles), func(role object.Role) bool { return !slices.Contains(names, string(role)) })
}

func (j *joining) canBe(role object.Role) bool {
	return len(preflight.Run(j.s.Ctx, j.needs(j.s.Ctx, role)).With(preflight.Problem)) == 0
}

// checkRoles checks the machine for all new roles, before the token is used for the first.
func (j *joining) checkRoles(roles []object.Role) error {
	var missing []object.Role
	var jobs []string
	for _, role := range roles {
		id := j.held[role]
		if id == nil {
			missing = append(missing, role)
			jobs = append(jobs, "a "+string(role))
			continue
		}
		renames := j.given.Name != "" && j.given.Name != id.Name()
		if renames && !j.service(role).madeBy(j.author()) {
			return &object.Error{Code: object.CodeExists, Message: fmt.Sprintf("this machine is already the %s %s, and cannot become %s", role, id.Name(), j.given.Name),
				Hint: "To rename it, run berth cluster leave first. On a copy of another machine, add --local, so that the original stays a member."}
		}
		fmt.Fprintf(j.s.Stdout, "%s is already a member of the cluster, as a %s.\n", id.Name(), role)
	}
	if len(missing) == 0 {
		return nil
	}
	needs := j.needs(j.s.Ctx, missing...)
	defaultPorts := !slices.ContainsFunc(j.NodeFlag, hasFlag("--ingress-http", "--ingress-https"))
	if j.wantsIngress() && defaultPorts && !j.files(object.RoleNode).Joined() {
		needs.Ports = append(needs.Ports, preflight.Port{Address: ":80"}, preflight.Port{Address: ":443"})
	}
	problems := preflight.Run(j.s.Ctx, needs).With(preflight.Problem) // prepareService prints the warnings
	return requireMachine(j.s, problems, "be "+strings.Join(jobs, " and "), "Nothing was changed, and the token can still be used.")
}
