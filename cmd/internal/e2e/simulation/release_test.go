package simulation

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// release is the time from the commit of a plan until all revisions have ended, with its revert and with the plans
// that are applied meanwhile.
type release struct {
	plans     []*object.Plan
	healthy   bool                // it began on a healthy cluster
	disturbed bool                // something other than a plan has stopped pods since
	stopsAll  map[object.Ref]bool // see noteReverts
	before    map[request]answer
	failed    map[request]error // the first failure that no plan showed
}

// isUndisturbed reports whether there is a release of one plan that has had a healthy cluster to itself.
func (r *release) isUndisturbed() bool {
	return r != nil && r.healthy && !r.disturbed && len(r.plans) == 1
}

func (r *release) has(stacks ...string) bool {
	return slices.ContainsFunc(r.plans[0].Stacks(), func(s string) bool { return slices.Contains(stacks, s) })
}

// beginRelease notes a plan that has been committed on a state.
func (w *world) beginRelease(before *state.Snapshot, p *object.Plan) {
	w.require("a plan announces the pods that its revert may stop", floorsAreAnnounced(p))
	if w.release == nil && p.Operation == nil {
		w.release = &release{healthy: w.isHealthy(before, p), before: askEverything(before), failed: map[request]error{}, stopsAll: map[object.Ref]bool{}}
		w.release.disturbed = !allLost(before, w.nodes) // as in followRelease; the machine may return before the next write
		for r, a := range w.release.before {
			w.release.healthy = w.release.healthy && (r.from == "" || a.err == nil)
			if isLosingPods(before, a.at) {
				delete(w.release.before, r)
			}
		}
	}
	if r := w.release; r != nil {
		r.plans, r.disturbed = append(r.plans, p), r.disturbed || p.Operation != nil
	}
}

// isLosingPods reports whether an earlier command is about to take all pods from a service, or from one of an ingress.
func isLosingPods(v *state.Snapshot, at object.Ref) bool {
	if in, ok := state.Find[*object.Ingress](v, at); ok {
		return slices.ContainsFunc(in.Destinations(), func(d object.Destination) bool { return isLosingPods(v, d.Service) })
	}
	e, ok := state.Find[*object.Endpoints](v, object.Ref{Kind: object.KindEndpoints, Namespace: at.Namespace, Name: at.Name})
	return ok && len(e.Spec.Ready) > 0 && !slices.ContainsFunc(e.Spec.Ready, func(x object.Endpoint) bool {
		p, ok := state.Find[*object.Pod](v, object.Ref{Kind: object.KindPod, Namespace: at.Namespace, Name: x.Pod})
		return ok && !p.Spec.Stop && !v.Leaving(p) && !isRestarting(v, v.WorkloadOf(p))
	})
}

// isRestarting reports whether a workload is in a rollout that may stop all its pods.
func isRestarting(v *state.Snapshot, workload object.Ref) bool {
	w, ok := state.Find[object.Workload](v, workload)
	if !ok || !workload.Kind.Rolls() {
		return false
	}
	want, _ := w.Pods()
	return w.Health().State == object.HealthWaits && mayLack(v, w) >= want
}

// couldRestart reports whether a pod could start again as it is: its constraints hold, its namespace is within its
// quota, and what it reads is unchanged. A taint does not count, unless a plan has found no room elsewhere.
func couldRestart(v *state.Snapshot, p *object.Pod, n object.Node, plan *object.Plan) bool {
	t, used := v.Template(p), v.UsageIn(p.Namespace)
	if len(plan.Forecast.Unplaced) == 0 || p.Tied() {
		n.Spec.Taints = nil
	}
	if ns, ok := state.Find[*object.Namespace](v, object.Ref{Kind: object.KindNamespace, Name: p.Namespace}); ok && !ns.Spec.Quota.Covers(object.Quota{Pods: used.Pods, CPU: used.CPU, Memory: used.Memory}) {
		return false
	}
	return t == nil || t.NodeFilter(p.Owner.Kind)(&n) && !slices.ContainsFunc(t.ReadRefs(p.Namespace), func(r object.Ref) bool {
		o, ok := v.Get(r)
		return !p.Terminal() && (!ok || object.ContentDigest(o) != p.Versions(t)[string(r.Kind)+"/"+r.Name])
	})
}

// isHealthy reports whether all nodes take pods, all stacks run their last revision, and all workloads are complete.
func (w *world) isHealthy(v *state.Snapshot, plan *object.Plan) bool {
	for n := range state.All[*object.Node](v, object.KindNode) {
		if n.Status.Condition != object.NodeReady || n.Spec.Drain {
			return false
		}
		for p := range v.PodsOn(n.Name) {
			if t := v.Template(p); !couldRestart(v, p, *n, plan) || t != nil && !p.Terminal() && w.isBroken(p, t) {
				return false
			}
		}
	}
	for set := range state.All[*object.ReplicaSet](v, object.KindReplicaSet) {
		if set.Owner.IsZero() && set.Spec.Replicas > 0 && hasBrokenImage(&set.Spec.Pod) && restartsPodsOf(plan, set) { // it has no rollout, so its older pods hide that
			return false
		}
	}
	for s := range v.List(object.KindStack) {
		if rev, ok := v.NewestRevision(s.Head().Name); ok && rev.Status.Phase == object.RevisionFailed {
			return false
		}
	}
	return len(w.down) == 0 && len(newWatch(v, &object.Plan{}).troubled) == 0
}

