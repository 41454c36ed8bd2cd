package stack

import (
	"context"
	"fmt"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// MachineFlags are the flags of plan and apply that only a directory of machine blocks accepts.
type MachineFlags struct {
	Reboot        []string `placeholder:"NAME" group:"machines" help:"Reboot these machines one at a time. Use all for every machine, needed for those whose system asks for it, or none to cancel interrupted reboots."`
	Replace       []string `placeholder:"NAME" group:"machines" help:"Let a reinstalled machine replace the member with its name. Its volumes are restored from backups or other members."`
	Lost          []string `placeholder:"NAME" group:"machines" help:"Confirm that an unreachable machine is off and stays off, and remove it. Its volumes are restored as with --replace."`
	AllowDegraded bool     `group:"machines" help:"Change machines although a stack is rolling out, DNS still leads to a machine that is removed, or workloads are less healthy than before an interrupted apply."`
	Recover       string   `placeholder:"STORE" group:"machines" help:"Turn blank machines into the former cluster, from the backup at this URL of a bucket or in this directory. Its secrets come from BERTH_BACKUP_PASSPHRASE, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or from prompts."`
	RecoverBackup string   `placeholder:"ID" group:"machines" help:"Backup of the cluster's state to use for --recover. Default: the newest."`
}

// Operate applies the approved plan of a drain or rebalance, and waits until its pods and volumes have moved. The
// caller decides whether a drained node can then be shut down.
func Operate(s *cli.Session, cl *client.Client, p *object.Plan, options DrainOptions) error {
	t := newTracker(s.Ctx, s, cl, false)
	if p.Operation.Name == object.OperationRebalance {
		if _, err := cl.Apply(s.Ctx, object.ApplyRequest{Plan: *p}); err != nil {
			return err
		}
		_, err := t.followOperation(p)
		return err
	}

	node := p.Operation.On[0].Name
	var err error
	if len(p.Operation.Moves) > 0 {
		_, err = cl.Apply(s.Ctx, drainRequest(p, options))
	} else {
		err = cl.StartDrain(s.Ctx, node, options.AllowOutage)
	}
	if err != nil {
		return err
	}
	end, err := t.awaitMovesFrom(node, p.Operation)
	if err != nil {
		return err
	}
	if end.Phase == object.RevisionFailed {
		return fmt.Errorf("%s: %s", end.Object, end.Message)
	}
	ctx, cancel := context.WithTimeout(s.Ctx, options.Timeout.D())
	defer cancel()
	return awaitDrained(ctx, s, cl, node, false, true)
}
