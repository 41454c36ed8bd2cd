package forecast

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// namespaceUses counts what the pods of each namespace request during a simulation, as quotas count
// it, and what they would request without quotas.
type namespaceUses struct {
	initial   *state.Snapshot
	spaces    map[string]*namespaceUse
	shortages map[object.Ref]shortage // workloads and single pods that a quota limits at the moment
}

type namespaceUse struct {
	now, peak, need object.Quota
	quota           *object.Quota
}

// shortage has the pods of one workload that a quota does not admit.
type shortage struct {
	namespace string
	workload  object.Ref
	request   object.Quota // requests of all missing pods together
	pods      []object.Ref
	why       string
}

func newNamespaceUses(v *state.Snapshot) *namespaceUses {
	return &namespaceUses{initial: v, spaces: map[string]*namespaceUse{}, shortages: map[object.Ref]shortage{}}
}

func addQuota(a, b object.Quota, times int) object.Quota {
	return object.Quota{CPU: a.CPU + object.CPU(times)*b.CPU, Memory: a.Memory + object.Bytes(times)*b.Memory, Pods: a.Pods + times*b.Pods, Storage: a.Storage + object.Bytes(times)*b.Storage}
}

func maxQuota(a, b object.Quota) object.Quota {
	return object.Quota{CPU: max(a.CPU, b.CPU), Memory: max(a.Memory, b.Memory), Pods: max(a.Pods, b.Pods), Storage: max(a.Storage, b.Storage)}
}

// quotaUse returns what a pod counts for in its namespace's quota: nothing if it has ended or was
// not admitted yet.
func quotaUse(p *object.Pod) object.Quota {
	if p == nil || !p.UsesQuota() {
		return object.Quota{}
	}
	return object.Quota{CPU: p.Spec.CPU, Memory: p.Spec.Memory, Pods: 1}
}

// storageUse returns what a volume, which may be nil, counts for in its namespace's quota.
func storageUse(o object.Object) object.Bytes {
	if x, ok := o.(*object.PersistentVolume); ok && x.Spec.From.Namespace != x.Namespace {
		return x.Spec.Size
	}
	return 0
}

// namespace returns the counts of a namespace.
func (t *namespaceUses) namespace(namespace string) *namespaceUse {
	x := t.spaces[namespace]
	if x == nil {
		u := t.initial.UsageIn(namespace)
		x = &namespaceUse{now: object.Quota{CPU: u.CPU, Memory: u.Memory, Pods: u.Pods, Storage: t.initial.ImportedSize(namespace)}}
		for o := range t.initial.List(object.KindVolume, state.InNamespace(namespace)) {
			x.now.Storage += storageUse(o)
		}
		x.peak, x.need = x.now, x.now
		t.spaces[namespace] = x
	}
	return x
}

// record updates the counts with one write.
func (t *namespaceUses) record(v *state.Snapshot, events []state.Event) {
	touched := map[string]bool{}
	for i := range events {
		e := &events[i]
		switch e.Ref.Kind {
		case object.KindPod:
			before, _ := e.Before.(*object.Pod)
			after, _ := e.After.(*object.Pod)
			was, is := quotaUse(before), quotaUse(after)
			if was != is {
				x := t.namespace(e.Ref.Namespace)
				x.now = addQuota(addQuota(x.now, is, 1), was, -1)
				touched[e.Ref.Namespace] = true
			}
			if after != nil && after.Status.Reason == object.ReasonQuota && !after.Terminal() && after.Spec.Pod != nil {
				s := shortage{namespace: after.Namespace, workload: v.WorkloadOf(after), pods: []object.Ref{e.Ref}, why: after.Status.Message}
				s.request.CPU, s.request.Memory = after.Spec.Pod.Asks()
				s.request.Pods = 1
				t.shortages[e.Ref] = s
				touched[e.Ref.Namespace] = true
			} else {
				delete(t.shortages, e.Ref)
			}
			if after != nil && !after.Owner.IsZero() {
				if _, held := t.shortages[after.Owner]; held {
					t.updateShortage(v, after.Owner)
				}
			}
		case object.KindVolume:
			if more := storageUse(e.After) - storageUse(e.Before); more != 0 {
				t.namespace(e.Ref.Namespace).now.Storage += more
				touched[e.Ref.Namespace] = true
			}
		default:
			if e.Ref.Kind.Owns() == object.KindPod && t.updateShortage(v, e.Ref) {
				touched[e.Ref.Namespace] = true
			}
		}
	}
	for namespace := range touched {
		x := t.namespace(namespace)
		x.peak = maxQuota(x.peak, x.now)
		need := x.now
		for _, s := range t.shortages {
			if s.namespace == namespace {
				need = addQuota(need, s.request, 1)
			}
		}
		x.need = maxQuota(x.need, need)
		if ns, ok := state.Find[*object.Namespace](v, object.Ref{Kind: object.KindNamespace, Name: namespace}); ok {
			x.quota = ns.Spec.Quota
		}
	}
}

