package inspect

import (
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/view"
)

// whyRevision prints what a revision waits for, with the refusals of its objects.
func whyRevision(s *cli.Session, cl *client.Client, ref object.Ref, asJSON bool) error {
	rev, err := client.Get[*object.Revision](s.Ctx, cl, ref)
	if err != nil {
		return err
	}
	var about []object.Ref
	if !rev.Status.Phase.Final() {
		about = append(about, ref)
		for i := range rev.Spec.Changes {
			about = append(about, rev.Spec.Changes[i].Ref)
		}
	}
	if _, err := showRefusals(s, cl, surroundingsOf(s.Ctx, cl, ""), asJSON, about...); err != nil {
		return err
	}
	if asJSON {
		return s.JSON(&rev.Status)
	}
	return view.RevisionWhy(s.Stdout, rev, s.Style(s.Stdout))
}

// showRefusals prints the current refusals for some objects and for what they own, and reports whether
// there are any. With asJSON it prints to standard error.
func showRefusals(s *cli.Session, cl *client.Client, around surroundings, asJSON bool, about ...object.Ref) (bool, error) {
	events, err := around.events()
	if err != nil && !object.IsCode(err, object.CodeForbidden) {
		return false, err
	}
	concerns := make(map[object.Ref]bool, len(about))
	for _, r := range about {
		concerns[r] = true
	}
	now := time.Now()
	events = slices.DeleteFunc(slices.Clone(events), func(e *object.Event) bool {
		return !e.StillRefused(now) || !belongsTo(s, cl, e.Spec.About, concerns)
	})
	out := s.Stdout
	if asJSON {
		out = s.Stderr
	}
	return len(events) > 0, view.Refusals(out, events, now, s.Style(out))
}

// belongsTo reports whether an object or one of its owners is true in known, to which it adds the
// answers. An object that cannot be read has no owner.
func belongsTo(s *cli.Session, cl *client.Client, r object.Ref, known map[object.Ref]bool) bool {
	if yes, ok := known[r]; ok || r.IsZero() {
		return yes
	}
	known[r] = false
	if o, err := cl.Get(s.Ctx, r); err == nil {
		known[r] = belongsTo(s, cl, o.Head().Owner, known) || belongsTo(s, cl, o.Head().Instance, known)
	}
	return known[r]
}
