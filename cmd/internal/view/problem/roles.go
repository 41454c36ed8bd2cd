package problem

import (
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view"
	"github.com/berthdev/berth/cmd/internal/view/internal/survey"
)

// missingPrimary adds the problem of a service that has no primary among the workloads that it selects. The problems of
// these workloads do not explain that, because another member should have taken over.
func (x *finder) missingPrimary(s *object.Service, workloads []object.Ref) {
	slices.SortFunc(workloads, object.Ref.Compare)
	var causes []string
	for _, of := range workloads {
		hasStarted := func(p *object.Pod) bool { return p.Status.Superseded || !x.mayBecomeReady(p) }
		if slices.ContainsFunc(x.Pods[of], hasStarted) {
			causes = append(causes, x.whyNoPrimary(of))
		}
	}
	if len(causes) == 0 {
		return
	}
	x.add(s.Ref().String(), Problem{
		Health: Failing, Rank: rankOutage, Title: survey.Called(s.Ref()) + " has no primary", Why: strings.Join(causes, "\n"),
		Look: x.command("logs %s", workloads[0]), sort: "services have no primary", subject: survey.Called(s.Ref()), cause: x.outageOf(x.Pods[workloads[0]]),
	})
}

func (x *finder) whyNoPrimary(of object.Ref) string {
	if !x.HasRoles(of) {
		return of.Address() + " has no primary probe."
	}
	for _, p := range x.Pods[of] {
		switch {
		case p.IsPrimary() && !p.Status.Ready:
			return fmt.Sprintf("The primary %s is %s, but not ready.", p.Name, view.PodStatus(p))
		case p.IsPrimary():
			return fmt.Sprintf("The primary is %s, but the service does not lead to it. Check the selector.", p.Name)
		case p.Status.PrimaryIndex > 0:
			return fmt.Sprintf("The primary %s on %s is %s, and no other member has taken over.", p.Name, p.Spec.Node, p.Status.Phase)
		}
	}
	want, have := x.ByRef[of].(object.Workload).Pods()
	return fmt.Sprintf("The primary probe passes on no member of %s; %d of %d are ready.", of.Address(), have.Ready, want)
}
