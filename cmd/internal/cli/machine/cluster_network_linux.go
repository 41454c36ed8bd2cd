package machine

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/monitor"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// reportPatience is how long a node needs to notice a repair, or to send the first report of its network.
const reportPatience = 10 * time.Second

// readvertise restarts the existing services of some roles with another address, if a repeated command has one.
func (m *MachineFlags) readvertise(s *cli.Session, host string, roles ...object.Role) error {
	for _, role := range roles {
		changed, err := m.service(role).setAdvertised(host)
		if changed && err == nil {
			fmt.Fprintf(s.Stdout, "Restarting the %s with the address %s.\n", role, host)
			err = m.service(role).restart(s.Ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// withNATHint adds advice to the error for a master that does not answer at a private address.
func withNATHint(err error, master string) error {
	e, ok := errors.AsType[*object.Error](err)
	if a, _ := netip.ParseAddr(master); ok && a.IsPrivate() && e.Code == object.CodeUnavailable {
		e.Hint += " If the master is in another private network, run this there: berth cluster create --advertise PUBLIC_ADDRESS"
	}
	return err
}

// testNetwork waits until a node has tested its paths to other nodes, and returns what is wrong with them.
func testNetwork(s *cli.Session, cl *client.Client, name string) error {
	var status object.NodeNetwork
	ref, began := object.Ref{Kind: object.KindNode, Name: name}, time.Now()
	fmt.Fprintln(s.Stdout, "Testing the pod network with small and large packets.")
	err := poll(s.Ctx, func(ctx context.Context) (bool, error) {
		n, err := client.Get[*object.Node](ctx, cl, ref)
		if err != nil {
			return false, err
		}
		status = n.Status.Network
		return status.Probed && status.Problem == "" || time.Since(began) > reportPatience && (status.Probed || status.Mode == ""), nil
	})
	switch {
	case status.Problem != "":
		return &object.Error{Code: object.CodeUnavailable, Message: "node " + name + " has joined, but " + status.Problem,
			Hint: "Run this command again to repeat the test, or to change --advertise. To keep pods off the node until then, run: berth node cordon " + name}
	case err != nil:
		return fmt.Errorf("node %s has joined, but has not tested its network: %w", name, err)
	case !status.Probed:
		fmt.Fprintln(s.Stdout, "There is no result. The masters may run an older release, which does not store it.")
		return nil
	}
	fmt.Fprintln(s.Stdout, "The test found no problem.")
	return printNetwork(s, cl)
}

// printNetwork says how pod traffic travels, and what is open or unencrypted.
func printNetwork(s *cli.Session, cl *client.Client) error {
	var n *object.Network
	if err := poll(s.Ctx, func(ctx context.Context) (_ bool, err error) { // the first leader creates it
		n, err = client.Get[*object.Network](ctx, cl, object.Ref{Kind: object.KindNetwork, Name: object.NetworkName})
		return err == nil, err
	}); err != nil {
		return err
	}
	nodes, err := client.List[*object.Node](s.Ctx, cl, object.KindNode, client.ListOptions{})
	if err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "Pod traffic between nodes is %s.\n", monitor.Transport(&n.Spec))
	for _, x := range monitor.Exposures(&n.Spec, nodes) {
		fmt.Fprintf(s.Stderr, "Warning: %s\n", x.Detail)
	}
	return nil
}
