package scheduler

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Room returns how many more pods like p fit on the nodes, up to a number, and why the next one does not. The pod
// need not exist. If it may preempt, it gets the room of all pods that it could displace. Room uses the same caches
// as Place and must not run at the same time.
func (s *Scheduler) Room(v *state.Snapshot, p *object.Pod, t *object.PodTemplate, most int) (n int, why string) {
	if most <= 0 {
		return 0, ""
	}
	s.sync(v)
	defer s.dropUnusedClasses()
	k := s.kernel
	f := newVolumeState(v, &s.running).fitByLocation(p, t)
	if f.why != "" {
		return 0, f.why
	}
	s.reserve(v)
	c := k.classLimited(p, t, findConflictingWriters(v, p, t), f.limits)
	var ending []boundPod
	for p := range v.Ending() {
		ending = append(ending, boundPod{p, p.Spec.Node})
	}
	k.takeOff(v, ending) // the next sync takes back all trials
	if n = k.fill(c, most); n < most && t.Preempt {
		for i := range k.nodes {
			lower, _ := k.lowerPods(v, c, int32(i))
			(&attempt{k: k, node: int32(i)}).remove(lower)
		}
		n += k.fill(c, most-n)
	}
	if n < most {
		why = k.unfitReason(c)
	}
	return n, why
}

// fill binds up to a number of pods of a class, and returns how many have fitted.
func (k *kernel) fill(c *class, most int) int {
	for n := range most {
		at, _ := k.best(c)
		if at < 0 {
			return n
		}
		k.bind(c, at)
	}
	return most
}