// restartsPodsOf reports whether a plan or its revert may start pods of a set.
func restartsPodsOf(p *object.Plan, set *object.ReplicaSet) bool {
	return len(p.Changes) == 0 || slices.Contains(p.Stacks(), set.Stack) ||
		slices.ContainsFunc(p.Forecast.Steps, func(s object.ForecastStep) bool { return s.Workload == set.Ref() })
}

// followRelease lets the clients send their requests after a write.
func (w *world) followRelease(events []state.Event) {
	r, v := w.release, w.state()
	if r == nil {
		return
	}
	r.disturbed = r.disturbed || !allLost(v, w.nodes) || slices.ContainsFunc(events, losesNode) || isMoving(v) || isBackingUp(v)
	if r.disturbed || !slices.ContainsFunc(events, changesNetwork) {
		return
	}
	r.noteReverts(v)
	answers := r.declaredRoutes()
	maps.Copy(answers, askEverything(v))
	for req, a := range answers {
		if errors.Is(a.err, errPreview) {
			delete(r.before, req)
		}
		shown := errors.Is(a.err, errNoEndpoint) && (r.showsGap(a.at) || r.stopsAll[a.at]) || errors.Is(a.err, errDropped) && r.showsDenial(v, a.at)
		if a.err != nil && r.failed[req] == nil && !shown {
			r.failed[req] = fmt.Errorf("at %s, a request from %s to %s failed: %w", w.now.Sub(epoch), cmp.Or(req.from, "a node"), req.to, a.err)
		}
	}
}

// declaredRoutes returns the routes that the only plan of a release writes, with their answer while no ingress has them.
func (r *release) declaredRoutes() map[request]answer {
	out := map[request]answer{}
	for i := range r.plans[0].Changes {
		if in, ok := r.plans[0].Changes[i].After.Object.(*object.Ingress); ok && len(r.plans) == 1 {
			for _, d := range in.Destinations() {
				out[request{to: in.Spec.Host + " " + d.Path}] = answer{in.Ref(), errors.New("no ingress has the route")}
			}
		}
	}
	return out
}

// noteReverts finds the services and ingresses of workloads that a revert restarts with a configuration that stops all
// their pods first, or the last one with a role. No plan shows a revert, or what
// follows the step at which its forecast fails.
func (r *release) noteReverts(v *state.Snapshot) {
	partial := slices.ContainsFunc(r.plans, func(p *object.Plan) bool { return p.Forecast.Outcome != "healthy" })
	for p := range v.Ending() {
		w, ok := state.Find[object.Workload](v, v.WorkloadOf(p))
		if !ok || !partial && v.Reverting(w.Head().Stack, w.Ref()) == nil {
			continue
		}
		for s := range v.ServicesFor(p.Namespace, p.Labels) {
			want, _ := w.Pods()
			lastWithRole := s.Spec.Role == object.ServiceRolePrimary && p.Status.Primary || s.Spec.Role == object.ServiceRoleReplica && v.PodSet(p.Owner).Count(state.PodReady) < 2
			r.stopsAll[s.Ref()] = r.stopsAll[s.Ref()] || lastWithRole || want > 0 && mayLack(v, w) >= want
		}
	}
	for in := range state.All[*object.Ingress](v, object.KindIngress) {
		r.stopsAll[in.Ref()] = slices.ContainsFunc(in.Destinations(), func(d object.Destination) bool { return r.stopsAll[d.Service] })
	}
}

// allLost reports whether the masters know of every machine that is silent.
func allLost(v *state.Snapshot, machines []*machine) bool {
	return !slices.ContainsFunc(machines, func(m *machine) bool {
		n, ok := state.Find[*object.Node](v, m.ref())
		return ok && m.isSilent() && n.Status.Condition != object.NodeLost
	})
}

func changesNetwork(e state.Event) bool {
	return slices.Contains(kinds(object.KindService, object.KindEndpoints, object.KindIngress, object.KindPolicyRules), e.Ref.Kind)
}

// showsGap reports whether a plan has said that a service or ingress would have no pod, or that it would be deleted.
func (r *release) showsGap(at object.Ref) bool {
	return slices.ContainsFunc(r.plans, func(p *object.Plan) bool {
		name := at
		for i := range p.Changes {
			if c := &p.Changes[i]; c.From == at {
				name = c.Ref
			} else if c.Ref == at && c.After.IsZero() {
				return true
			}
		}
		return slices.ContainsFunc(p.Forecast.Gaps, func(g object.Gap) bool { return g.Ref == name })
	})
}

