package admission

import (
	"fmt"
	"maps"

	"github.com/berthdev/berth/cluster/object"
)

// DeclaredKinds refuses a plan that changes an object which no configuration can declare.
func DeclaredKinds(w *Write) error {
	for _, x := range w.Changes {
		if !x.Planned {
			continue
		}
		if info, _ := object.Info(x.Ref.Kind); !info.Declared {
			return object.Errorf(object.CodeInvalid, x.Ref, "a %s cannot be declared, so a plan cannot change it", x.Ref.Kind)
		}
	}
	return nil
}

// PreventDestroy refuses to destroy an object that has prevent_destroy. The stored object decides, so
// the protection cannot be removed in the same write.
func PreventDestroy(w *Write) error {
	for _, x := range w.Changes {
		if !x.destroys() {
			continue
		}
		if x.Before.Head().PreventDestroy {
			return protected(x.Ref)
		}
		if x.Ref.Kind.Type() == "" || x.Deleted {
			continue
		}
		// The masters delete what the instance makes when its controller has cleaned up.
		for o := range w.v.Owned(x.Ref) {
			if r := o.Ref(); r.Kind != object.KindVolume && w.stored(r).Head().PreventDestroy {
				return protected(r)
			}
		}
	}
	return nil
}

func protected(r object.Ref) error {
	return refuse(object.CodeForbidden, r, "is protected by prevent_destroy", "Remove prevent_destroy from its configuration and apply, then delete it.")
}

// destroys reports whether the change deletes the stored object, or makes a controller delete it.
func (x *Change) destroys() bool {
	switch {
	case x.Before == nil || x.Renamed:
		return false
	case x.Deleted:
		return true
	case x.After == nil:
		return false
	}
	if owner := x.After.Head().Owner; !owner.IsZero() && owner != x.Before.Head().Owner {
		return true // an object is deleted with its owner, or at once if that does not exist
	}
	switch before := x.Before.(type) {
	case *object.Pod:
		return !before.Spec.Stop && x.After.(*object.Pod).Spec.Stop
	case *object.PersistentVolume:
		return !before.Destroyed() && x.After.(*object.PersistentVolume).Destroyed()
	case *object.Instance:
		return before.Status.Deleting.IsZero() && !x.After.(*object.Instance).Status.Deleting.IsZero()
	}
	return false
}

// OwnedTemplates refuses to change the template of an owned object: a replica set of a deployment, or a
// pod of a set, would differ from what its owner specifies, and policies for the owner would not apply.
func OwnedTemplates(w *Write) error {
	for _, x := range w.Changes {
		if !x.Written || x.After == nil {
			continue
		}
		owner := x.After.Head().Owner
		if x.Before != nil && !x.Before.Head().Owner.IsZero() {
			owner = x.Before.Head().Owner
		}
		if owner.Kind.Owns() != x.Ref.Kind || x.Before != nil && templateDigest(x.Before) == templateDigest(x.After) {
			continue
		}
		return refuse(object.CodeForbidden, x.Ref, fmt.Sprintf("belongs to %s, which manages its specification", owner), fmt.Sprintf("Change %s instead.", owner))
	}
	return nil
}

// templateDigest returns the digest of the template of a workload, or of a pod in either of its forms.
func templateDigest(o object.Object) string {
	if p, ok := o.(*object.Pod); ok && p.Spec.Pod == nil {
		return p.Spec.Template
	}
	return object.Digest(*object.TemplateOf(o))
}

// Network refuses to delete the network, to give it ranges that leave out those of nodes, or to open it
// by an omission.
func Network(w *Write) error {
	for _, x := range w.Changes {
		if x.Ref.Kind != object.KindNetwork {
			continue
		}
		if x.Deleted {
			return refuse(object.CodeForbidden, x.Ref, "the network of a cluster cannot be deleted", "Change it instead; attributes that a configuration leaves out stay as they are.")
		}
		n, ok := x.After.(*object.Network)
		if !ok || !x.Written {
			continue
		}
		if was, ok := x.Before.(*object.Network); ok && was.Spec.Access == "closed" && n.Spec.Access == "" {
			return refuse(object.CodeInvalid, x.Ref, "has no value for access, which would open the pod network", "Set access to closed or open. Older clients leave it out, so upgrade the client if necessary.")
		}
		if found := n.Spec.KeepsNodes(as[*object.Node](w.after(object.KindNode, ""))); found.HasErrors() {
			return &object.Error{Code: object.CodeInvalid, Ref: x.Ref, Message: found[0].Path + ": " + found[0].Summary, Hint: found[0].Detail, Diagnostics: found}
		}
	}
	return nil
}

// OneScheduling refuses a second scheduling for one namespace.
func OneScheduling(w *Write) error {
	written := map[object.Ref]bool{}
	for o := range w.Written() {
		if o.Ref().Kind == object.KindScheduling {
			written[o.Ref()] = true
		}
	}
	if len(written) == 0 {
		return nil
	}
	for _, x := range object.SchedulingConflicts(as[*object.Scheduling](w.eventually(object.KindScheduling))) {
		own, other := x.Second, x.First
		if !written[own] {
			own, other = other, own
		}
		if written[own] {
			return refuse(object.CodeInvalid, own, fmt.Sprintf("the namespace %s has %s already", x.Namespace, other.Address()), "Remove the namespace from one of them.")
		}
	}
	return nil
}

// JobRuns refuses a request for a run that sets a variable which the job's pod does not declare, or that
// refers to a secret. Plans request no runs by hand: they only keep earlier requests. It also refuses to write a
// one-off job, which would get the identity of the workload that it names.
func JobRuns(w *Write) error {
	for _, x := range w.Changes {
		if x.Ref.Kind == object.KindJob && x.Written && (object.IsOneOff(x.Before) || object.IsOneOff(x.After)) {
			return refuse(object.CodeForbidden, x.Ref, "is a one-off job, which only the masters write", "Start another one: berth run WORKLOAD -- COMMAND")
		}
		job, ok := x.After.(*object.Job)
		if !ok || !x.Written || x.Planned {
			continue
		}
		known := map[string]map[string]string{}
		if before, ok := x.Before.(*object.Job); ok {
			for _, h := range before.Spec.Hand {
				known[h.ID] = h.Env
			}
		}
		for _, h := range job.Spec.Hand {
			if env, ok := known[h.ID]; ok && maps.Equal(env, h.Env) {
				continue
			}
			idle := object.Job{Meta: job.Meta, Spec: object.JobSpec{Pod: job.Spec.Pod}}
			if err := idle.Ask(h); err != nil {
				return err
			}
		}
	}
	return nil
}

// as returns objects of one kind as their type.
func as[T object.Object](list []object.Object) []T {
	out := make([]T, 0, len(list))
	for _, o := range list {
		out = append(out, o.(T))
	}
	return out
}
