package agent

import (
	"context"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/agent/internal/volumes"
	"github.com/berthdev/berth/node/runtime/container"
)

// newVolumes connects the manager of persistent volumes to an agent.
func newVolumes(a *Agent) *volumes.Manager {
	c := volumes.Config{
		Node:     a.cfg.Node,
		Log:      a.log,
		Storage:  a.cfg.Storage,
		Pods:     volumePods{a},
		Reporter: volumeReporter{a.reports},
		Watch:    a.cfg.Masters.WatchVolumes,
		Moves:    a.cfg.Moves,
		NodeTLS:  a.cfg.NodeTLS,
		DialNode: a.dialNode,
		RoomChanged: func() {
			a.requestSave()
			a.updateCondition()
		},
		PullImage: func(ctx context.Context, image string) error {
			_, err := a.cfg.Runtime.PullImage(ctx, image, nil, container.PullMissing)
			return err
		},
	}
	if a.cfg.Backups != nil {
		c.Backups = a.backupsFor
	}
	return volumes.New(c)
}

// backupsFor returns the Backups for the task of a volume, with the commands of its pods.
func (a *Agent) backupsFor(ctx context.Context, x *object.PersistentVolume) (volumes.Backups, error) {
	withDumps, ok := a.cfg.Backups.(DumpBackups)
	if !ok {
		return a.cfg.Backups, nil
	}
	commands := volumeCommands{a, withDumps, x}
	if err := commands.awaitCleanup(ctx); err != nil {
		return nil, err
	}
	return withDumps.WithCommands(commands), nil
}

// volumeReporter implements volumes.Reporter.
type volumeReporter struct{ *reporter }

func (r volumeReporter) MastersKnow(format int) bool { return r.knows(format) }

func (r volumeReporter) AskedScan() object.History {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.scan
}

func (r volumeReporter) HasStorage() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.storage
}

func (r volumeReporter) PutVolume(v object.VolumeReport) {
	r.mu.Lock()
	defer r.mu.Unlock()
	key := v.Ref
	if v.Copy { // a node can have both the data and its copy
		key.Name += "/copy"
	}
	r.volumes[key] = v
	r.kick()
}

func (r volumeReporter) PutFound(found []object.FoundVolume, scanned object.History) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.found, r.scanned = found, scanned; len(found) > 0 || scanned != "" {
		r.kick()
	}
}

func (r volumeReporter) PendingVolume(ref object.Ref) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, ok := r.volumes[ref]
	return ok
}
