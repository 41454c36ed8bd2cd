package problem

import (
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/monitor"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/internal/survey"
)

// oomKill adds the problem of a workload in which a process was recently killed for lack of memory. A job's run fails
// instead.
func (x *finder) oomKill(of object.Ref, pods []*object.Pod) {
	pod, c := monitor.LastOOMKill(slices.Values(pods))
	if pod == nil || of.Kind == object.KindJob || x.Now.Sub(c.LastOOMKill) > monitor.OOMNotice {
		return
	}
	t := Problem{
		Health: Failing, Rank: rankFailing, Title: "A process of " + survey.Called(of) + " was killed for lack of memory",
		Why: fmt.Sprintf("The kernel's OOM killer ended it in container %s of pod %s. Raise the container's memory limit and request, or make the program use less.", c.Name, pod.Name),
		At:  c.LastOOMKill.UnixMilli(), Since: x.Ago(c.LastOOMKill) + " ago, at " + x.Clock(c.LastOOMKill),
		Ways: []Way{{"Compare usage and limits", x.command("top pods -n %s", of.Namespace)}}, Look: x.command("describe %s", pod.Ref()),
		subject: survey.Called(of), sort: "workloads lack memory",
	}
	x.add(of.String()+aspect+"memory", t)
}
