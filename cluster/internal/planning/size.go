package planning

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/internal/edit"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// Limits are those that the apply of a plan has to keep.
type Limits struct {
	// Request returns an error if the masters would refuse a request with some more bytes in its body.
	Request func(r *object.ApplyRequest, more int64) error
	// Changeset is the size of the largest encoded changeset, in bytes; 0: there is no limit.
	Changeset int64
}

// Sizes in bytes of what is not known when a plan is made.
const (
	// applyReserve is for what the author adds to the apply, such as guards and a reason.
	applyReserve = 4 << 10
	// rollbackReserve is for the reason and the version with which a rollback deletes a created object.
	rollbackReserve = 64
	// revertReserve is for the status and the metadata that a created object has when a revert records it.
	revertReserve = 1 << 10
	// sealReserve is what the stored form of a sensitive value has besides its text.
	sealReserve = 128
)

// checkSize refuses a sealed plan that is too large to be applied, or to be taken back afterwards. req
// has the values of its secrets, and may be nil.
func (s *Service) checkSize(v *state.Snapshot, p *object.Plan, req *plan.Request) error {
	if p.Empty() || p.Operation != nil && !p.Operation.Applicable() {
		return nil
	}
	texts := plainValues(req)
	c, err := changesetOf(v, p, texts)
	if err != nil {
		return err
	}
	created := int64(0)
	for i := range p.Changes {
		if !p.Back() && p.Changes[i].Op() == object.OpCreate { // a plan that goes back uses the reserves
			created++
		}
	}
	// No flag raises the limit of changesets, so it is reported first.
	if err = s.checkChangeset(v, c, applyReserve+created*revertReserve); err == nil {
		err = s.Limits.Request(s.requestOf(p, &c, texts), applyReserve+created*rollbackReserve)
	}
	if e := new(object.Error); errors.As(err, &e) && e.Code == object.CodeTooLarge {
		e.Hint = strings.TrimSpace(smallerPlan(p) + " " + e.Hint)
	}
	return err
}

// smallerPlan returns the advice on how to get the result of a plan with smaller ones.
func smallerPlan(p *object.Plan) string {
	switch {
	case p.Operation != nil:
		return "Run the operation on fewer objects at a time."
	case p.Restore != nil:
		return "Restore fewer stacks at a time."
	case p.Back():
		return "Roll back one revision at a time, or apply the earlier configuration in parts with --target."
	case len(p.Changes) == 1 && p.Changes[0].Op() != object.OpDelete:
		return "Make " + p.Changes[0].Ref.String() + " smaller."
	case p.Several():
		return "Apply the stacks one at a time, or in parts with --target."
	case !slices.ContainsFunc(p.Changes, func(c object.PlannedChange) bool { return c.Op() != object.OpDelete }):
		return "Remove the blocks from the configuration in several steps, and apply each step."
	}
	return "Apply the configuration in parts with --target, or split it into several stacks."
}

// plainValues returns the sensitive values that a request has.
func plainValues(req *plan.Request) map[object.SecretAt]string {
	texts := map[object.SecretAt]string{}
	if req == nil {
		return texts
	}
	for _, d := range req.Desires() {
		for i := range d.Objects {
			if secret, ok := d.Objects[i].Object.(object.Confidential); ok {
				for key, value := range secret.SensitiveValues() {
					text, _ := value.Reveal()
					texts[object.SecretAt{Ref: secret.Ref(), Key: key}] = cmp.Or(text, value.Encrypted) // an estimate for composed values
				}
			}
		}
		for _, x := range d.Secrets {
			texts[x.At] = x.Text
		}
	}
	return texts
}

// requestOf returns the request that applies a plan. Its workloads have the pinned images that they get in
// the changeset, because a rollback has to send those.
func (s *Service) requestOf(p *object.Plan, c *object.Changeset, texts map[object.SecretAt]string) *object.ApplyRequest {
	r := &object.ApplyRequest{Plan: *p, Secrets: map[string]string{}, AllowUnplaced: true, Attempt: strings.Repeat("x", object.AttemptLength)}
	written := p.Sensitives()
	for _, text := range texts {
		digest := s.Keys.Digest(text)
		if _, ok := slices.BinarySearch(written, digest); ok {
			r.Secrets[digest] = text
		}
	}
	pinned := map[object.Ref]object.Any{}
	for _, rev := range revisionsIn(c) {
		for i := range rev.Spec.Changes {
			if x := &rev.Spec.Changes[i]; len(object.PinsOf(x.After.Object)) > 0 {
				pinned[x.Ref] = x.After
			}
		}
	}
	r.Plan.Changes = slices.Clone(p.Changes)
	for i := range r.Plan.Changes {
		if after, ok := pinned[r.Plan.Changes[i].Ref]; ok {
			r.Plan.Changes[i].After = after
		}
	}
	return r
}

