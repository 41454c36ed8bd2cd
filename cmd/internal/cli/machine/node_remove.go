package machine

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/machines/removal"
	"github.com/berthdev/berth/cmd/internal/view"
)

// NodeRemoveCmd is `berth node remove`.
type NodeRemoveCmd struct {
	lookup.NodeArg
	IfExists    bool `help:"Succeed if there is no such node."`
	Force       bool `help:"Remove the node even if it is ready or has pods."`
	Off         bool `help:"Confirm that the machine is powered off and will stay off, so that pods waiting for it can run elsewhere. Without this flag, Berth asks if there are such pods."`
	DestroyData bool `help:"Also give up the volumes that are stored on the node's disk. With --restore-data, this applies only to those without a backup."`
	RestoreData bool `help:"Restore the volumes on the node's disk on other nodes, before their pods start. Each gets its newest data, from a backup, a surviving copy or the other members of a replicated set."`
	AutoApprove bool `help:"Skip the interactive approval of --restore-data. Without a terminal, it is only needed if other members of a set keep newer data."`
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
	d, err := dependentsOf(s, cl, c.Node, c.RestoreData)
	if err != nil {
		return err
	}
	if missing != nil && d.Empty() { // otherwise a pod was bound to the node just when it was removed
		if !c.IfExists {
			return missing
		}
		fmt.Fprintf(s.Stdout, "There is no node %s.\n", c.Node)
		return nil
	}
	if doubts := d.unconfirmed(); len(doubts) > 0 && !c.DestroyData {
		message := "may have the only copy of " + strings.Join(doubts, ", ")
		if len(d.Lost) > 0 {
			message += "; it also has data that would be lost: " + strings.Join(d.described(), ", ")
		}
		return &object.Error{Code: object.CodeInvalid, Ref: c.Ref(), Message: message,
			Hint: "Check the stores with berth backup list, and repair them or bring the node back. To accept the possible loss, add --destroy-data. Volumes that may have a source then wait for it."}
	}
	asks := len(d.waits) > 0 && !c.Off
	if loses := len(d.Lost) > 0 && !c.DestroyData; loses || asks && !s.Interactive() {
		var why []string
		if asks {
			why = append(why, "may still run "+strings.Join(d.waits, ", "))
		}
		if loses {
			why = append(why, "has data on its disk that would be lost: "+strings.Join(d.described(), ", "))
		}
		e := &object.Error{Code: object.CodeInvalid, Ref: c.Ref(), Message: strings.Join(why, "; it "), Hint: "If the machine is off and stays off: " + d.command(c.Node)}
		if len(d.waits) > 0 {
			e.Hint += ". These pods then start on other nodes. If the old pods are still running, two writers can corrupt the data."
		}
		return e
	}
	if err := c.approveRestore(s, d.plan); err != nil {
		return err
	}
	if asks {
		if err := s.Confirm("Is "+c.Node+" off, and does it stay off?", "It may still run "+strings.Join(d.waits, ", ")+". These pods will start on other nodes. If the old pods are still running, two writers can corrupt the data."); err != nil {
			return err
		}
	}
	if err := d.checkPlan(s, cl, c.Ref()); err != nil {
		return err
	}
	if err := cl.RemoveNode(s.Ctx, d.Request(n, c.Off || asks)); err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "%s is no longer a node.\n", c.Node)
	if len(d.Lost) > 0 {
		fmt.Fprintf(s.Stdout, "Lost data: %s.\n", strings.Join(d.described(), ", "))
	}
	for _, x := range d.plan.Volumes {
		if name := x.Volume.Namespace + "/" + x.Volume.Address(); x.Waits != "" || x.Unconfirmed != "" {
			fmt.Fprintf(s.Stdout, "%s waits for its source. To decide now: %s\n", name, object.RestoreCommand(x.Volume))
		} else if x.Backup != nil {
			fmt.Fprintf(s.Stdout, "%s is restored from its backup of %s before its pod starts.\n", name, stamp(x.Time))
		}
	}
	d.printNextSteps(s.Stdout)
	if slices.ContainsFunc(d.plan.Volumes, func(x plan.VolumeData) bool { return x.Unplaced != "" }) {
		fmt.Fprintln(s.Stdout, "Some pods have no node yet, and wait. The plan above says why.")
	}
	return nil
}