// updateShortage updates what a quota does not admit of a workload's pods; false if it admits all.
func (t *namespaceUses) updateShortage(v *state.Snapshot, r object.Ref) bool {
	delete(t.shortages, r)
	set, why := limitedByQuota(v, r)
	if set == nil {
		return false
	}
	want, _ := set.Pods()
	missing := want - v.PodSet(r).Count(state.PodLive)
	if r.Kind == object.KindReplicaSet { // it replaces pods before they leave
		missing += v.PodSet(r).Count(state.PodLeaving)
	}
	if missing <= 0 {
		return false
	}
	s := shortage{namespace: r.Namespace, workload: v.WorkloadOf(set), why: why}
	one := object.Quota{Pods: 1}
	one.CPU, one.Memory = set.Template().Asks()
	s.request = addQuota(s.request, one, missing)
	for n := 0; len(s.pods) < missing; n++ {
		pod := object.Ref{Kind: object.KindPod, Namespace: r.Namespace, Name: object.MemberName(r.Name, n)}
		if _, taken := v.Get(pod); !taken {
			s.pods = append(s.pods, pod)
		}
	}
	t.shortages[r] = s
	return true
}

// peaks returns the largest use of the namespaces of a scope in which something changed, ordered by name.
func (t *namespaceUses) peaks(own scope) []object.NamespacePeak {
	names := map[string]bool{}
	for r := range own {
		names[r.Namespace] = true
	}
	var out []object.NamespacePeak
	for name, x := range t.spaces {
		if !names[name] {
			continue
		}
		if x.quota == nil || x.quota.Storage == 0 { // older clients do not know the field
			if x.peak.Storage, x.need.Storage = 0, 0; x.need == (object.Quota{}) {
				continue
			}
		}
		p := object.NamespacePeak{Namespace: name, Peak: x.peak, Quota: x.quota}
		if x.need != x.peak {
			need := x.need
			p.Need = &need
		}
		out = append(out, p)
	}
	slices.SortFunc(out, func(a, b object.NamespacePeak) int { return strings.Compare(a.Namespace, b.Namespace) })
	return out
}

// unplaced returns the pods that a quota does not admit when the simulation ends. They are never
// created, so the scheduler does not report them.
func (t *namespaceUses) unplaced(own scope) []object.Unplaced {
	var out []object.Unplaced
	for r, s := range t.shortages {
		if !own[s.workload] || t.wasShort(r) {
			continue
		}
		x := t.namespace(s.namespace)
		why := s.why
		if needs := exceeded(x.need, x.quota); needs != "" {
			why += " (at its peak the rollout needs " + needs + ")"
		}
		for _, p := range s.pods {
			out = append(out, object.Unplaced{Pod: p, Reason: why})
		}
	}
	return out
}

// wasShort reports whether a quota limited a workload before the simulation.
func (t *namespaceUses) wasShort(r object.Ref) bool {
	set, _ := limitedByQuota(t.initial, r)
	return set != nil
}

// limitedByQuota returns the object as a workload and the reason why a quota does not admit all its
// pods; nil if it does.
func limitedByQuota(v *state.Snapshot, r object.Ref) (object.Workload, string) {
	set, ok := state.Find[object.Workload](v, r)
	if !ok {
		return nil, ""
	}
	_, have := set.Pods()
	why, held := strings.CutPrefix(have.LastFailure, object.ReasonQuota+": ")
	if !held {
		return nil, ""
	}
	return set, why
}

// exceeded returns what exceeds a quota: "5 pods, 600m cpu".
func exceeded(need object.Quota, quota *object.Quota) string {
	if quota == nil {
		return ""
	}
	var out []string
	if quota.Pods > 0 && need.Pods > quota.Pods {
		out = append(out, fmt.Sprintf("%d pods", need.Pods))
	}
	if quota.CPU > 0 && need.CPU > quota.CPU {
		out = append(out, need.CPU.String()+" cpu")
	}
	if quota.Memory > 0 && need.Memory > quota.Memory {
		out = append(out, need.Memory.Human()+" memory")
	}
	for _, key := range slices.Sorted(maps.Keys(quota.DeviceLimits())) {
		if n := need.DeviceLimits().Against(key); n > quota.DeviceLimits()[key] {
			out = append(out, fmt.Sprintf("%d %s", n, key))
		}
	}
	return strings.Join(out, ", ")
}
