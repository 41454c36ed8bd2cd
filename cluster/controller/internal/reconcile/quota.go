package reconcile

import (
	"fmt"
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// usage is what pods count for in a quota.
type usage struct {
	state.Usage
	devices object.DeviceCounts // shared between copies, and therefore replaced in every change
}

// add counts n pods of a template.
func (u *usage) add(t *object.PodTemplate, n int) {
	cpu, memory := t.Asks()
	u.Pods, u.CPU, u.Memory = u.Pods+n, u.CPU+object.CPU(n)*cpu, u.Memory+object.Bytes(n)*memory
	u.addDevices(t.DeviceCounts(), n)
}

func (u *usage) addDevices(each object.DeviceCounts, n int) {
	if len(each) == 0 {
		return
	}
	sum := object.DeviceCounts{}
	maps.Copy(sum, u.devices)
	for key, count := range each {
		sum[key] += n * count
	}
	u.devices = sum
}

// namespaceWithQuota returns a namespace if it has a quota, otherwise nil.
func (w *Work) namespaceWithQuota(namespace string) *object.Namespace {
	ns, ok := state.Find[*object.Namespace](w.State, object.Ref{Kind: object.KindNamespace, Name: namespace})
	if !ok || ns.Spec.Quota == nil {
		return nil
	}
	return ns
}

// AdmitPods counts n pods of this changeset against the quota. Later pods in the same changeset see
// them, and of two changesets that saw the same room only the first is committed.
func (w *Work) AdmitPods(namespace string, t *object.PodTemplate, n int) {
	ns := w.namespaceWithQuota(namespace)
	if ns == nil || n == 0 {
		return
	}
	if w.admitted == nil {
		w.admitted = map[string]usage{}
	}
	u, again := w.admitted[namespace]
	u.add(t, n)
	w.admitted[namespace] = u
	if !again {
		after := ns.Clone().(*object.Namespace)
		after.Status.Admissions++
		w.Changes.UpdateStatus(ns, after)
	}
}

// QuotaRoom returns how many of n pods of a template fit into the quota of a namespace, and a
// failure if not all do. Without a quota nothing is counted. Callers that create the pods call
// AdmitPods. owner is the kind of the pods' owner.
func (w *Work) QuotaRoom(namespace string, owner object.Kind, t *object.PodTemplate, n int) (int, *Failure) {
	room, short := w.QuotaLimit(namespace, owner, t, n)
	if short == "" {
		return n, nil
	}
	ns, staying := w.namespaceWithQuota(namespace), w.admitted[namespace]
	for p := range state.All[*object.Pod](w.State, object.KindPod, state.InNamespace(namespace)) {
		if p.UsesQuota() && !p.Spec.Stop && !w.stopped[p.Ref()] && !p.IsRun() {
			addUsage(&staying, p)
			if of := w.State.Template(p); of != nil {
				staying.addDevices(of.DeviceCounts(), 1)
			}
		}
	}
	later, _ := roomWithin(ns.Spec.Quota, staying, t, n)
	return room, &Failure{Reason: object.ReasonQuota, Temporary: later > room,
		Message: fmt.Sprintf("the quota of namespace %s leaves room for %d of %s: %s; raise it, or request less", namespace, room, Plural(n, "pod"), short)}
}

// QuotaLimit is QuotaRoom that only says which limit of the quota keeps pods out.
func (w *Work) QuotaLimit(namespace string, owner object.Kind, t *object.PodTemplate, n int) (int, string) {
	ns := w.namespaceWithQuota(namespace)
	if ns == nil {
		return n, ""
	}
	used, stored := w.admitted[namespace], w.State.UsageIn(namespace)
	used.Pods, used.CPU, used.Memory = used.Pods+stored.Pods, used.CPU+stored.CPU, used.Memory+stored.Memory
	if len(ns.Spec.Quota.DeviceLimits()) > 0 && len(t.DeviceCounts()) > 0 {
		used.addDevices(w.State.DevicesIn(namespace), 1)
	}
	w.addReserved(&used, namespace, owner)
	return roomWithin(ns.Spec.Quota, used, t, n)
}

// addReserved adds the room that is kept for the next pod of a job, and for a member that is being replaced. Each is
// created only after the one before it has ended, and pods that would keep its room must not take it in between.
func (w *Work) addReserved(u *usage, namespace string, asks object.Kind) {
	if asks == object.KindJob {
		return
	}
	for job := range state.All[*object.Job](w.State, object.KindJob, state.InNamespace(namespace)) {
		if job.Status.Phase == object.JobRunning && job.Spec.OneOff == nil && w.State.PodSet(job.Ref()).Count(state.PodCharged) == 0 {
			u.add(&job.Spec.Pod, 1)
		}
	}
	if w.YieldsQuota {
		for _, kind := range []object.Kind{object.KindDeployment, object.KindDaemonSet} {
			for x := range state.All[object.Workload](w.State, kind, state.InNamespace(namespace)) {
				u.add(x.Template(), w.State.OwedPods(x))
			}
		}
	}
	if asks == object.KindStatefulSet {
		return
	}
	for set := range state.All[*object.StatefulSet](w.State, object.KindStatefulSet, state.InNamespace(namespace)) {
		u.add(&set.Spec.Pod, max(0, min(set.Replicas(), set.Status.Born)-w.State.PodSet(set.Ref()).Count(state.PodCharged)))
	}
}

func addUsage(u *usage, p *object.Pod) {
	u.Pods, u.CPU, u.Memory = u.Pods+1, u.CPU+p.Spec.CPU, u.Memory+p.Spec.Memory
}

// roomWithin returns how many of n pods fit into a quota, and which of its limits keeps out the others.
func roomWithin(q *object.Quota, used usage, t *object.PodTemplate, n int) (int, string) {
	cpu, memory := t.Asks()
	room, short := n, ""
	limit := func(left, ask int64, what string) {
		fits := n
		if ask > 0 {
			fits = int(max(left, 0) / ask)
		}
		if fits < room {
			room, short = fits, what
		}
	}
	if q.Pods > 0 {
		limit(int64(q.Pods-used.Pods), 1, fmt.Sprintf("%d of %d pods are in use", used.Pods, q.Pods))
	}
	if q.CPU > 0 {
		limit(int64(q.CPU-used.CPU), int64(cpu), fmt.Sprintf("%s of %s cpu are in use, a pod requests %s", used.CPU, q.CPU, cpu))
	}
	if q.Memory > 0 {
		limit(int64(q.Memory-used.Memory), int64(memory), fmt.Sprintf("%s of %s memory are in use, a pod requests %s", used.Memory.Human(), q.Memory.Human(), memory.Human()))
	}
	devices := q.DeviceLimits()
	for _, key := range slices.Sorted(maps.Keys(devices)) {
		taken, asks := used.devices.Against(key), t.DeviceCounts().Against(key)
		limit(int64(devices[key]-taken), int64(asks), fmt.Sprintf("%d of %d %s devices are in use, a pod requests %d", taken, devices[key], key, asks))
	}
	return room, short
}
