package machine

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
)

// printExpectedVolumes names the volumes whose data the cluster expects on the disks of a joining node. There are
// such volumes if the machine takes the name of an earlier one.
func printExpectedVolumes(ctx context.Context, out io.Writer, cl *client.Client, node string) {
	volumes, err := volumesOnDisk(ctx, cl, node)
	if err != nil {
		fmt.Fprintf(out, "\nThe volumes that this machine should have cannot be listed: %v. Check them with: berth volume list -A\n", err)
		return
	}
	if len(volumes) == 0 {
		return
	}
	fmt.Fprintf(out, "\nThe cluster expects the data of these volumes on %s:\n", node)
	for _, ref := range volumes {
		fmt.Fprintf(out, "  %s\n", ref)
	}
	fmt.Fprintf(out, "If the data of a volume is missing, its pods wait. Mount its disk, or decide on a machine with a login:\n"+
		"  %[1]s          # restore the newest backup\n"+
		"  %[1]s --empty  # start without the data\n", object.RestoreCommand(volumes[0]))
}

// volumesOnDisk reads the beginning of a watch, because a node is not permitted to list volumes.
func volumesOnDisk(ctx context.Context, cl *client.Client, node string) ([]object.Ref, error) {
	ctx, cancel := context.WithTimeout(ctx, loginPatience)
	defer cancel()
	var volumes []object.Ref
	listed := errors.New("all volumes are listed")
	err := cl.WatchVolumes(ctx, node, 0, func(e object.WatchEvent) error {
		if e.Op == object.WatchSynced {
			return listed
		}
		x, ok := e.Object.Object.(*object.PersistentVolume)
		if ok && x.OnDisk() == node && !x.Destroyed() && !x.Status.InUse.IsZero() {
			volumes = append(volumes, x.Ref())
		}
		return nil
	})
	if errors.Is(err, listed) {
		return volumes, nil
	}
	return nil, err
}
