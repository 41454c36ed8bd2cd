package monitor

import (
	"iter"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// OOMNotice is how long a process that was killed for lack of memory is reported, unless its pod is replaced.
const OOMNotice = time.Hour

var oomKillTime = metric("berth_workload_oom_kill_timestamp_seconds", "Time at which a process in a current pod of a workload was last killed for lack of memory.", workloadLabels...)

// LastOOMKill returns the container in which a process was last killed for lack of memory, and its pod. The pod is nil if
// there is none.
func LastOOMKill(pods iter.Seq[*object.Pod]) (pod *object.Pod, last object.ContainerStatus) {
	for p := range pods {
		for i := range p.Status.Containers {
			if c := &p.Status.Containers[i]; !p.Spec.Stop && c.LastOOMKill.After(last.LastOOMKill) {
				pod, last = p, *c
			}
		}
	}
	return pod, last
}

func (s Scrape) oomKills(out sink, w object.Workload, labels []string) {
	pods := s.State.PodsFor(w.Ref())
	if p, ok := w.(*object.Pod); ok {
		pods = slices.Values([]*object.Pod{p})
	}
	_, killed := LastOOMKill(pods)
	out.timestamp(oomKillTime, killed.LastOOMKill, labels...)
}
