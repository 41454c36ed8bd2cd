package agent_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/fake"
	"github.com/berthdev/berth/node/runtime/container"
)

// killingRuntime reports that the kernel has killed processes in each running container.
type killingRuntime struct {
	*fake.Runtime
	kills atomic.Int64
}

func (r *killingRuntime) Stats(ctx context.Context, id string) (container.Stats, error) {
	s, err := r.Runtime.Stats(ctx, id)
	s.OOMs = r.kills.Load()
	return s, err
}

func TestKilledWorkerIsReportedOnce(t *testing.T) {
	inBubble(t, fake.Script{"web": {}}, func(w *world) {
		runtime := &killingRuntime{Runtime: w.r}
		w.stop()
		w.runtime = runtime
		w.start()
		pod := w.m.create("p", one("web"))
		w.m.wait(t, pod, time.Minute, "ready", ready)
		runtime.kills.Store(2)
		var killed time.Time
		w.m.wait(t, pod, time.Minute, "reported", func(s object.PodStatus) bool {
			killed = s.Containers[0].LastOOMKill
			return s.Containers[0].OOMKills == 2 && !killed.IsZero()
		})

		w.stop()
		w.start()
		time.Sleep(time.Minute) // virtual time
		w.m.wait(t, pod, time.Minute, "unchanged", func(s object.PodStatus) bool { return s.Ready && s.Containers[0].LastOOMKill.Equal(killed) })
	})
}
