package machine

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cluster/textfile"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/daemon"
)

// longestTokenFile limits what is read of a wrong file.
const longestTokenFile = 4096

// readToken returns the token to join with, from a file, a flag, the environment or a prompt.
func (c *ClusterJoinCmd) readToken(s *cli.Session) (string, error) {
	if c.TokenFile != "" {
		text, err := readTokenFile(c.TokenFile, s.Stdin)
		if err != nil {
			return "", object.Errorf(object.CodeInvalid, object.Ref{}, "cannot read --token-file: %w", err)
		}
		return string(text), nil
	}
	if t := cmp.Or(s.Flags.Token, s.Env("BERTH_JOIN_TOKEN")); t != "" {
		return t, nil
	}
	f, ok := s.Stdin.(*os.File)
	if !s.Interactive() || !ok {
		return "", &object.Error{Code: object.CodeUnauthorized, Message: "no token to join with",
			Hint: "Create one on a machine with a login: berth token create --role node. Then pass it with --token-file FILE, or on standard input with --token-file -."}
	}
	fmt.Fprint(s.Stderr, "Token: ")
	return s.ReadHidden(f)
}

func readTokenFile(path string, input io.Reader) ([]byte, error) {
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		input = f
	}
	text, err := io.ReadAll(io.LimitReader(input, longestTokenFile))
	if err != nil {
		return nil, err
	}
	return textfile.Plain(text)
}

// The refusals that name the role of a token: the message for a wrong role, and the hint for an expired token.
var (
	roleInMessage = regexp.MustCompile(`the token is for role (\w+)`)
	roleInHint    = regexp.MustCompile(`--role (master|node)$`)
)

// askRole returns the role of the token without using it. A join token permits no other request, so it asks for a
// role that does not exist, which the masters of every release refuse with the right one.
func (j *joining) askRole() (object.Role, error) {
	_, _, err := daemon.Join(j.s.Ctx, "none", j.masters, j.token.String(), loginPatience, j.Name)
	refusal, ok := errors.AsType[*object.Error](err)
	if !ok {
		return "", err
	}
	found := roleInMessage.FindStringSubmatch(refusal.Message)
	if found == nil {
		found = roleInHint.FindStringSubmatch(refusal.Hint)
	}
	if found == nil {
		return "", j.explain(err)
	}
	role := object.Role(found[1])
	return role, checkMachineRole(role)
}

func checkMachineRole(role object.Role) error {
	if slices.Contains(machineRoles, role) {
		return nil
	}
	return &object.Error{Code: object.CodeForbidden, Message: fmt.Sprintf("the token is for a person with role %s", role), Hint: "Create one for a machine: berth token create --role node"}
}

func (j *joining) explain(err error) error {
	host, _, _ := net.SplitHostPort(j.masters[0])
	return withNATHint(err, host)
}

// savedRequest is on the disk during a join. The masters answer the same request again even if it has spent the
// token, so an interruption cannot leave the machine with neither a token nor a certificate.
type savedRequest struct {
	TokenID string `json:"token_id"`
	Name    string `json:"name"`
	Key     []byte `json:"key"`
	CSR     []byte `json:"csr"`
}

func (d Directories) requestFile() string { return filepath.Join(d.Data, "join-request.json") }

// request returns the request of an interrupted run with a token, or saves a new one.
func (j *joining) request(token pki.Token) (r savedRequest, err error) {
	file := j.directories().requestFile()
	text, err := os.ReadFile(file)
	saved := err == nil && json.Unmarshal(text, &r) == nil
	if saved && r.TokenID == token.ID && r.Name == j.Name {
		return r, nil
	}
	r = savedRequest{TokenID: token.ID, Name: j.Name}
	if r.Key, r.CSR, err = pki.NewRequest(j.Name, j.Advertise); err != nil {
		return r, err
	}
	if text, err = json.Marshal(r); err != nil {
		return r, err
	}
	if err := os.MkdirAll(j.Data, 0o700); err != nil {
		return r, err
	}
	return r, durable.Replace(file, text)
}

// exchange turns a token into the certificate and the flags of a service, and returns the token's role. With only,
// the masters refuse a token for another role.
func (j *joining) exchange(token pki.Token, only object.Role) (object.Role, error) {
	if !j.changed {
		fmt.Fprintf(j.s.Stdout, "Joining as %s at %s, by %s.\n", j.Name, j.Advertise, strings.Join(j.masters, ", "))
	}
	r, err := j.request(token)
	if err != nil {
		return "", err
	}
	joined, err := daemon.RequestJoin(j.s.Ctx, j.masters, loginPatience, object.JoinRequest{Token: token.String(), Role: only, Name: j.Name, CSR: string(r.CSR)})
	if err != nil {
		return "", j.explain(err)
	}
	role := joined.Role
	if err := checkMachineRole(role); err != nil {
		return "", err
	}
	if run := j.service(role); run.active(j.s.Ctx) { // it would keep using the former certificate
		if err := run.control(j.s.Ctx, "stop"); err != nil {
			return "", err
		}
	}
	keep := j.node().Keep
	if role == object.RoleMaster {
		keep = j.master().Keep
	}
	if err := keep(joined, r.Key); err != nil {
		return "", err
	}
	j.changed = true
	if j.held[role], err = j.files(role).Identity(); err != nil {
		return "", err
	}
	return role, j.configureService(role)
}
