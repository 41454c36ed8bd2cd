package api

import (
	"context"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

type partsAnswer = answer[object.InstanceParts]

// getParts returns what an instance of a resource type consists of.
func (s *Server) getParts(ctx context.Context, in *addressInput) (*partsAnswer, error) {
	r, ref := s.reader(ctx), in.ref(in.kind(object.KindInfo{}))
	if err := r.may.Refuse(r.may.Read(ref)); err != nil {
		return nil, err
	}
	x, ok := state.Find[*object.Instance](r.v, ref)
	if !ok || !r.may.Reads(x) {
		return nil, notFound(r.v, r.may, ref)
	}
	rows := Selection{Expand: "false"}
	out := object.InstanceParts{Index: r.v.Index(), Instance: object.Any{Object: Selection{}.present(r, x)}, Objects: []object.Any{}}
	for o := range r.v.Owned(ref) {
		if r.may.Reads(o) {
			out.Objects = append(out.Objects, object.Any{Object: rows.present(r, o)})
		}
	}
	for p := range r.v.PodsFor(ref) {
		if seen, ok := (Selection{}).present(r, p).(*object.Pod); ok && r.may.Reads(p) {
			out.Pods = append(out.Pods, seen)
		}
	}
	out.Planned = plannedParts(r.v, x)
	if t, ok := state.Find[*object.ResourceType](r.v, x.TypeRef()); ok {
		out.Controller, out.Unattended, out.AwaitsIt = t.Spec.Controller, t.Status.Unattended, t.Controlled(object.ReadyVariable)
	}
	return &partsAnswer{Body: out}, nil
}

// plannedParts returns the addresses of the objects of an instance that the current revision of its
// stack has yet to create or change.
func plannedParts(v *state.Snapshot, in *object.Instance) []string {
	rev, ok := v.NewestRevision(in.Stack)
	if !ok || rev.Status.Phase != object.RevisionRunning {
		return nil
	}
	var out []string
	for i := range rev.Spec.Changes {
		c := &rev.Spec.Changes[i]
		if c.Wave > rev.Status.Wave && !c.After.IsZero() && c.After.Head().Instance == in.Ref() {
			out = append(out, c.After.Head().DeclaredAt())
		}
	}
	return out
}
