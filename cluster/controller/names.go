package controller

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// A name that a controller derives from its object's name may be taken: a renamed object keeps its
// sets, pods and volumes under their names, and any stack may declare an object with any name. The
// controllers therefore choose the first free name of a fixed sequence, so a forecast finds the same
// name as the apply.

// freeSetName returns the name for a new replica set of a deployment's version.
func freeSetName(w *reconcile.Work, d *object.Deployment, digest string) string {
	if rev, ok := w.State.NewestRevision(d.Stack); ok && rev.Spec.Cause == object.CauseRestore && !rev.Status.Phase.Final() {
		// The stacks of a restore roll side by side, so it would depend on timing whether another one has freed the usual name.
		digest = object.Digest([]string{digest, rev.Name})
	}
	name := d.Name + "-" + digest[:6]
	for n := 0; w.Exists(object.Ref{Kind: object.KindReplicaSet, Namespace: d.Namespace, Name: name}); n++ {
		name = d.Name + "-" + digest
		if n > 0 {
			name = d.Name + "-" + object.Digest([]string{digest, strconv.Itoa(n)})[:6]
		}
	}
	return name
}

// isPodNameTaken reports whether a pod has a name, or a member of a stateful set needs it. A member
// cannot have another name, so its name is kept free while it is being replaced.
func isPodNameTaken(w *reconcile.Work, namespace, name string) bool {
	if w.Exists(object.Ref{Kind: object.KindPod, Namespace: namespace, Name: name}) {
		return true
	}
	i := strings.LastIndexByte(name, '-')
	number, err := strconv.Atoi(name[i+1:])
	if i < 0 || err != nil {
		return false
	}
	set, ok := state.Find[*object.StatefulSet](w.State, object.Ref{Kind: object.KindStatefulSet, Namespace: namespace, Name: name[:i]})
	return ok && number < set.Replicas()
}

// sortedKeys returns the keys of a map in order, for loops whose order matters.
func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
