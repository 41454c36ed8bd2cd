package controller

import (
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/podtemplate"
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// annotationRotated marks a content from which values are about to be erased.
const annotationRotated = "berth/rotated"

// rotatedValues is the controller that erases replaced and removed values from the old versions of secrets. A pod pins
// its version for as long as the keys that it receives stay the same, which must not preserve the other keys.
//
// Its keys stand for all contents of a namespace.
type rotatedValues struct{}

func (rotatedValues) Name() string { return "rotated_values" }

// Since returns the format that the cluster needs for a controller to run.
func Since(c Controller) int {
	if _, erases := c.(rotatedValues); erases {
		return 5 // an earlier leader would give an incomplete content to new pods
	}
	return 0
}

func (rotatedValues) Inputs() []Input {
	when := func(kind object.Kind, matters func(*state.Snapshot, state.Event) bool) Input {
		return Input{Kind: kind, Keys: func(v *state.Snapshot, e state.Event) []object.Ref {
			if !matters(v, e) {
				return nil
			}
			return []object.Ref{{Kind: object.KindContent, Namespace: e.Ref.Namespace}}
		}}
	}
	deleted := func(_ *state.Snapshot, e state.Event) bool { return e.After == nil }
	return []Input{
		{Kind: object.KindSecret, Keys: contentKeyOnChange},
		when(object.KindTemplate, deleted),
		when(object.KindReplicaSet, deleted),
		when(object.KindJob, endedRunReadOldContent),
		when(object.KindContent, func(_ *state.Snapshot, e state.Event) bool {
			c, ok := e.After.(*object.Content)
			return ok && c.Spec.Of.Kind == object.KindSecret
		}),
		when(object.KindPod, func(_ *state.Snapshot, e state.Event) bool {
			before, _ := e.Before.(*object.Pod)
			return before != nil && len(before.Spec.Reads) > 0 && e.Part != object.PartStatus
		}),
	}
}

func (rotatedValues) Outputs() []object.Kind { return []object.Kind{object.KindContent} }

func (rotatedValues) Reconcile(v *state.Snapshot, key object.Ref, now time.Time) (Result, error) {
	w := reconcile.NewWork("rotated_values", v, now)
	for c := range state.All[*object.Content](v, object.KindContent, state.InNamespace(key.Namespace)) {
		keys := erasableKeys(v, c)
		if len(keys) == 0 {
			continue
		}
		after := c.Clone().(*object.Content)
		if len(c.Annotations) == 0 {
			// As in deleteUnused, the mark conflicts with a write that is about to add a reader.
			after.Annotations = map[string]string{annotationRotated: "yes"}
		} else {
			after.Annotations = nil
			after.Spec.Keys = withoutKeys(c.Spec.Keys, keys)
			after.Spec.BinaryKeys = withoutKeys(c.Spec.BinaryKeys, keys)
		}
		w.SetReason("no pod receives the rotated values of %s", c.Name)
		w.Changes.Update(c, after)
	}
	return w.Finish()
}

// erasableKeys returns the keys of a content with rotated values that none of its readers needs. A content without
// readers has none, because the garbage collector deletes it.
func erasableKeys(v *state.Snapshot, c *object.Content) []string {
	var current object.SecretSpec
	if secret, ok := state.Find[*object.Secret](v, c.Spec.Of); ok {
		current = secret.Spec
	}
	keys := append(rotatedKeys(c.Spec.Keys, current.Data), rotatedKeys(c.Spec.BinaryKeys, current.BinaryData)...)
	if len(keys) == 0 {
		return nil
	}
	var erasable []string
	for t := range readersOfContent(v, c) {
		keys = slices.DeleteFunc(keys, func(key string) bool { return needsKey(t, c.Spec.Of, key) })
		if len(keys) == 0 {
			return nil
		}
		erasable = keys
	}
	return erasable
}

// needsKey reports whether pods need a key of a secret. A node pulls with the pinned login if the secret is gone.
func needsKey(t *object.PodTemplate, secret object.Ref, key string) bool {
	isLogin := key == object.RegistryUsername || key == object.RegistryPassword || key == object.RegistryHost
	return isLogin && slices.Contains(t.Logins(), secret.Name) || podtemplate.Receives(t, secret, key)
}

// readersOfContent yields the templates of the pods that may be started with a content.
func readersOfContent(v *state.Snapshot, c *object.Content) iter.Seq[*object.PodTemplate] {
	key, pin := podtemplate.ReadKey(c.Spec.Of), strings.TrimPrefix(c.Name, object.ContentName(c.Spec.Of, ""))
	return func(yield func(*object.PodTemplate) bool) {
		for r := range v.Readers(c.Spec.Of, object.KindReplicaSet) {
			if set, ok := state.Find[*object.ReplicaSet](v, r); ok && set.Spec.Pod.Reads[key] == pin && !yield(&set.Spec.Pod) {
				return
			}
		}
		for r := range v.Readers(c.Spec.Of, object.KindTemplate) {
			if t, ok := state.Find[*object.Template](v, r); ok && t.Spec.Reads[key] == pin && mayStart(v, t) && !yield(&t.Spec) {
				return
			}
		}
		for p := range v.PodsGiven(c.Namespace, key, pin) {
			if t := v.Template(p); t != nil && !yield(t) {
				return
			}
		}
	}
}

func rotatedKeys(old, current map[string]object.Sensitive) (keys []string) {
	for key, value := range old {
		if now, ok := current[key]; !ok || now.Digest != value.Digest {
			keys = append(keys, key)
		}
	}
	return keys
}

func withoutKeys(values map[string]object.Sensitive, keys []string) map[string]object.Sensitive {
	values = maps.Clone(values)
	for _, key := range keys {
		delete(values, key)
	}
	return values
}
