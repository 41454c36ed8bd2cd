package volume

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// The scheduler keeps room on the target for the requests that a move has recorded. The plan of the move has found that
// room, but a release may add pods or raise their requests while the data is copied.

// podsForTarget returns the pods that will start again on the copy.
func (m *mover) podsForTarget() []*object.Pod {
	return slices.DeleteFunc(slices.Clone(m.pods), func(p *object.Pod) bool {
		return m.State.Template(p) == nil || p.IsRun() || p.Spec.Stop
	})
}

// requests returns what those pods request together.
func (m *mover) requests() (cpu object.CPU, memory object.Bytes) {
	for _, p := range m.podsForTarget() {
		cpu += p.Spec.CPU
		memory += p.Spec.Memory
	}
	return cpu, memory
}

// lacksRoom reports whether the pods request more than the move has recorded, and more than the target has free.
// Recording that would take the room of the target's own pods when they are replaced, and a pause would stop pods that
// cannot start again.
func (m *mover) lacksRoom() bool {
	target := m.move.To.OnDisk()
	if target == "" || target == m.move.From.OnDisk() {
		return false
	}
	cpu, memory := m.requests()
	capacity, used := &m.node(target).Status, m.State.UsageOf(target)
	lacksCPU := cpu > m.move.CPU && used.CPU+cpu > capacity.CPU
	lacksMemory := memory > m.move.Memory && used.Memory+memory > capacity.Memory
	return lacksCPU || lacksMemory
}
