package machine

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/daemon"
	"github.com/berthdev/berth/cmd/internal/daemon/preflight"
)

// outside is an address that no machine has, so that the default route leads to it.
const outside = "192.0.2.1"

// Run creates the cluster, or continues an interrupted run.
func (c *ClusterCreateCmd) Run(s *cli.Session) error {
	return withResult(s, c.JSON, func(result *setupResult) error { return c.create(s, result) })
}

func (c *ClusterCreateCmd) create(s *cli.Session, result *setupResult) error {
	if err := c.checkSetup(c.ExtraFlags); err != nil {
		return err
	}
	chosen := c.Advertise
	if err := c.complete(s, outside); err != nil {
		return err
	}
	c.ChooseMode(s.Ctx, c.Advertise)
	if _, err := object.FoundNetwork(c.Network()); err != nil {
		return err
	}
	roles, job := []object.Role{object.RoleMaster}, "be a master"
	if c.Node {
		roles, job = append(roles, object.RoleNode), "be a master and a node"
	}
	if err := requireMachine(s, preflight.Run(s.Ctx, c.needsWithRanges(s.Ctx, roles...)), job, ""); err != nil {
		return err
	}
	master := c.master()
	api := daemon.OnHost(c.Advertise, c.Listen)
	was, err := c.files(object.RoleMaster).Identity()
	if err != nil && c.files(object.RoleMaster).Joined() {
		return fmt.Errorf("this machine is a master already, but its certificate cannot be read: %w", err)
	}
	founded := err == nil
	result.Changed = !founded || c.Node && !c.files(object.RoleNode).Joined()
	if founded { // of the flags of this run, only --advertise has an effect
		config, err := client.ReadFile(filepath.Join(master.Data, "admin", "config"))
		if err != nil {
			return err
		}
		known := config.Clusters[config.Current].Addresses
		if len(known) == 0 {
			return &object.Error{Code: object.CodeExists, Message: fmt.Sprintf("this machine has already joined cluster %s as master %s", clusterOf(was), was.Name()),
				Hint: "Nothing was changed. To add more machines to that cluster, run: berth token create --role node"}
		}
		if err := c.readvertise(s, chosen, object.RoleMaster, object.RoleNode); err != nil {
			return err
		}
		c.Name, api = was.Name(), known[0]
		if host := c.service(object.RoleMaster).advertised(); host != "" {
			api = daemon.OnHost(host, api)
		}
		if c.Advertise, _, err = net.SplitHostPort(api); err != nil {
			return err
		}
	}
	if c.Node && !founded && c.files(object.RoleNode).Joined() {
		node, err := c.files(object.RoleNode).Identity()
		if err != nil {
			return fmt.Errorf("this machine is a node already, but its certificate cannot be read: %w", err)
		}
		return errMember(node)
	}
	if founded {
		fmt.Fprintf(s.Stdout, "The cluster already exists, with %s at %s.\n", c.Name, api)
	} else {
		fmt.Fprintf(s.Stdout, "Creating a cluster with %s at %s. If other machines cannot reach this address, choose another with --advertise.\n", c.Name, c.Advertise)
		if !master.HasLog() { // otherwise the master issues itself a new certificate
			if err := master.Found(); err != nil {
				return err
			}
		}
	}
	run := c.service(object.RoleMaster)
	if !founded || !run.configured() {
		if err := run.configure("berth cluster create", c.flags(object.RoleMaster, slices.Concat([]string{"--bootstrap"}, foundingArguments(c.FoundingFlags), c.MasterFlag)...)); err != nil {
			return err
		}
	}
	cl, masters, err := c.start(s, api)
	if err != nil {
		return err
	}
	defer cl.Close()
	if err := printNetwork(s, cl); err != nil {
		return err
	}
	printExample(s)
	result.membership = c.directories().membership()
	result.Address = api
	wantsTokens := !founded
	if c.Tokens != nil {
		wantsTokens = *c.Tokens
	}
	if !wantsTokens {
		fmt.Fprintln(s.Stdout, "\nTo get the commands that add more machines, run this command again with --tokens.")
		return nil
	}
	result.Tokens, err = c.invite(s, cl, api, masters, "berth cluster create")
	if err == nil && !c.JSON {
		printInvitations(s, result.Tokens)
	}
	return err
}