// changesetOf returns the changeset that applies a plan, with zeros in place of new ciphertexts. The values
// that resource types make, and those that only a snapshot has, count as empty.
func changesetOf(v *state.Snapshot, p *object.Plan, texts map[object.SecretAt]string) (object.Changeset, error) {
	if p.Operation != nil {
		c, err := edit.Operation(v, p)
		keepPlacements(v, p, &c)
		return c, err
	}
	former := formerValues(v, p)
	full, err := withCurrent(v, p).FillSensitive(v.Get, func(r object.Ref, key string, want object.Sensitive) (object.Sensitive, error) {
		if was, ok := former[want.Digest]; ok {
			return was, nil
		}
		return object.Sensitive{Digest: want.Digest, Sealed: make([]byte, sealReserve+len(texts[object.SecretAt{Ref: r, Key: key}]))}, nil
	})
	if err != nil {
		return object.Changeset{}, err
	}
	c, _ := object.Commit(full, v.Get, "", p.Time)
	keepAccess(v, &c)
	return c, nil
}

// formerValues returns the stored sensitive values that a rollback or restore may write again, by digest.
func formerValues(v *state.Snapshot, p *object.Plan) map[string]object.Sensitive {
	if !p.Back() {
		return nil
	}
	out := map[string]object.Sensitive{}
	for _, stack := range p.Stacks() {
		for rev := range state.All[*object.Revision](v, object.KindRevision, state.OfStack(stack)) {
			for i := range rev.Spec.Changes {
				for _, side := range []object.Any{rev.Spec.Changes[i].Before, rev.Spec.Changes[i].After} {
					if secret, ok := side.Object.(object.Confidential); ok {
						for _, value := range secret.SensitiveValues() {
							out[value.Digest] = value
						}
					}
				}
			}
		}
	}
	return out
}

// checkChangeset refuses the changeset of a plan if it, or the one that would revert it, is larger than the
// limit with some more bytes.
func (s *Service) checkChangeset(v *state.Snapshot, c object.Changeset, more int64) error {
	if s.Limits.Changeset == 0 {
		return nil
	}
	check := func(c object.Changeset, what string) error {
		b, err := object.Encode(c)
		if size := int64(len(b)) + more; err == nil && size > s.Limits.Changeset {
			return &object.Error{Code: object.CodeTooLarge, Message: fmt.Sprintf("the plan is too large to apply: %s needs a write of %s, and the limit for one write is %s",
				what, object.Bytes(size).Human(), object.Bytes(s.Limits.Changeset).Human())}
		}
		return err
	}
	if err := check(c, "it"); err != nil {
		return err
	}
	// A revert swaps the sides of the changes, so it is only larger if it takes back earlier revisions, too.
	var revert object.Changeset
	inherits := false
	for _, rev := range revisionsIn(&c) {
		back := *rev
		if earlier := unhealthyRevisions(v, rev.Spec.Stack); len(earlier) > 0 {
			back.Spec.Changes, inherits = combinedChanges(v, append(earlier, rev)), true
		}
		revert.Create(&back)
	}
	if !inherits {
		return nil
	}
	revert.Expect = c.Expect // as large as the list of opened changes that the failed revision stores
	return check(revert, "reverting it together with the revisions since the last healthy one")
}

// revisionsIn returns the revisions that the changeset of a plan creates.
func revisionsIn(c *object.Changeset) (out []*object.Revision) {
	for _, x := range c.Changes {
		if rev, ok := x.Object.Object.(*object.Revision); ok {
			out = append(out, rev)
		}
	}
	return out
}

// unhealthyRevisions returns the revisions of a stack after its last healthy one, the oldest first.
func unhealthyRevisions(v *state.Snapshot, name string) (out []*object.Revision) {
	stack, ok := state.Find[*object.Stack](v, object.Ref{Kind: object.KindStack, Name: name})
	if !ok {
		return nil
	}
	for rev := range state.All[*object.Revision](v, object.KindRevision, state.OfStack(name)) {
		if rev.Spec.Number > stack.Status.Healthy {
			out = append(out, rev)
		}
	}
	slices.SortFunc(out, func(a, b *object.Revision) int { return cmp.Compare(a.Spec.Number, b.Spec.Number) })
	return out
}

// combinedChanges returns one change for each object that some revisions change, from what the first found to
// what there is after the last, which is not applied yet.
func combinedChanges(v *state.Snapshot, revisions []*object.Revision) []object.RevisionChange {
	var out []object.RevisionChange
	index := map[object.Ref]int{}
	for n, rev := range revisions {
		for _, c := range rev.Spec.Changes {
			if n < len(revisions)-1 {
				c.After.Object, _ = v.Get(c.Ref)
			}
			if i, ok := index[c.Ref]; ok {
				out[i].After = c.After
			} else {
				index[c.Ref], out = len(out), append(out, c)
			}
		}
	}
	return slices.DeleteFunc(out, func(c object.RevisionChange) bool { return c.Before.IsZero() && c.After.IsZero() })
}