// approveRestore shows the plan, and asks for approval on a terminal. Without one, it refuses only to put old data
// beside newer data.
func (c *NodeRemoveCmd) approveRestore(s *cli.Session, p plan.Data) error {
	view.RestorePlan(s.Stdout, p, false, time.Now())
	if c.AutoApprove || len(p.Volumes) == 0 || !s.Interactive() && !slices.ContainsFunc(p.Volumes, func(x plan.VolumeData) bool { return view.IsBehindMembers(&x) }) {
		return nil
	}
	return s.Confirm("Remove "+c.Node+", and restore "+cli.Plural(len(p.Volumes), "volume")+"?", "")
}

// dependents has the pods and volumes that depend on a node.
type dependents struct {
	removal.Volumes
	plan plan.Data // of the restored volumes

	waits []string                // pods that cannot be replaced while it may still run them
	users map[object.Ref][]string // the pods in waits, by the volumes that they mount
}

// printNextSteps says which pods start after the removal. A set creates the lost volumes of its members again, but
// only an apply creates a volume that has its own block.
func (d *dependents) printNextSteps(w io.Writer) {
	blocked := map[string]bool{}
	for _, x := range d.Lost {
		if !x.Spec.Of.IsZero() {
			continue
		}
		for _, pod := range d.users[x.Ref()] {
			blocked[pod] = true
		}
		if x.Stack != "" {
			fmt.Fprintf(w, "Pods that mount %s/%s cannot start without it. To create it again, empty, run berth apply for the stack %s.\n", x.Namespace, x.Ref().Address(), x.Stack)
		}
	}
	if starting := slices.DeleteFunc(slices.Clone(d.waits), func(pod string) bool { return blocked[pod] }); len(starting) > 0 {
		fmt.Fprintf(w, "Starting on other nodes: %s.\n", strings.Join(starting, ", "))
	}
}

// unconfirmed describes the volumes on the disk whose sources may not exist.
func (d *dependents) unconfirmed() (doubts []string) {
	for _, x := range d.Restored {
		if x.Source.Unconfirmed != "" {
			doubts = append(doubts, fmt.Sprintf("%s/%s (%s)", x.Volume.Namespace, x.Volume.Ref().Address(), x.Source.Unconfirmed))
		}
	}
	return doubts
}

// checkPlan returns an error if the sources have changed while the user was asked.
func (d *dependents) checkPlan(s *cli.Session, cl *client.Client, node object.Ref) error {
	if d.plan.Digest == "" || !s.Interactive() {
		return nil
	}
	now, err := cl.RestoreData(s.Ctx, plan.DataRequest{Node: node.Name})
	if err == nil && now.Digest != d.plan.Digest {
		return &object.Error{Code: object.CodeConflict, Ref: node, Message: "has volumes with other sources than the plan has shown", Hint: "Nothing was changed. Run the command again."}
	}
	return err
}

// command returns the command that removes the node and loses the least data.
func (d dependents) command(node string) string {
	if slices.ContainsFunc(d.Lost, func(x *object.PersistentVolume) bool { return x.NewestBackup() == nil }) {
		return object.GiveUpData(node)
	}
	return object.GiveUpNode(node, len(d.Restored)+len(d.Lost) > 0)
}

// described returns the volumes whose data would be lost, with its size.
func (d *dependents) described() []string {
	var out []string
	for _, x := range d.Lost {
		amount := lookup.AmountIn(x)
		if saved := x.NewestBackup(); saved != nil {
			amount += ", with a backup of " + saved.Time.UTC().Format("2006-01-02 15:04 MST")
		}
		out = append(out, fmt.Sprintf("%s/%s (%s)", x.Namespace, x.Ref().Address(), amount))
	}
	return out
}

// dependentsOf returns what depends on a node. With restore, it looks for other sources of the node's volumes.
func dependentsOf(s *cli.Session, cl *client.Client, node string, restore bool) (dependents, error) {
	d := dependents{users: map[object.Ref][]string{}}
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
			for _, v := range p.Spec.Volumes {
				ref := v.Ref(p.Namespace)
				d.users[ref] = append(d.users[ref], p.Namespace+"/"+p.Name)
			}
		}
	}
	if restore {
		if d.plan, err = removal.Sources(s.Ctx, cl, node, volumes); err != nil {
			return d, err
		}
	}
	d.Volumes = removal.Decide(node, volumes, d.plan.Volumes)
	return d, nil
}
