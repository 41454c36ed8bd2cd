package controller

import (
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/controller/internal/podtemplate"
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// reloadInputs returns the inputs that wake a controller when config maps or secrets with reload =
// "signal" change. owners returns the keys whose pods read them. A created one counts however it
// reloads: it may have been deleted before, while its readers kept the old content or lacked pods.
func reloadInputs(owners func(v *state.Snapshot, read object.Ref) []object.Ref) []Input {
	keys := func(v *state.Snapshot, e state.Event) []object.Ref {
		signals := object.ReloadOf(e.Before) == object.ReloadSignal || object.ReloadOf(e.After) == object.ReloadSignal
		if e.Before != nil && !signals {
			return nil
		}
		return owners(v, e.Ref)
	}
	return []Input{{Kind: object.KindConfigMap, Keys: keys}, {Kind: object.KindSecret, Keys: keys}}
}

// readOverrides returns the versions that a pod has to read in place of those that its template
// pins. given are its previous overrides; they stay for everything that wanted does not mention.
func readOverrides(given, pinned, wanted map[string]string) map[string]string {
	out := maps.Clone(given)
	for _, key := range sortedKeys(wanted) {
		switch have, ok := pinned[key]; {
		case !ok:
		case have == wanted[key]:
			delete(out, key)
		default:
			if out == nil {
				out = map[string]string{}
			}
			out[key] = wanted[key]
		}
	}
	if len(out) == 0 {
		return nil
	}
	return out
}

// reloadedReads returns the overrides of a running pod after a reload. It keeps the versions in which nothing has
// changed that it receives. It also returns to its template's version if that is current again, as after the revert of
// a switch to reload = "signal", because no rollout would replace the pod.
func reloadedReads(v *state.Snapshot, p *object.Pod, t *object.PodTemplate, now podtemplate.Reads) map[string]string {
	if len(now.Pinned)+len(p.Spec.Reads) == 0 {
		return nil
	}
	has, wanted := p.Versions(t), map[string]string{}
	for key := range p.Spec.Reads {
		if podtemplate.IsUpToDate(v, p.Namespace, t, key, t.Reads[key]) {
			wanted[key] = t.Reads[key]
		}
	}
	maps.Copy(wanted, now.Pinned)
	maps.DeleteFunc(wanted, func(key, pin string) bool {
		return has[key] == pin || podtemplate.IsUpToDate(v, p.Namespace, t, key, has[key])
	})
	return readOverrides(p.Spec.Reads, t.Reads, wanted)
}

// outdatedReaders returns the live pods of a workload to which reloadPods has to give other contents, in
// the order of their state.PodSet.
func outdatedReaders(w *reconcile.Work, set object.Workload) []*object.Pod {
	namespace := set.Head().Namespace
	if len(set.Template().ReadRefs(namespace)) == 0 {
		return nil
	}
	now := podtemplate.Reloaded(w.State, namespace, set.Template())
	return slices.Collect(w.State.PodSet(set.Ref()).Like(state.PodLive, func(p *object.Pod) bool {
		own := w.State.Template(p)
		return own != nil && !maps.Equal(reloadedReads(w.State, p, own, now), p.Spec.Reads)
	}))
}

// reloadPods gives running pods the current versions of what they read with reload = "signal", as
// many as one changeset may write. Their events start the next batch, also for pods that this
// changeset writes for another reason.
func reloadPods(w *reconcile.Work, owner object.Ref, t *object.PodTemplate, pods []*object.Pod) {
	if len(pods) == 0 {
		return
	}
	now := podtemplate.Reloaded(w.State, owner.Namespace, t)
	given, news := 0, map[string]bool{}
	for _, p := range pods {
		own := w.State.Template(p)
		if own == nil || p.Spec.Stop || p.Terminal() || given == podBatch {
			continue
		}
		reads := reloadedReads(w.State, p, own, now)
		if maps.Equal(reads, p.Spec.Reads) || w.HasChange(p.Ref()) {
			continue
		}
		after := p.Clone().(*object.Pod)
		after.Spec.Reads = reads
		after.Spec.Binary, after.Spec.KeyPaths = podtemplate.ContentForms(w.State, after, own, now)
		w.Changes.Update(p, after)
		given++
		before := p.Versions(own)
		for key, digest := range after.Versions(own) {
			news[key] = news[key] || before[key] != digest
		}
	}
	if given > 0 {
		w.SetReason("running pods of %s get new contents", owner.Name)
		now.Only(news)
		podtemplate.StoreContents(w, now)
		maps.DeleteFunc(news, func(_ string, is bool) bool { return !is })
		w.RecordEvent(owner, reconcile.LevelInfo, "reloaded", "%s: new content of %s, while they run", reconcile.Plural(given, "pod"), strings.Join(sortedKeys(news), ", "))
	}
}
