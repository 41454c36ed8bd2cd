package machine

import (
	"cmp"
	"context"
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
	"github.com/berthdev/berth/cmd/internal/preflight"
)

// masterPort is the port of a master's API if an address has none.
const masterPort = "7400"

// Run joins with the role of the token, and starts the service for it. An interrupted run can be
// repeated with the same token, even if that has been used up.
func (c *ClusterJoinCmd) Run(s *cli.Session) error {
	masters := client.Addresses(c.Address)
	for i, a := range masters {
		if _, _, err := net.SplitHostPort(a); err != nil {
			masters[i] = net.JoinHostPort(strings.Trim(a, "[]"), masterPort)
		}
	}
	if len(masters) == 0 {
		return access.ErrNoAddress()
	}
	text, err := c.token(s)
	if err != nil {
		return err
	}
	token, err := pki.ParseToken(text)
	if err != nil {
		return &object.Error{Code: object.CodeInvalid, Message: err.Error()}
	}
	host, _, err := net.SplitHostPort(masters[0])
	if err != nil {
		return err
	}
	listens, _, _ := net.SplitHostPort(c.Listen) // complete reports an invalid one
	chosen := c.Advertise
	c.followsAddress = chosen == "" && daemon.Everywhere(listens)
	if err := c.complete(s, host); err != nil {
		return err
	}
	only, other, err := c.possibleRole(s)
	if err != nil {
		return err
	}
	by := "berth cluster join with token " + token.ID
	role, err := c.unfinished(s.Ctx, masters, token, by)
	if err != nil {
		return err
	}
	if role == "" {
		fmt.Fprintf(s.Stdout, "Joining as %s at %s, by %s.\n", c.Name, c.Advertise, strings.Join(masters, ", "))
		role, err = c.join(s.Ctx, masters, text, only)
		for _, given := range []object.Role{object.RoleNode, object.RoleMaster} {
			if object.IsCode(err, object.CodeForbidden) && strings.Contains(err.Error(), "the token is for role "+string(given)) {
				return requireMachine(s, other, "be a "+string(given), "Nothing was changed, and the token can still be used.")
			}
		}
		if err != nil {
			return withNATHint(err, host)
		}
	} else if err := c.readvertise(s, chosen, role); err != nil {
		return err
	}
	if run := c.service(role); !run.madeBy(by) {
		if err := run.configure(by, c.withServiceFlags(role, "--join="+strings.Join(masters, ","))); err != nil {
			return err
		}
		if err := run.restart(s.Ctx); err != nil { // it may be running with a certificate that has expired
			return err
		}
	}
	if err := c.checkForRole(s, role, masters); err != nil {
		fmt.Fprintln(s.Stderr, "The machine has joined, but cannot start yet. Fix the following, then run the same command again.")
		return err
	}
	if role == object.RoleMaster {
		return c.startMaster(s)
	}
	identity, err := c.files(role).Identity()
	if err != nil {
		return err
	}
	cl, err := client.New(client.Config{Addrs: masters, TLS: identity.ClientTLS(pki.RoleMaster, "")})
	if err != nil {
		return err
	}
	defer cl.Close()
	if err := c.startNode(s, cl); err != nil {
		return err
	}
	printExpectedVolumes(s.Ctx, s.Stdout, cl, c.Name)
	if err := testNetwork(s, cl, c.Name); err != nil {
		return err
	}
	fmt.Fprint(s.Stdout, "\nOn a machine with a login: berth get nodes\nLogs: journalctl -u berth-node\n")
	return nil
}

// possibleRole checks this machine before its token is used. Only the masters know which role the token gives.
// If the machine can have only one, possibleRole returns that, and in other the problems of the other role.
func (c *ClusterJoinCmd) possibleRole(s *cli.Session) (only object.Role, other preflight.Report, err error) {
	asNode, asMaster := preflight.Run(s.Ctx, c.needs(s.Ctx, object.RoleNode)), preflight.Run(s.Ctx, c.needs(s.Ctx, object.RoleMaster))
	switch noNode, noMaster := len(asNode.With(preflight.Problem)) > 0, len(asMaster.With(preflight.Problem)) > 0; {
	case noNode && noMaster:
		both := preflight.Run(s.Ctx, c.needs(s.Ctx, object.RoleNode, object.RoleMaster))
		return "", nil, requireMachine(s, both, "be a master or a node", "A master needs no cgroups, namespaces or programs.")
	case noNode:
		return object.RoleMaster, asNode, nil
	case noMaster:
		return object.RoleNode, asMaster, nil
	}
	return "", nil, nil
}

