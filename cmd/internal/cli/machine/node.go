package machine

import (
	"fmt"
	"slices"
	"strings"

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

// NodeRemoveCmd is `berth node remove`.
type NodeRemoveCmd struct {
	lookup.NodeArg
	Force       bool `help:"Remove the node even if it is ready or has pods."`
	Off         bool `help:"Confirm that the machine is powered off and will stay off, so that pods waiting for it can run elsewhere. Without this flag, Berth asks if there are such pods."`
	DestroyData bool `help:"Also give up the volumes that are stored on the node's disk. With --restore-data, this applies only to those without a backup."`
	RestoreData bool `help:"Restore the volumes on the node's disk from their newest backups, on other nodes and before their pods start."`
}

// Help returns the details for --help.
func (NodeRemoveCmd) Help() string {
	return "Members of a stateful set, and pods that write a volume exclusively, are not replaced while their node does not answer: they may still run there, and two writers would destroy the data. " +
		"After the node is removed they start on other nodes. Those with data on its disk start with their newest backup, or with an empty volume."
}

// Run deletes the node's object, which also revokes its certificate. The volumes on its disk are
// deleted in the same changeset, so that no new pod waits for one of them. The command lists what
// depends on the node in order to ask the user; the masters refuse a request that lacks the confirmation.
func (c *NodeRemoveCmd) Run(s *cli.Session) error {
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	n, missing := client.Get[*object.Node](s.Ctx, cl, c.Ref())
	if missing != nil && !object.IsCode(missing, object.CodeNotFound) {
		return missing
	}
	if missing == nil && n.Status.Condition == object.NodeReady && !c.Force {
		return &object.Error{Code: object.CodeInvalid, Ref: c.Ref(), Message: "is ready", Hint: "Drain it, then stop its agent on the machine: systemctl stop berth-node. Or use --force."}
	}
	d, err := dependentsOf(s, cl, c.Node)
	if err != nil {
		return err
	}
	if missing != nil && len(d.data)+len(d.other) == 0 {
		return missing // otherwise a pod was bound to the node just when it was removed
	}
	if c.RestoreData {
		d.refillFromBackups()
	}
	asks := len(d.waits) > 0 && !c.Off
	if loses := len(d.data) > 0 && !c.DestroyData; loses || asks && !s.Interactive() {
		var why []string
		if asks {
			why = append(why, "may still run "+strings.Join(d.waits, ", "))
		}
		if loses {
			why = append(why, "has data on its disk that would be lost: "+strings.Join(d.described(), ", "))
		}
		e := &object.Error{Code: object.CodeInvalid, Ref: c.Ref(), Message: strings.Join(why, "; it "), Hint: "If the machine is off and stays off: " + d.command(c.Node)}
		if len(d.waits) > 0 {
			e.Hint += ". They then start on other nodes; two at a time would destroy their data."
		}
		return e
	}
	if asks {
		if err := s.Confirm("Is "+c.Node+" off, and does it stay off?", "It may still run "+strings.Join(d.waits, ", ")+". They will start on other nodes, and two at a time would destroy their data."); err != nil {
			return err
		}
	}
	if err := cl.RemoveNode(s.Ctx, client.NodeRemoval{Name: c.Node, Node: n, Volumes: slices.Concat(d.data, d.other), Refilled: d.refilled, Off: c.Off || asks}); err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "%s is no longer a node.\n", c.Node)
	if len(d.data) > 0 {
		fmt.Fprintf(s.Stdout, "Lost data: %s.\n", strings.Join(d.described(), ", "))
	}
	for _, x := range d.refilled {
		fmt.Fprintf(s.Stdout, "%s/%s is restored from its backup of %s before its pod starts.\n", x.Namespace, x.Ref().Address(), x.NewestBackup().Time.UTC().Format("2006-01-02 15:04 MST"))
	}
	if len(d.waits) > 0 {
		fmt.Fprintf(s.Stdout, "Starting on other nodes: %s.\n", strings.Join(d.waits, ", "))
	}
	return nil
}

// dependents has the pods and volumes that depend on a node.
type dependents struct {
	waits []string                   // pods that cannot be replaced while it may still run them
	data  []*object.PersistentVolume // on its disk
	other []*object.PersistentVolume // also on its disk, but not missed

	refilled []*object.PersistentVolume // no longer in data, because their backups take its place
}

// refillFromBackups moves the volumes that have a backup from data to refilled.
func (d *dependents) refillFromBackups() {
	all := d.data
	d.data = nil
	for _, x := range all {
		if x.NewestBackup() != nil {
			d.refilled = append(d.refilled, x)
		} else {
			d.data = append(d.data, x)
		}
	}
}

// command returns the command that removes the node and loses the least data.
func (d dependents) command(node string) string {
	d.refillFromBackups()
	if len(d.refilled) > 0 && len(d.data) == 0 {
		return object.GiveUpNode(node, false) + " --restore-data"
	}
	return object.GiveUpNode(node, len(d.data) > 0)
}

// described returns the volumes whose data would be lost, with its size.
func (d *dependents) described() []string {
	var out []string
	for _, x := range d.data {
		amount := lookup.AmountIn(x)
		if saved := x.NewestBackup(); saved != nil {
			amount += ", with a backup of " + saved.Time.UTC().Format("2006-01-02 15:04 MST")
		}
		out = append(out, fmt.Sprintf("%s/%s (%s)", x.Namespace, x.Ref().Address(), amount))
	}
	return out
}

// dependentsOf returns what depends on a node. Older masters have no volumes.
func dependentsOf(s *cli.Session, cl *client.Client, node string) (dependents, error) {
	var d dependents
	volumes, err := lookup.ListVolumes(s, cl, "")
	if err != nil {
		return d, err
	}
	pods, err := client.List[*object.Pod](s.Ctx, cl, object.KindPod, client.ListOptions{Node: node, Rows: true})
	if err != nil {
		return d, err
	}
	for _, p := range pods {
		if p.Occupies() {
			d.waits = append(d.waits, p.Namespace+"/"+p.Name)
		}
	}
	for _, x := range volumes {
		switch {
		case x.OnDisk() != node, x.SurvivesNode():
		case x.GoesWithNode():
			d.other = append(d.other, x)
		default:
			d.data = append(d.data, x)
		}
	}
	return d, nil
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
	AllowOutage bool            `help:"Drain the node even if, without it, a workload would have no ready pod, fall below its disruption budget or lose its majority."`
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
