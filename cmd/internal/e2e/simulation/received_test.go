package simulation

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// valuesOf returns the values of a config map, secret or content. A digest stands for a secret value.
func valuesOf(o object.Object) map[string]string {
	var c object.ContentSpec
	switch x := o.(type) {
	case *object.ConfigMap:
		c.Data, c.Binary = x.Spec.Data, x.Spec.BinaryData
	case *object.Secret:
		c.Keys, c.BinaryKeys = x.Spec.Data, x.Spec.BinaryData
	case *object.Content:
		c = x.Spec
	}
	values := map[string]string{}
	maps.Copy(values, c.Data)
	for key, x := range c.Binary {
		values[key] = string(x)
	}
	for _, sealed := range []map[string]object.Sensitive{c.Keys, c.BinaryKeys} {
		for key, x := range sealed {
			values[key] = x.Digest
		}
	}
	return values
}

// delivered returns the values of one object that a node would put into the containers of a template.
func delivered(t *object.PodTemplate, of object.Ref, values map[string]string) map[string]string {
	out := map[string]string{}
	names := func(configMap, secret string) bool {
		return cmp.Or(configMap, secret) == of.Name && (secret != "") == (of.Kind == object.KindSecret)
	}
	unmounted := slices.DeleteFunc(slices.Clone(t.Volumes), func(x object.Volume) bool { return !names(x.ConfigMap, x.Secret) })
	for _, c := range slices.Concat(t.Init, t.Containers) {
		for _, e := range c.EnvFrom {
			if names(e.ConfigMap, e.Secret) {
				maps.Copy(out, values)
			}
		}
		for _, k := range object.Text(fmt.Sprint(c.Env, maps.Collect(c.Commands()))).Secrets() {
			if names("", k.Name) {
				out[k.Key] = values[k.Key]
			}
		}
		for _, m := range c.Mounts {
			m = m.Origin()
			if !slices.ContainsFunc(t.Volumes, func(x object.Volume) bool { return x.Name == m.Volume && names(x.ConfigMap, x.Secret) }) {
				continue
			}
			unmounted = slices.DeleteFunc(unmounted, func(x object.Volume) bool { return x.Name == m.Volume })
			for key, value := range values {
				if part := m.File + m.Directory; part == "" || strings.HasPrefix(key+"/", part+"/") {
					out[key] = value
				}
			}
		}
	}
	for _, x := range t.Volumes {
		if x.Projected == nil {
			continue
		}
		for _, s := range x.Projected.Sources { // the generated ones have a key, and are mounted as a whole
			if names(s.ConfigMap, s.Secret) {
				out[s.Key] = values[s.Key]
			}
		}
	}
	if len(unmounted) > 0 {
		return values
	}
	return out
}

// outdatedReads returns the config maps and secrets that would now give a pod other values than it has.
func outdatedReads(v *state.Snapshot, p *object.Pod) []object.Ref {
	t := v.Template(p)
	return slices.DeleteFunc(t.ReadRefs(p.Namespace), func(of object.Ref) bool {
		pin := p.Versions(t)[string(of.Kind)+"/"+of.Name]
		pinned, _ := v.Get(object.Ref{Kind: object.KindContent, Namespace: p.Namespace, Name: object.ContentName(of, pin)})
		current, _ := v.Get(of)
		return maps.Equal(delivered(t, of, valuesOf(pinned)), delivered(t, of, valuesOf(current)))
	})
}

// rollsOnlyForNewValues checks a write of a workload's controller against the state from which it was computed: a
// stable workload whose specification is unchanged begins a rollout only if its pods have outdated values.
func rollsOnlyForNewValues(v *state.Snapshot, before, after object.Workload) error {
	was, _ := before.Rollout()
	is, _ := after.Rollout()
	unchanged := was.Status.Phase == object.RolloutStable && was.Status.Observed == before.Head().Version
	if !unchanged || was.Status.Set == is.Status.Set || hasSwitchedReload(v, before) {
		return nil
	}
	for p := range v.PodsFor(before.Ref()) {
		isCurrent := cmp.Or(p.Annotations[object.AnnotationVersion], p.Owner.Name) == was.Status.Set
		if isCurrent && serves(p) == 1 && len(outdatedReads(v, p)) == 0 {
			return fmt.Errorf("%s rolls out %s, although nothing has changed that %s receives", before.Ref(), is.Status.Set, p.Name)
		}
	}
	return nil
}

// hasSwitchedReload reports whether a workload reads an object whose reload has not always been "restart".
func hasSwitchedReload(v *state.Snapshot, w object.Workload) bool {
	reads := w.Template().ReadRefs(w.Head().Namespace)
	isOther := func(x object.Any) bool { return !x.IsZero() && object.ReloadOf(x.Object) != object.ReloadRestart }
	for rev := range state.All[*object.Revision](v, object.KindRevision) {
		for _, c := range rev.Spec.Changes {
			if slices.Contains(reads, c.Ref) && isOther(c.Before) != isOther(c.After) {
				return true
			}
		}
	}
	return false
}

// podsHaveCurrentValues holds whenever the leader is idle, unless a revision or a job may hold a workload back.
func podsHaveCurrentValues(v *state.Snapshot) error {
	for rev := range state.All[*object.Revision](v, object.KindRevision) {
		if !rev.Status.Phase.Final() {
			return nil
		}
	}
	for job := range state.All[*object.Job](v, object.KindJob) {
		if job.Status.Phase != object.JobSucceeded {
			return nil
		}
	}
	for p := range state.All[*object.Pod](v, object.KindPod) {
		w, ok := state.Find[object.Workload](v, v.WorkloadOf(p))
		if !ok || !w.Ref().Kind.Rolls() || serves(p) == 0 {
			continue
		}
		r, _ := w.Rollout()
		if r.Status.Phase != object.RolloutStable || *r.Paused || cmp.Or(p.Annotations[object.AnnotationVersion], p.Owner.Name) != r.Status.Set {
			continue
		}
		for _, of := range outdatedReads(v, p) {
			if o, _ := v.Get(of); object.ReloadOf(o) == object.ReloadRestart {
				return fmt.Errorf("%s is stable, but %s has old values of %s", w.Ref(), p.Name, of)
			}
		}
	}
	return nil
}
