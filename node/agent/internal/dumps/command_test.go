package dumps_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/agent/internal/dumps"
	"github.com/berthdev/berth/node/runtime/container"
)

// dumper is a runtime whose command writes some rows, and then ends in a given way.
type dumper struct {
	dumps.Runtime
	takes    time.Duration
	exitCode int
	err      error
	oom      bool // the container is killed while the command runs
}

func (d dumper) Run(ctx context.Context, _ string, c container.Command) (int, error) {
	io.WriteString(c.Stdout, "rows")
	io.WriteString(c.Stderr, "logged in with hunter2")
	select {
	case <-time.After(d.takes):
	case <-ctx.Done():
	}
	return d.exitCode, d.err
}

func (d dumper) List(context.Context) ([]container.Status, error) {
	if d.oom {
		return []container.Status{{ID: "db", Name: "db", State: container.Exited, OOM: true}}, nil
	}
	return []container.Status{{ID: "db", State: container.Running}}, nil
}

func TestOnlyASuccessfulDumpIsComplete(t *testing.T) {
	for failure, runtime := range map[string]dumper{
		"":                                {takes: time.Hour},
		"exit code 1: logged in with ***": {exitCode: 1},
		"exit code 137":                   {exitCode: 137},
		"containerd has restarted":        {err: errors.New("containerd has restarted")},
		"container db ran out of memory":  {oom: true},
		"it took longer than 6h":          {takes: 7 * time.Hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			declared := &object.VolumeBackupSpec{Dump: []string{"pg_dump"}}
			commands := dumps.Commands{Runtime: runtime, Declared: declared, Mask: strings.NewReplacer("hunter2", "***").Replace}
			var dump strings.Builder
			err := commands.Dump(t.Context(), "db", &dump)
			if failure == "" && (err != nil || dump.String() != "rows") {
				t.Errorf("a successful dump has %q: %v", &dump, err)
			}
			if failure != "" && (err == nil || !strings.Contains(err.Error(), failure)) {
				t.Errorf("got %v, want an error with %q", err, failure)
			}
		})
	}
}
