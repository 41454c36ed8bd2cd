package stack

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// warnOfEnrollment names the running stacks that a plan both adds to an environment and changes. Its author may have
// expected a copy.
func warnOfEnrollment(s *cli.Session, p *object.Plan, f EnvironmentFlags) {
	for _, part := range p.Parts() {
		updates := slices.ContainsFunc(part.Changes, func(c object.PlannedChange) bool { return c.Op() == object.OpUpdate })
		if part.Membership == object.MembershipJoins && part.Base > 0 && updates && f.FromEnvironment == "" {
			s.Diagnose(object.Diagnostics{{Severity: object.SeverityWarning, Summary: "This plan changes a running stack, and not a copy",
				Detail: fmt.Sprintf("With --all, the existing stack %s only joins the environment %s.\nTo deploy a separate copy, leave out --all.", part.Stack, f.Environment)}})
		}
	}
}

// nameHolders says which other namespaces hold the room that a plan lacks, as far as the user may see their pods.
func nameHolders(s *cli.Session, cl *client.Client, p *object.Plan) {
	const mostNamed = 5
	lacksRoom := func(u object.Unplaced) bool { return strings.Contains(u.Reason, "free at most") }
	first := slices.IndexFunc(p.Forecast.Unplaced, lacksRoom)
	if first < 0 {
		return
	}
	pods, _ := client.List[*object.Pod](s.Ctx, cl, object.KindPod, client.ListOptions{Rows: true}) // the plan is valid without this advice
	requested := map[string]object.Resource{}
	for _, pod := range pods {
		if pod.Spec.Node != "" && !pod.Terminal() && pod.Namespace != p.Forecast.Unplaced[first].Pod.Namespace {
			requested[pod.Namespace] = requested[pod.Namespace].Add(object.Resource{CPU: pod.Spec.CPU, Memory: pod.Spec.Memory})
		}
	}
	largest := slices.SortedFunc(maps.Keys(requested), func(a, b string) int {
		return cmp.Or(cmp.Compare(requested[b].Memory, requested[a].Memory), cmp.Compare(a, b))
	})
	var holders []string
	for _, namespace := range largest[:min(len(largest), mostNamed)] {
		holders = append(holders, fmt.Sprintf("%s (memory %s, CPU %s)", namespace, requested[namespace].Memory.Human(), requested[namespace].CPU))
	}
	if len(holders) > 0 {
		s.Diagnose(object.Diagnostics{{Severity: object.SeverityWarning, Summary: "Other namespaces hold capacity",
			Detail: "These request the most: " + strings.Join(holders, ", ") + ".\nDestroy or shrink one of them, or add a node."}})
	}
}
