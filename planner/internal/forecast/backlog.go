package forecast

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// minBacklog is the number of pods from which a backlog is worth the risk of simulating a plan twice.
const minBacklog = 1000

// backlog has the other stacks that only wait until the nodes have started their pods. The start of these pods neither
// frees nor takes capacity, so a simulation only lets them keep their nodes busy, and writes no status for them. If
// their readiness may have mattered after all, the plan is simulated again without a backlog.
type backlog map[string]*startingStack

type startingStack struct {
	deployments []*object.Deployment
	pods        []*object.Pod // those of a deployment follow each other
}

// findBacklog returns the backlog beside a plan, or nil if it has too few pods.
func findBacklog(v *state.Snapshot, p *object.Plan) backlog {
	concernsAllStacks := p.Operation != nil || p.Cause == object.CauseWrite
	if concernsAllStacks || v.UnsteadyCount() < minBacklog {
		return nil
	}
	s := scopeOf(v, p)
	if mayPreempt(v, p, s) { // the choice of victims depends on their readiness
		return nil
	}
	unsteady := map[string][]*object.Pod{}
	for pod := range v.Unsteady() {
		unsteady[pod.Stack] = append(unsteady[pod.Stack], pod)
	}
	for _, own := range p.Stacks() {
		delete(unsteady, own)
	}
	b, size, namespaces := backlog{}, 0, s.namespaces()
	for name, pods := range unsteady {
		if stack, ok := asStarting(v, name, pods); ok && !stack.isVisibleTo(v, s, namespaces) {
			b[name] = stack
			size += len(pods)
		}
	}
	if size < minBacklog {
		return nil
	}
	return b
}

// asStarting returns a stack with its unsteady pods, and false if anything else may happen once these are ready.
func asStarting(v *state.Snapshot, name string, pods []*object.Pod) (*startingStack, bool) {
	if rev, ok := v.NewestRevision(name); !ok || !hasNoFurtherSteps(rev) {
		return nil, false
	}
	stack, sets := &startingStack{pods: pods}, map[object.Ref]bool{}
	for _, kind := range object.Workloads() {
		if kind == object.KindPod { // a declared pod is either steady or among the pods
			continue
		}
		for o := range v.Unowned(kind, state.OfStack(name)) {
			d, ok := o.(*object.Deployment)
			if !ok || !hasFinalPods(v, d) {
				return nil, false
			}
			stack.deployments = append(stack.deployments, d)
			sets[newestSet(d)] = true
		}
	}
	return stack, !slices.ContainsFunc(pods, func(p *object.Pod) bool { return !sets[p.Owner] || !awaitsItsNode(p) })
}

// hasNoFurtherSteps reports whether a revision has written all its changes, and neither another revision nor the
// scheduler waits for its end.
func hasNoFurtherSteps(rev *object.Revision) bool {
	if rev.Status.Phase != object.RevisionRunning {
		return rev.Status.Phase == object.RevisionHealthy
	}
	written := rev.Status.Wave == rev.Spec.Waves && len(rev.Unwritten()) == 0
	independent := rev.Spec.Sequence.IsZero() && len(rev.Status.Awaits)+len(rev.Spec.Order)+len(rev.Spec.Victims) == 0
	return rev.Spec.Cause == "apply" && written && independent
}

// hasFinalPods reports whether a deployment has exactly the pods that it will have at the end of its rollout.
func hasFinalPods(v *state.Snapshot, d *object.Deployment) bool {
	u := &d.Spec.Update
	plain := u.Strategy == "rolling" && u.By == "" && len(u.Steps)+len(u.Checks) == 0
	if !plain || d.Status.Observed != d.Version || d.Status.Failed() {
		return false
	}
	all := 0
	for set := range v.Owned(d.Ref()) {
		all += v.PodSet(set.Ref()).Count(state.AnyPod)
	}
	return all == d.Replicas() && all == v.PodSet(newestSet(d)).Count(state.PodStaying)
}

func newestSet(d *object.Deployment) object.Ref {
	return object.Ref{Kind: object.KindReplicaSet, Namespace: d.Namespace, Name: d.Status.Set}
}

// awaitsItsNode reports whether an unsteady pod needs nothing but time to become ready.
func awaitsItsNode(p *object.Pod) bool {
	_, failing := p.Failing()
	firstStart := p.Status.Phase == object.PodRunning || p.Status.Started.IsZero()
	return p.Spec.Node != "" && len(p.Spec.Volumes) == 0 && firstStart && !failing
}

// isVisibleTo reports whether a forecast may show the readiness of the stack's pods: directly, or through the services and
// routes in the namespaces of its scope.
func (x *startingStack) isVisibleTo(v *state.Snapshot, s scope, namespaces map[string]bool) bool {
	return slices.ContainsFunc(x.deployments, func(d *object.Deployment) bool {
		if !namespaces[d.Namespace] {
			return false
		}
		for range v.ServicesFor(d.Namespace, d.Spec.Pod.Labels) {
			return true
		}
		return s[d.Ref()]
	})
}

// isDisturbedBy reports whether a write shows that a stack of the backlog does more than wait, for example because its
// progress deadline has passed.
func (b backlog) isDisturbedBy(e state.Event) bool {
	switch o := e.After.(type) {
	case *object.Pod:
		return b[o.Stack] != nil
	case *object.Deployment:
		return b[o.Stack] != nil && (e.Part != object.PartStatus || o.Status.Failed())
	case *object.Revision:
		return b[o.Spec.Stack] != nil && o.Status.Phase != object.RevisionRunning
	}
	return false
}

// dependsOnBacklog reports whether a simulation might have ended differently if the pods of its backlog had started.
func (r *simulation) dependsOnBacklog() bool {
	if r.needsBacklog || r.outcome != OutcomeHealthy {
		return true
	}
	namespaces := r.log.scope.namespaces()
	for _, stack := range r.nodes.backlog {
		if stack.isVisibleTo(r.fork.Snapshot(), r.log.scope, namespaces) {
			return true
		}
	}
	return false
}

// queueBacklog lets the pods of the backlog keep their nodes busy. It returns those that share a node with one of the
// simulated pods instead, because their order matters there.
func (f *fleet) queueBacklog(v *state.Snapshot, simulated []*object.Pod) (interleaved []*object.Pod) {
	shared := map[string]bool{}
	for _, p := range simulated {
		shared[p.Spec.Node] = true
	}
	var queued []*object.Pod
	nodes := map[string]bool{}
	for _, stack := range f.backlog {
		for _, p := range stack.pods {
			switch {
			case p.Status.Phase == object.PodRunning:
			case shared[p.Spec.Node]:
				interleaved = append(interleaved, p)
			default:
				queued = append(queued, p)
				nodes[p.Spec.Node] = true
			}
		}
	}
	f.findImagesOn(v, nodes, object.Ref{})
	var t *object.PodTemplate
	for i, p := range queued {
		if i == 0 || p.Namespace != queued[i-1].Namespace || p.Spec.Template != queued[i-1].Spec.Template {
			t = v.Template(p)
		}
		f.enqueue(p, t, f.from)
	}
	return interleaved
}
