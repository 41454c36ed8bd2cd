package api

import (
	"context"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// keepAdministrator refuses a write after which no identity could administer the cluster.
func (s *Server) keepAdministrator(ctx context.Context, w *write) error {
	who := identityOf(ctx)
	if err := s.requireAdmin(w.v, w.c, who); err != nil || who.Role == object.RoleAdmin {
		return err
	}
	return s.requireFullGrant(w.v, w.c, w.plan())
}

// requireFullGrant refuses a write that removes the last grant that equals the role admin while no
// administrator has a certificate of their own.
func (s *Server) requireFullGrant(v *state.Snapshot, c *object.Changeset, p *object.Plan) error {
	var changes []object.PlannedChange
	if p != nil {
		changes = p.Changes // a revision carries them out later
	} else {
		changes = plannedChanges(v, c)
	}
	now := s.Now()
	full := func(o object.Object) bool {
		g, ok := o.(*object.Grant)
		return ok && g.Spec.May == object.MayGrant && g.Spec.Host && len(g.Spec.Kinds) == 0 && slices.Contains(g.Spec.Namespaces, "*") && !g.Spec.Ended(now)
	}
	after, ends := map[object.Ref]bool{}, false
	for i := range changes {
		x := &changes[i]
		if x.Ref.Kind != object.KindGrant {
			continue
		}
		was, _ := v.Get(x.Ref)
		after[x.Ref] = full(x.After.Object)
		ends = ends || full(was) && !after[x.Ref]
	}
	if !ends {
		return nil
	}
	for g := range state.All[*object.Grant](v, object.KindGrant) {
		if _, changes := after[g.Ref()]; !changes {
			after[g.Ref()] = full(g)
		}
	}
	for r, stays := range after {
		if !stays {
			continue
		}
		if g, stored := v.Get(r); stored { // another write could remove it at the same time
			c.Expect = append(slices.Clip(c.Expect), object.Expectation{Ref: r, Version: g.Head().Version})
		}
		return nil
	}
	if keeper := s.findAdmin(v, nil); keeper != nil {
		c.Expect = append(slices.Clip(c.Expect), object.Expectation{Ref: keeper.Ref(), Version: keeper.Version})
		return nil
	}
	return &object.Error{Code: object.CodeForbidden, Message: "no identity would be left that may do everything: this is the last such grant, and no administrator has a certificate of their own",
		Hint: "Add one first: berth token create --role admin --name NAME, then berth login with the token."}
}

// findAdmin returns an administrator's own certificate that stays valid for long enough, except
// some serials; nil if there is none.
func (s *Server) findAdmin(v *state.Snapshot, without map[string]bool) *object.Certificate {
	renewed := map[string]bool{} // their holders have replaced them
	for r := range state.All[*object.Certificate](v, object.KindCertificate) {
		renewed[r.Spec.Renews] = true
	}
	for r := range state.All[*object.Certificate](v, object.KindCertificate) {
		if r.Spec.Role == object.RoleAdmin && r.Spec.Login == "" && r.Spec.Revoked.IsZero() && !without[r.Name] && !renewed[r.Name] && r.Spec.Expires.Sub(s.Now()) > lastingAdmin {
			return r
		}
	}
	return nil
}
