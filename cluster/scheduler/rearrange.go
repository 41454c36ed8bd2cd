package scheduler

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Rearrange returns where the bound pods that may selects would be if all of them were placed again,
// by the weights of some schedulings in place of those of the snapshot. The others stay. A pod that
// fits nowhere then has no node. Where several nodes are equally good it keeps its own, and so it does
// if it waits for a volume. Nothing is written, and equal arguments give equal results.
func Rearrange(v *state.Snapshot, by []*object.Scheduling, may func(*object.Pod) bool) []object.Placement {
	s := &Scheduler{kernel: newKernel(weightsOf(slices.Values(by)), slices.Collect(state.All[*object.Node](v, object.KindNode)))}
	s.kernel.occupy(v)
	k, disks := s.kernel, newVolumeState(v, &s.running)
	var classes []*class
	for n := range k.nodes {
		for p := range v.PodsOn(k.nodes[n].obj.Name) {
			t := v.Template(p)
			if t == nil || p.Terminal() || p.Home() != "" || !may(p) {
				continue
			}
			f := disks.fitByVolumes(p, t)
			if f.why != "" || f.waits != "" || f.later {
				continue
			}
			again := *p
			again.Spec.Node, again.Spec.Within = "", nil
			k.unbind(k.class(p, t), int32(n))
			c := k.classLimited(&again, t, nil, f.limits)
			if len(c.queue) == 0 {
				classes, c.priority = append(classes, c), v.Priority(p.Namespace, t)
			}
			c.queue = append(c.queue, p)
		}
	}
	for _, c := range classes {
		slices.SortFunc(c.queue, func(a, b *object.Pod) int { return a.Ref().Compare(b.Ref()) })
	}
	sortClasses(v, classes)
	var out []object.Placement
	for _, c := range classes {
		for _, p := range c.queue {
			x := object.Placement{Pod: p.Ref(), Workload: p.Owner}
			if n, score := k.best(c); n >= 0 {
				if own := k.nodeIndex(p.Spec.Node); k.total(c, own) == score {
					n = own
				}
				k.bind(c, n)
				x.Node = k.nodes[n].obj.Name
			}
			out = append(out, x)
		}
	}
	return out
}