// showsDenial reports whether a plan has said that its policies would close a service, or one of an ingress.
func (r *release) showsDenial(v *state.Snapshot, at object.Ref) bool {
	if in, ok := state.Find[*object.Ingress](v, at); ok {
		return slices.ContainsFunc(in.Destinations(), func(d object.Destination) bool { return r.showsDenial(v, d.Service) })
	}
	return at.Namespace != applicationNamespace && slices.ContainsFunc(r.plans, func(p *object.Plan) bool {
		isolates := slices.ContainsFunc(p.Changes, func(c object.PlannedChange) bool {
			before, _ := c.Before.Object.(*object.Namespace)
			after, _ := c.After.Object.(*object.Namespace)
			return before != nil && after != nil && after.Name == at.Namespace && len(after.Spec.Isolate) > len(before.Spec.Isolate)
		})
		name := at
		if i := slices.IndexFunc(p.Changes, func(c object.PlannedChange) bool { return c.From == at }); i >= 0 {
			name = p.Changes[i].Ref
		}
		warns := strings.Contains(warningOf(p, "Nodes lose access")+warningOf(p, "Policy is deleted late"), name.Address())
		return isolates || warns || slices.ContainsFunc(p.Forecast.Reach, func(x object.ReachChange) bool { return x.To == name && !x.Allowed })
	})
}

// endRelease checks, when all revisions have ended, that what was reachable before and is reachable again has been
// so in between.
func (w *world) endRelease() {
	r := w.release
	if r == nil || len(w.history.unfinished) > 0 {
		return
	}
	w.release = nil
	var lost []string
	for req, now := range askEverything(w.state()) {
		if was, asked := r.before[req]; asked && was.err == nil && now.err == nil {
			if w.counts["request followed"]++; r.failed[req] != nil {
				lost = append(lost, r.failed[req].Error())
			}
		}
	}
	if len(lost) > 0 {
		w.require("clients see no gap that the plan did not show", errors.New(slices.Min(lost)))
	}
}

// revertSucceeds holds for a revert that ends after an undisturbed release, unless the plan warned that it would fail.
func (w *world) revertSucceeds(rev *object.Revision) error {
	if rev.Spec.Cause != object.CauseRevert || !w.release.isUndisturbed() {
		return nil
	}
	w.counts["revert on a healthy cluster"]++
	p := w.release.plans[0]
	if warningOf(p, "Revert may stop ready pods") != "" {
		w.counts["revert allowed to stop pods"]++
	}
	if warningOf(p, "Revert would fail") != "" {
		w.counts["revert expected to fail"]++
		w.counts["revert expected to fail is "+string(rev.Status.Phase)]++
	} else if rev.Status.Phase == object.RevisionFailed {
		return fmt.Errorf("%s is: %s", rev.Ref(), describe(rev))
	}
	return nil
}

// warningOf returns the detail of a plan's warning, or "".
func warningOf(p *object.Plan, summary string) string {
	for _, w := range p.Warnings {
		if w.Summary == summary {
			return w.Detail
		}
	}
	return ""
}

// floorsAreAnnounced checks that the text of a plan names each workload of which its revert may stop a ready pod.
func floorsAreAnnounced(p *object.Plan) error {
	for _, a := range p.Forecast.Lowest {
		text := fmt.Sprintf("%s (down to %d ready)", a.Workload.Address(), a.RevertFloor)
		if a.RevertFloor > 0 && !strings.Contains(warningOf(p, "Revert may stop ready pods"), text) {
			return fmt.Errorf("no warning has %q", text)
		}
	}
	return nil
}

// isAnnouncedStop reports whether the revert of a workload may go down to a number of ready pods, because the plan of the
// failed release said so and the disruption budget allows it.
func isAnnouncedStop(v *state.Snapshot, w object.Workload, ready int) bool {
	want, _ := w.Pods()
	change := v.Reverting(w.Head().Stack, w.Ref())
	if budget := object.BudgetOf(w); change == nil || budget != nil && ready < budget.Least(want) {
		return false
	}
	for rev := range state.All[*object.Revision](v, object.KindRevision) {
		planned, _ := rev.Spec.Promised(cmp.Or(change.From, w.Ref()))
		if rev.Status.Phase == object.RevisionReverting && planned.RevertFloor > 0 && ready >= planned.RevertFloor {
			return true
		}
	}
	return false
}

// losesNode reports whether the masters mark a node as lost. It can be the first write since the node failed.
func losesNode(e state.Event) bool {
	was, _ := e.Before.(*object.Node)
	is, _ := e.After.(*object.Node)
	return was != nil && is != nil && was.Status.Condition != object.NodeLost && is.Status.Condition == object.NodeLost
}
