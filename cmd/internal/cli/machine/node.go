package machine

import (
	"fmt"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/inspect"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/cli/stack"
	"github.com/berthdev/berth/cmd/internal/daemon/noded"
)

// NodeCmd groups the commands for nodes.
type NodeCmd struct {
	Run      NodeRunCmd      `cmd:"" help:"Run a node agent in the foreground."`
	List     NodeListCmd     `cmd:"" default:"1" help:"List the nodes."`
	Cordon   NodeCordonCmd   `cmd:"" help:"Mark a node as unschedulable, so that it gets no new pods."`
	Uncordon NodeUncordonCmd `cmd:"" help:"Mark a node as schedulable again."`
	Drain    NodeDrainCmd    `cmd:"" help:"Move all pods off a node, starting their replacements first."`
	Remove   NodeRemoveCmd   `cmd:"" help:"Remove a node from the cluster."`
	Profile  NodeProfileCmd  `cmd:"" help:"Save a CPU or memory profile of a node's agent."`

	Wireguard NodeWireGuardCmd `cmd:"" hidden:"" help:"Run wireguard-go for a node, as its child process."`
}

// NodeRunCmd is `berth node run`.
type NodeRunCmd struct{ noded.Config }

// NodeWireGuardCmd is `berth node wireguard`.
type NodeWireGuardCmd struct {
	Device string `arg:"" help:"Name of the network interface."`
}

// NodeListCmd is `berth node list`.
type NodeListCmd struct{ cli.JSONFlag }

// Run lists the nodes.
func (c *NodeListCmd) Run(s *cli.Session) error {
	return (&inspect.GetCmd{JSONFlag: c.JSONFlag, Kind: "nodes"}).Run(s)
}

// NodeCordonCmd is `berth node cordon`.
type NodeCordonCmd struct{ lookup.NodeArg }

// Run cordons the node.
func (c *NodeCordonCmd) Run(s *cli.Session) error {
	return changeNode(s, c.NodeArg, "is cordoned", func(n *object.Node) { n.Spec.Unschedulable = true })
}

// NodeUncordonCmd is `berth node uncordon`.
type NodeUncordonCmd struct{ lookup.NodeArg }

// Run makes the node schedulable again, and ends a drain.
func (c *NodeUncordonCmd) Run(s *cli.Session) error {
	return changeNode(s, c.NodeArg, "is schedulable", func(n *object.Node) { n.Spec.Unschedulable, n.Spec.Drain = false, false })
}

func changeNode(s *cli.Session, a lookup.NodeArg, done string, change func(*object.Node)) error {
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	if _, err := client.Update(s.Ctx, cl, a.Ref(), func(n *object.Node) error { change(n); return nil }); err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "%s %s\n", a.Node, done)
	return nil
}

// NodeDrainCmd is `berth node drain`.
type NodeDrainCmd struct {
	lookup.NodeArg
	Timeout     object.Duration `default:"5m" placeholder:"DURATION" help:"Maximum time to wait. The time for moving volumes does not count."`
	NoWait      bool            `help:"Return immediately, without waiting for the result."`
	MoveVolumes bool            `help:"Also move the volumes on the node's disk to other nodes. Their pods are stopped for a short pause, so the command shows the plan and asks for approval."`
	AutoApprove bool            `help:"Skip the interactive approval of --move-volumes."`
	AllowOutage bool            `help:"Drain the node even if, without it, a workload would have no ready pod, fall below its disruption budget or lose its majority, or the masters would lose theirs."`
}

// Run shows the forecast, cordons the node, moves its pods, and waits until it can be shut down.
func (c *NodeDrainCmd) Run(s *cli.Session) error {
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	options := stack.DrainOptions{AutoApprove: c.AutoApprove, NoWait: c.NoWait, AllowOutage: c.AllowOutage, Timeout: c.Timeout}
	if c.MoveVolumes {
		return stack.DrainWithVolumes(s, cl, c.Ref(), options)
	}
	return stack.Drain(s, cl, c.Ref(), options)
}
