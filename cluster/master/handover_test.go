package master

import (
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
)

// A forecast whose snapshot the leader has left behind gets the keys that had work to do then, and not those
// that were done before.
func TestForecastsGetAQueueWhileTheLeaderWrites(t *testing.T) {
	c := &mirror{name: "mirror", outputs: []object.Kind{object.KindConfigMap}}
	m := startMaster(t, func(cfg *Config) { cfg.Controllers = []controller.Controller{c} })
	keysAt := func(index uint64) (names []string, ok bool) {
		q := m.queueAt(t.Context(), index)
		for q != nil && q.Len() > 0 {
			_, key, _ := q.Next(time.Time{})
			names = append(names, key.Name)
		}
		return names, q != nil
	}
	write := func(name string) uint64 {
		cs := object.Changeset{Author: "test"}
		cs.Create(configMap("in-"+name, "1"))
		index, err := m.node.Propose(t.Context(), cs)
		if err != nil {
			t.Fatal(err)
		}
		eventually(t, "the leader has copied it and is idle", func() bool {
			v := m.node.Snapshot()
			keys, ok := keysAt(v.Index())
			return value(v, "out-"+name) == "1" && ok && len(keys) == 0
		})
		return index
	}
	write("done")
	index := write("open")
	write("later")
	eventually(t, "the queue has the key that was open, and not the one that was done", func() bool {
		keys, _ := keysAt(index)
		return slices.Contains(keys, "in-open") && !slices.Contains(keys, "in-done")
	})
}

func TestReconciledKeysAreBounded(t *testing.T) {
	var r reconciledKeys
	const last = 3*reconciledSpan + 1
	for i := range uint64(last) {
		r.add(task{}, i+1)
	}
	if tasks, ok := r.after(last - reconciledSpan); !ok || len(tasks) != reconciledSpan {
		t.Errorf("%d keys, %v", len(tasks), ok)
	}
	if _, ok := r.after(last - reconciledSpan - 2); ok {
		t.Error("it answers for an index whose keys it has forgotten")
	}
}
