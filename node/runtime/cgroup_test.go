package runtime

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/berthdev/berth/node/runtime/container"
)

// All containers together never weigh less than one process of the machine.
func TestWeightOfAllContainers(t *testing.T) {
	for _, test := range []struct {
		unified          bool
		processors, want int
	}{{true, 1, 100}, {true, 2, 200}, {true, 128, 10_000}, {false, 1, 1024}, {false, 2, 2048}, {false, 512, 262_144}} {
		if got := (cgroups{unified: test.unified}).weight(test.processors); got != test.want {
			t.Errorf("%+v: %d", test, got)
		}
	}
}

// Both versions of control groups have the same values for a container: its CPU time, and its
// memory without reclaimable page cache.
func TestCountersOfBothVersions(t *testing.T) {
	for name, files := range map[string]map[string]string{
		"v1": {
			"cpuacct/p/c/cpuacct.usage": "1500000000\n", "memory/p/c/memory.usage_in_bytes": "9000000\n",
			"memory/p/c/memory.stat": "inactive_file 5\ntotal_inactive_file 1000000\n", "memory/p/c/memory.oom_control": "under_oom 0\noom_kill 2\n", "pids/p/c/pids.current": "4\n",
		},
		"v2": {
			"p/c/cpu.stat": "usage_usec 1500000\nuser_usec 1000000\n", "p/c/memory.current": "9000000\n",
			"p/c/memory.stat": "anon 8000000\ninactive_file 1000000\n", "p/c/memory.events": "oom 3\noom_kill 2\n", "p/c/pids.current": "4\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := cgroups{root: t.TempDir(), unified: name == "v2", parent: "/p"}
			for file, text := range files {
				path := filepath.Join(c.root, file)
				if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			got, err := c.stats("c")
			if want := (container.Stats{CPU: 1500 * time.Millisecond, Memory: 8_000_000, PIDs: 4, OOMs: 2, Resident: 8_000_000}); err != nil || got != want {
				t.Errorf("%+v, %v; want %+v", got, err, want)
			}
			if _, err := c.stats("gone"); err == nil {
				t.Error("a container without a group has counters")
			}
		})
	}
}
