package api

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/internal/compat"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Relation has the query parameter that limits a list to what belongs to one object.
type Relation struct {
	Of string `query:"of" doc:"Objects that belong to this one, given as KIND/NAME or KIND/NAMESPACE/NAME: what it owns directly or indirectly, the pods of a node, the templates of those pods, and the events about any of them."`
}

type relatedInput struct {
	Of    string   `query:"of" required:"true" doc:"The object, as KIND/NAME or KIND/NAMESPACE/NAME."`
	Kinds []string `query:"kinds" enum:"replica_set,pod,template,event" uniqueItems:"true" doc:"The kinds to list after the object, separated by commas."`
	Stale bool     `query:"stale" doc:"Answer with what this master knows, which may be behind."`
}

// getRelated returns an object and then the rows that belong to it, from one snapshot. It needs the same rights as
// a read of the object and a list of each kind.
func (s *Server) getRelated(ctx context.Context, in *relatedInput) (*pageAnswer, error) {
	of, err := object.ParseRef(in.Of)
	if err != nil {
		return nil, object.Errorf(object.CodeInvalid, object.Ref{}, "the parameter of: %w", err)
	}
	if info, _ := object.Info(of.Kind); info.Namespaced && of.Namespace == "" {
		return nil, object.Errorf(object.CodeInvalid, of, "the parameter of needs a namespace: write %s/NAMESPACE/NAME", of.Kind)
	}
	r := s.reader(ctx)
	if of.Kind == object.KindToken && r.Who.Role != object.RoleAdmin {
		return nil, &object.Error{Code: object.CodeForbidden, Message: "role " + string(r.Who.Role) + " may not read tokens through this route"}
	}
	if err := compat.CheckKind(of.Kind, r.Who.Format); err != nil {
		return nil, err
	}
	top, err := readObject(r, of)
	if err != nil {
		return nil, err
	}
	var below []object.Object
	for _, k := range in.Kinds {
		namespace := of.Namespace
		if object.Kind(k) == object.KindEvent {
			namespace = "" // the right to read an object includes its events
		}
		if err := r.May.Refuse(r.May.List(object.Kind(k), namespace)); err != nil {
			return nil, err
		}
		below = append(below, related(r, object.Kind(k), of)...)
	}
	return newPage(func(out *items) error {
		fmt.Fprintf(out, `{"index":%d,"items":[`, r.State.Index())
		err := out.add(r.Present(top))
		for _, o := range below {
			if err == nil && r.May.Reads(o) {
				err = out.add(r.PresentRow(o))
			}
		}
		if err == nil {
			_, err = out.WriteString("]}\n")
		}
		return err
	}), nil
}

// candidates returns the objects of a kind that a list has to consider, ordered by namespace and name. It uses
// the narrowest index that the request allows; the caller applies the selection and the reader's rights.
func candidates(r caller.Reader, k object.Kind, namespace string, sel Selection, rel Relation) (iter.Seq[object.Object], error) {
	node := sel.Node
	if r.Who.Role == object.RoleNode {
		node = r.Who.Name
	}
	var found []object.Object
	switch {
	case rel.Of != "":
		of, err := object.ParseRef(rel.Of)
		if err != nil {
			return nil, object.Errorf(object.CodeInvalid, object.Ref{}, "the parameter of: %w", err)
		}
		if r.Who.Role == object.RoleNode {
			return nil, &object.Error{Code: object.CodeForbidden, Message: "a node may not list the objects that belong to another object"}
		}
		found = related(r, k, of)
	case k == object.KindPod && node != "":
		for p := range r.State.PodsOn(node) {
			found = append(found, p)
		}
	case sel.Stack != "":
		return r.State.List(k, state.InNamespace(namespace), state.OfStack(sel.Stack)), nil
	default:
		return r.State.List(k, state.InNamespace(namespace)), nil
	}
	return slices.Values(slices.DeleteFunc(found, func(o object.Object) bool { return namespace != "" && o.Head().Namespace != namespace })), nil
}

// related returns the objects of a kind that belong to an object, ordered by namespace and name.
func related(r caller.Reader, k object.Kind, of object.Ref) (found []object.Object) {
	about := map[object.Ref]bool{of: true}
	for _, o := range readableBelow(r, of) {
		about[o.Ref()] = true
		if of.Kind != object.KindNode {
			about[o.Head().Owner] = true
		}
		if p, ok := o.(*object.Pod); ok && k == object.KindTemplate {
			if t, ok := r.State.Get(object.Ref{Kind: k, Namespace: p.Namespace, Name: p.Spec.Template}); ok {
				found = append(found, t)
			}
		} else if kind := o.Head().Kind; kind == k || kind.Base() == k {
			found = append(found, o)
		}
	}
	if k == object.KindEvent {
		for x := range about {
			found = appendObjects(found, r.State.EventsAbout(x))
		}
	}
	slices.SortFunc(found, func(a, b object.Object) int {
		return cmp.Or(cmp.Compare(a.Head().Namespace, b.Head().Namespace), a.Ref().Compare(b.Ref()))
	})
	return slices.Compact(found)
}

// readableBelow returns what an object owns directly or indirectly, and the pods of a node. It leaves out what
// the reader may not read, so that a list does not reveal where that belongs.
func readableBelow(r caller.Reader, top object.Ref) []object.Object {
	var below []object.Object
	if top.Kind == object.KindNode {
		below = appendObjects(below, r.State.PodsOn(top.Name))
	}
	below = slices.AppendSeq(below, r.State.Owned(top))
	seen := map[object.Ref]bool{top: true}
	for i := 0; i < len(below); i++ {
		if owner := below[i].Ref(); owner.Kind != object.KindPod && !seen[owner] {
			seen[owner] = true
			below = slices.AppendSeq(below, r.State.Owned(owner))
		}
	}
	return slices.DeleteFunc(below, func(o object.Object) bool { return !r.May.Reads(o) })
}

func appendObjects[T object.Object](list []object.Object, more iter.Seq[T]) []object.Object {
	for o := range more {
		list = append(list, o)
	}
	return list
}
