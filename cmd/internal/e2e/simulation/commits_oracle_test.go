package simulation

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"

	"github.com/berthdev/berth/cluster/object"
)

// clusters are the masters of the cluster with a history, and those of the empty clusters that it is compared with.
type clusters struct {
	live, empty *masters
	worlds      uint64
}

func newClusters(t *testing.T) *clusters { return &clusters{live: newMasters(t), empty: newMasters(t)} }

// newWorld returns an empty cluster with indexes of its own, because a server caches objects by them.
func (c *clusters) newWorld(m *masters, d dice) *world {
	c.worlds++
	return newWorld(m, 1<<40+c.worlds<<16, d)
}

// tryOnEmptyCluster lets an administrator apply a commit to a new cluster, and stores the result in the commit.
func (p *pipeline) tryOnEmptyCluster(c *gitCommit) error {
	w := p.clusters.newWorld(p.clusters.empty, newDice(0, 0, 1))
	defer func() {
		if w.failure != nil {
			p.require(w.failure.invariant, fmt.Errorf("%s on an empty cluster: %s", c.id, w.failure.detail))
		}
	}()
	x, err := w.propose(c.id, func() (*plan.Request, error) { return w.masters.loadCommit(c, p.environment, "") })
	if err == nil {
		x.revisions, err = w.masters.apply(&x.apply)
	}
	if err != nil {
		return errors.New(reasonOf(err))
	}
	w.comeToRest()
	if rev := firstUnhealthy(w.state(), x.revisions); rev != nil {
		return fmt.Errorf("%s is: %s", rev.Ref(), describe(rev))
	}
	c.fresh = w.state()
	return nil
}

func environmentOf(v *state.Snapshot, stack string) string {
	if s, ok := state.Find[*object.Stack](v, object.Ref{Kind: object.KindStack, Name: stack}); ok {
		return s.Spec.Environment
	}
	return ""
}

// objectsOf returns the objects of an environment, and those that belong to none, except for kept data.
func objectsOf(v *state.Snapshot, environment string) map[object.Ref]object.Object {
	objects := declaredObjects(v)
	maps.DeleteFunc(objects, func(r object.Ref, o object.Object) bool {
		if o.Head().Stack == "" {
			return r.Kind == object.KindVolume || r.Kind == object.KindVolumeClass
		}
		return !slices.Contains([]string{"", environment}, environmentOf(v, o.Head().Stack))
	})
	return objects
}

// interfacesOf returns the outputs that the stacks of an environment have and read.
func interfacesOf(v *state.Snapshot, environment string) (lines []string) {
	for s := range state.All[*object.Stack](v, object.KindStack) {
		if s.Spec.Environment == environment && len(s.Spec.Outputs)+len(s.Spec.Uses) > 0 {
			lines = append(lines, fmt.Sprint(s.Name, " has ", s.Spec.Outputs, " and reads ", s.Spec.Uses))
		}
	}
	return lines
}

// sameEnvironment compares the objects and outputs of an environment in two clusters. It allows for what the cluster
// assigns, for volumes that have grown, and for the pod label that a renamed instance keeps.
func sameEnvironment(fresh, v *state.Snapshot, environment string) error {
	want, have := objectsOf(fresh, environment), objectsOf(v, environment)
	for _, ref := range slices.Concat(sorted(want), sorted(have)) {
		if d := difference(asConfigured(want[ref]), asConfigured(have[ref])); d != "" {
			return fmt.Errorf("%s: %s", ref, d)
		}
		if a, b := want[ref].Head().DeclaredAt(), have[ref].Head().DeclaredAt(); a != b {
			return fmt.Errorf("%s has the address %s instead of %s", ref, b, a)
		}
	}
	if want, have := interfacesOf(fresh, environment), interfacesOf(v, environment); !slices.Equal(want, have) {
		return fmt.Errorf("the outputs are %q instead of %q", have, want)
	}
	for pod := range state.All[*object.Pod](v, object.KindPod) {
		if of := workloadOf(v, pod); stackOf(v, of) != pod.Stack {
			return fmt.Errorf("%s belongs to the stack %q, and %s to %q", pod.Ref(), pod.Stack, of, stackOf(v, of))
		}
	}
	return nil
}

func asConfigured(o object.Object) object.Object {
	if o = withoutAssigned(withoutSizes(o)); o == nil || o.Head().Instance.IsZero() {
		return o
	}
	without := func(labels map[string]string) map[string]string {
		labels = maps.Clone(labels)
		delete(labels, object.InstanceLabel)
		return labels
	}
	o = o.Clone()
	o.Head().Labels = without(o.Head().Labels)
	switch x := o.(type) {
	case *object.Service:
		x.Spec.Selector = without(x.Spec.Selector)
	case object.Workload:
		x.Template().Labels = without(x.Template().Labels)
	}
	return o
}