// checkForRole checks this machine after it has joined. A node can then read the ranges of the cluster.
func (c *ClusterJoinCmd) checkForRole(s *cli.Session, role object.Role, masters []string) error {
	needs := c.needs(s.Ctx, role)
	if needs.Containers {
		_, cl, err := c.node(masters...).Connect(s.Ctx)
		if err != nil {
			return err
		}
		defer cl.Close()
		if n, err := client.Get[*object.Network](s.Ctx, cl, object.Ref{Kind: object.KindNetwork, Name: object.NetworkName}); err == nil && n.Spec.CNI == "" { // the node checks them again
			needs.Ranges = rangesOf("", n.Spec.Pods, "", n.Spec.Services)
		}
	}
	return requireMachine(s, preflight.Run(s.Ctx, needs), "be a "+string(role), "")
}

// token returns the token to join with, from a flag, the environment or a prompt.
func (c *ClusterJoinCmd) token(s *cli.Session) (string, error) {
	if t := cmp.Or(s.Flags.Token, s.Env("BERTH_JOIN_TOKEN")); t != "" {
		return t, nil
	}
	f, ok := s.Stdin.(*os.File)
	if !s.Interactive() || !ok {
		return "", &object.Error{Code: object.CodeUnauthorized, Message: "no token to join with", Hint: "Create one on a machine with a login: berth token create --role node. Then pass it with --token or BERTH_JOIN_TOKEN."}
	}
	fmt.Fprint(s.Stderr, "Token: ")
	return s.ReadHidden(f)
}

// unfinished returns the role with which this machine has already joined the token's cluster, if
// that was with this token or its service is not configured. It returns "" if there is none or the
// machine was removed from the cluster, and an error if it belongs to another cluster.
func (c *ClusterJoinCmd) unfinished(ctx context.Context, masters []string, token pki.Token, by string) (found object.Role, err error) {
	for _, role := range []object.Role{object.RoleNode, object.RoleMaster} {
		id, err := c.files(role).Identity()
		if err != nil {
			continue // not a member with this role
		}
		if same, err := daemon.SameCluster(ctx, masters, token, id); err != nil {
			return "", err
		} else if !same {
			return "", errMember("a " + string(role))
		}
		if run := c.service(role); run.madeBy(by) || !run.configured() && id.CAHash() == token.CAHash && !removed(ctx, masters, id) {
			found, c.Name = role, id.Name()
		}
	}
	return found, nil
}

// removed reports whether the masters refuse the machine's certificate.
func removed(ctx context.Context, masters []string, id *pki.Identity) bool {
	cl, err := client.New(client.Config{Addrs: masters, TLS: id.ClientTLS(pki.RoleMaster, ""), Patience: loginPatience})
	if err != nil {
		return false
	}
	defer cl.Close()
	_, err = cl.Get(ctx, object.Ref{Kind: object.KindNode, Name: id.Name()})
	return object.IsCode(err, object.CodeForbidden)
}

// join exchanges the token for this machine's certificate, and returns the token's role. With only, the
// masters refuse a token for another role.
func (c *ClusterJoinCmd) join(ctx context.Context, masters []string, token string, only object.Role) (object.Role, error) {
	joined, key, err := daemon.Join(ctx, only, masters, token, loginPatience, c.Name, c.Advertise)
	if err != nil {
		return "", err
	}
	switch {
	case joined.Role == object.RoleNode:
		err = c.node().Keep(joined, key)
	case joined.Role != object.RoleMaster:
		err = &object.Error{Code: object.CodeForbidden, Message: fmt.Sprintf("the token is for a person with role %s", joined.Role), Hint: "Create one for a machine: berth token create --role node"}
	default:
		err = c.master().Keep(joined, key)
	}
	return joined.Role, err
}

// loginPatience is how long interactive commands wait for masters that do not answer.
const loginPatience = 15 * time.Second

// startMaster starts the master's service and waits until it is a voting member.
func (c *ClusterJoinCmd) startMaster(s *cli.Session) error {
	run := c.service(object.RoleMaster)
	if err := run.start(s.Ctx); err != nil {
		return err
	}
	cl, err := c.administrator(s)
	if err != nil {
		return err
	}
	defer cl.Close()
	var masters []object.Master
	err = poll(s.Ctx, func(ctx context.Context) (_ bool, err error) {
		masters, err = cl.Masters(ctx)
		return slices.ContainsFunc(masters, func(m object.Master) bool { return m.Name == c.Name && m.Voter }), err
	})
	if err != nil {
		return run.failed("the master is not a member yet", err)
	}
	if err := c.loginCaller(s, cl, daemon.OnHost(c.Advertise, c.Listen)); err != nil {
		s.PrintError(err)
	}
	fmt.Fprintf(s.Stdout, "%s is one of %s.\n", c.Name, cli.Plural(len(masters), "master"))
	if len(masters) == 2 {
		fmt.Fprintln(s.Stdout, "Two masters do not survive the loss of one: add a third with the same command.")
	}
	fmt.Fprint(s.Stdout, "\nTo run pods on it, too, join again with a token for a node: berth token create --role node\nLogs: journalctl -u berth-master\n")
	return nil
}