// start starts the configured master, logs in, and adds the node. It returns an administrator's client and the number
// of masters.
func (c *ClusterCreateCmd) start(s *cli.Session, api string) (*client.Client, int, error) {
	run := c.service(object.RoleMaster)
	if err := run.start(s.Ctx); err != nil {
		return nil, 0, err
	}
	cl, err := c.administrator(s)
	if err != nil {
		return nil, 0, err
	}
	masters, err := cl.Masters(s.Ctx)
	if err != nil {
		cl.Close()
		return nil, 0, run.failed("the master does not answer", err)
	}
	fmt.Fprintf(s.Stdout, "Master %s answers.\n", c.Name)
	if err := c.loginCaller(s, cl, api); err != nil {
		s.PrintError(err)
	}
	if c.Node {
		if err := c.addNode(s, cl, api); err != nil {
			cl.Close()
			return nil, 0, err
		}
	}
	return cl, len(masters), nil
}

// addNode makes the first master also a node.
func (c *ClusterCreateCmd) addNode(s *cli.Session, cl *client.Client, api string) error {
	run := c.service(object.RoleNode)
	if !c.files(object.RoleNode).Joined() {
		labels, err := c.ownNodeLabels(s, cl)
		if err != nil {
			return err
		}
		t, err := cl.CreateToken(s.Ctx, object.TokenRequest{Role: object.RoleNode, Uses: 1, Name: c.Name, Labels: labels, Comment: "berth cluster create"})
		if err != nil {
			return err
		}
		node := c.node(api)
		node.JoinToken = t.Token
		if err := node.JoinOnce(s.Ctx); err != nil {
			return err
		}
	}
	if !run.configured() {
		if err := run.configure("berth cluster create", append(c.flags(object.RoleNode, "--join="+api), c.NodeFlag...)); err != nil {
			return err
		}
	}
	return c.startNode(s, cl)
}

// startNode starts the node's service and waits until the node is ready, or isolated, which testNetwork explains.
func (m *MachineFlags) startNode(s *cli.Session, cl *client.Client) error {
	run := m.service(object.RoleNode)
	if err := run.start(s.Ctx); err != nil {
		return err
	}
	isolated := false
	err := poll(s.Ctx, func(ctx context.Context) (bool, error) {
		n, err := client.Get[*object.Node](ctx, cl, object.Ref{Kind: object.KindNode, Name: m.Name})
		if err != nil {
			return false, err
		}
		isolated = n.Status.Condition == object.NodeNotReady && n.Status.Network.Isolated
		return n.Status.Condition == object.NodeReady || isolated, fmt.Errorf("it is %s", n.Status.Condition)
	})
	if err != nil {
		return run.failed("the node is not ready", err)
	}
	if !isolated {
		fmt.Fprintf(s.Stdout, "Node %s is ready.\n", m.Name)
	}
	return nil
}

// printExample prints how to run a first configuration.
func printExample(s *cli.Session) {
	fmt.Fprint(s.Stdout, "\nTo run an example:\n")
	example := "DIRECTORY"
	if _, err := os.Stat(packagedExample); err == nil {
		example = packagedExample
	}
	fmt.Fprintf(s.Stdout, "  berth -C %s plan\n  berth -C %s apply\n", example, example)
}

// packagedExample is a configuration in the package.
const packagedExample = "/usr/share/doc/berth/examples/hello"

// isCreatedService reports whether this process is the service that create has set up, whose unit exports FLAGS.
// These keep --bootstrap, with which a master that boots without its disk would create a second cluster.
func isCreatedService(s *cli.Session) bool {
	run := unit{role: object.RoleMaster, settings: "/etc/berth"}
	return s.Env("FLAGS") != "" && run.madeBy("berth cluster create")
}