// differOnlyInStacks reports whether two clusters have the same objects, in whichever stacks. It ignores the config
// maps with the outputs of other stacks, which are named after their stacks and which no pod reads.
func differOnlyInStacks(a, b *state.Snapshot) bool {
	was, is := declaredObjects(a), declaredObjects(b)
	return !slices.ContainsFunc(slices.Concat(sorted(was), sorted(is)), func(r object.Ref) bool {
		return !strings.HasPrefix(r.Name, "input-") && (was[r] == nil || is[r] == nil || !object.Equal(withoutAssigned(was[r]), withoutAssigned(is[r])))
	})
}

// samePods returns an error if a pod has been stopped or created.
func samePods(before, after *state.Snapshot) error {
	for p := range state.All[*object.Pod](before, object.KindPod) {
		if now, _ := state.Find[*object.Pod](after, p.Ref()); serves(now) < serves(p) {
			return fmt.Errorf("%s was stopped", p.Ref())
		}
	}
	for p := range after.List(object.KindPod) {
		if p.Head().Created > before.Index() {
			return fmt.Errorf("%s was created", p.Ref())
		}
	}
	return nil
}

// otherStacksRemain holds after a plan that is not for a whole environment: the stacks that it lacks keep their objects.
func otherStacksRemain(before, after *state.Snapshot, applied *gitCommit) error {
	was := declaredObjects(before)
	for _, ref := range sorted(was) {
		m := was[ref].Head()
		if applied.texts[m.Stack] == nil && m.Instance.IsZero() && m.Stack != "" && stackOf(after, ref) != m.Stack {
			return fmt.Errorf("the stack %s has lost %s", m.Stack, ref)
		}
	}
	return nil
}

// otherEnvironmentsRemain returns an error if a stack of another environment, or one of its objects, has been written.
func otherEnvironmentsRemain(before, after *state.Snapshot, environment string) error {
	for s := range state.All[*object.Stack](before, object.KindStack) {
		if s.Spec.Environment == "" || s.Spec.Environment == environment {
			continue
		}
		was := declaredObjects(before, state.OfStack(s.Name))
		was[s.Ref()] = s
		for _, ref := range sorted(was) {
			if now, ok := after.Get(ref); !ok && ref.Kind != object.KindPod || ok && now.Head().Version != was[ref].Head().Version && !followsPods(ref.Kind) {
				return fmt.Errorf("%s of the environment %s was changed", ref, s.Spec.Environment)
			}
		}
	}
	return nil
}

// followsPods reports whether the loss of a node can change objects of a kind.
func followsPods(k object.Kind) bool { return k == object.KindPod || k == object.KindVolume }

// dataIn returns the volumes that pods have used, by the IDs of their data.
func dataIn(v *state.Snapshot) map[string]object.Ref {
	data := map[string]object.Ref{}
	for x := range state.All[*object.PersistentVolume](v, object.KindVolume) {
		if !x.Destroyed() && !x.Status.InUse.IsZero() {
			data[x.Spec.Source.DataID()] = x.Ref()
		}
	}
	return data
}

// volumesRemain returns an error if data is gone that no removed block of a commit names.
func volumesRemain(before, after *state.Snapshot, c *gitCommit) error {
	was, is := dataIn(before), dataIn(after)
	for _, id := range slices.Sorted(maps.Keys(was)) {
		if is[id].IsZero() && !regexp.MustCompile(was[id].Name+`\n(namespace.*\n)?lifecycle \{ destroy = true`).MatchString(fmt.Sprint(c.texts)) {
			return fmt.Errorf("the data of %s is gone", was[id])
		}
	}
	return nil
}

// mountedData returns the IDs of the volumes in which running pods have left their markers.
func (w *world) mountedData() map[dataPlace]string {
	data := map[dataPlace]string{}
	for _, m := range w.nodes {
		for _, x := range m.processes {
			for _, to := range x.writes {
				if x.alive(w.now) && w.markers[to.at].volume == to.id {
					data[to.at] = to.id
				}
			}
		}
	}
	return data
}

// dataIsFollowed holds whatever names and stacks have changed: where a pod had data, none runs on a new, empty volume.
func (w *world) dataIsFollowed(before *state.Snapshot, had map[dataPlace]string) (err error) {
	existed := dataIn(before)
	for at, id := range w.mountedData() {
		if had[at] == "" {
			continue
		}
		if w.counts["data followed"]++; id != had[at] && existed[id].IsZero() {
			err = fmt.Errorf("%+v had the volume %s, and has the new volume %s", at, had[at], id)
		}
	}
	return err
}
