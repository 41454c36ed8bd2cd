package dumps

import (
	"context"
	"fmt"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// Replay runs the replay command in place of the loader's own program, which must not start: with a network, it
// could join the other members of its set.
func (c Commands) Replay(ctx context.Context, p Pod, task *object.VolumeBackup) error {
	ctx, cancel := c.withTimeout(ctx)
	defer cancel()
	to := "latest"
	if !task.Replay.To.IsZero() {
		to = task.Replay.To.UTC().Format(time.RFC3339Nano)
	}
	spec := p.Specs[p.Loader]
	spec.Command, spec.Args = c.Declared.Replay, nil
	spec.Env = append(spec.Env,
		"BERTH_REPLAY_SOURCE="+task.Replay.Source.Namespace+"/"+task.Replay.Source.Name,
		"BERTH_REPLAY_TO="+to,
		"BERTH_REPLAY_BACKUP_TIME="+task.Copy.Time.UTC().Format(time.RFC3339))
	p.Specs[p.Loader] = spec

	l := &load{Commands: c, pod: p, ids: map[string]string{}}
	if err := l.runInit(ctx, p.Loader); err != nil {
		return fmt.Errorf("the replay command failed: %w", err)
	}
	return nil
}
