package planner

import (
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/overlay"
	"github.com/berthdev/berth/planner/internal/query"
)

// ReplacesRollout is the summary of the warning about a revision that a plan supersedes.
const ReplacesRollout = "Replaces a rollout in progress"

// effectsOf returns what a plan does to objects that it does not change.
func effectsOf(v *state.Snapshot, p *object.Plan) object.Effects {
	return object.Effects{Restarts: query.Restarts(v, p), Breaks: brokenReferences(v, p), Supersedes: supersededBy(v, p)}
}

// supersededBy returns the revisions that a plan would supersede, with the changes that are lost
// by that.
func supersededBy(v *state.Snapshot, p *object.Plan) []object.SupersededRevision {
	var out []object.SupersededRevision
	var after overlay.State
	for _, stack := range p.Stacks() {
		rev, ok := v.NewestRevision(stack)
		if !ok || rev.Status.Phase.Final() || rev.RollsInSequence() && (!rev.HasRolled() || len(rev.Unwritten()) == 0) { // it takes no other change, or ends as healthy
			continue
		}
		if after.Changed == nil {
			after = overlay.Of(v, p)
		}
		x := object.SupersededRevision{Stack: stack, Number: rev.Spec.Number, Author: rev.Spec.Author}
		for _, c := range rev.Unwritten() {
			if !fulfils(v, after.Get(c.Ref), c) {
				x.Dropped = append(x.Dropped, c.Ref)
			}
		}
		out = append(out, x)
	}
	return out
}

// fulfils reports whether an object is as a change of a revision would leave it. o is nil if it does
// not exist.
func fulfils(v *state.Snapshot, o object.Object, c *object.RevisionChange) bool {
	if o == nil || c.After.IsZero() {
		return o == nil && c.After.IsZero()
	}
	return o.Head().Stack == c.After.Head().Stack && len(object.Compare(v.WithTemplate(o), c.After.Object).Fields()) == 0
}

// readableEffects moves the effects on objects that the author of a plan may not read into the counts.
func readableEffects(e object.Effects, reads func(object.Ref) bool) object.Effects {
	hidden := &e.Unreadable
	e.Restarts = slices.DeleteFunc(e.Restarts, func(x object.Restart) bool {
		if reads(x.Workload) {
			return false
		}
		hidden.Workloads, hidden.Pods = hidden.Workloads+1, hidden.Pods+x.Pods
		return true
	})
	all := len(e.Breaks)
	e.Breaks = slices.DeleteFunc(e.Breaks, func(x object.BrokenReference) bool { return !reads(x.From) })
	hidden.Breaks = all - len(e.Breaks)
	for i := range e.Supersedes {
		x := &e.Supersedes[i]
		all := len(x.Dropped)
		x.Dropped = slices.DeleteFunc(x.Dropped, func(r object.Ref) bool { return !reads(r) })
		hidden.Dropped += all - len(x.Dropped)
	}
	return e
}

// addEffects adds to a plan its effects, as data and as warnings, which every format and every
// release shows.
func addEffects(p *object.Plan, e object.Effects) {
	p.Effects = e
	warn := func(summary, detail string) {
		p.Warnings = append(p.Warnings, object.Diagnostic{Severity: object.SeverityWarning, Summary: summary, Detail: detail})
	}
	if list := describeRestarts(e); list != "" {
		if e.Unreadable.Workloads > 0 || slices.ContainsFunc(e.Restarts, func(x object.Restart) bool { return x.Exempt == "" }) {
			list += ". The guards count these pods, the apply waits for them, and their failure reverts it"
		}
		warn("Restarts workloads that this plan does not change", list+".")
	}
	if list := describeBreaks(e); list != "" {
		warn("Breaks references of other objects", list+". Change those objects first, or keep what they refer to. To rename an object, declare it under both names until they have changed.")
	}
	for i, x := range e.Supersedes {
		detail := fmt.Sprintf("Revision %d of %s, by %s, has not ended. This plan takes its place, and waits for what it has changed so far.", x.Number, x.Stack, x.Author)
		names := make([]string, len(x.Dropped))
		for i, r := range x.Dropped {
			names[i] = r.Address()
		}
		if n := e.Unreadable.Dropped; n > 0 && i == 0 {
			names = append(names, counted(n, "object")+" that you may not read")
		}
		if len(names) > 0 {
			detail += " It drops the changes that the revision has not made yet to " + firstOf(names, ", ") + "."
		}
		warn(ReplacesRollout, detail+" To let the revision finish, wait for it and plan again: berth rollout status --stack "+x.Stack)
	}
}

// expectDropped makes a plan stale if a revision that it supersedes writes one of the changes that it would drop.
func expectDropped(v *state.Snapshot, p *object.Plan) {
	for _, x := range p.Effects.Supersedes {
		for _, r := range x.Dropped {
			p.Expect = append(p.Expect, expectationOf(v, r))
		}
	}
	if len(p.Effects.Supersedes) > 0 {
		p.Expect = distinct(p.Expect)
	}
}

// explainRestarts adds the readers in other stacks to what the changed fields of config maps and
// secrets say about their own readers.
func explainRestarts(p *object.Plan) {
	readers := map[object.Ref][]string{}
	for _, x := range p.Effects.Restarts {
		readers[x.Cause] = append(readers[x.Cause], fmt.Sprintf("%s of %s", counted(x.Pods, "pod"), withStack(x.Workload.Address(), x.Stack)))
	}
	if len(readers) == 0 && p.Effects.Unreadable.Workloads == 0 {
		return
	}
	for i := range p.Changes {
		c := &p.Changes[i]
		others := firstOf(readers[c.Ref], ", ")
		for j := range c.Fields {
			f := &c.Fields[j]
			rest, none := strings.CutPrefix(f.Why, noReaders)
			switch own, some := strings.CutPrefix(f.Why, restartsPrefix); {
			case none && others != "":
				f.Why = restartsPrefix + others + rest
			case none && p.Effects.Unreadable.Workloads > 0:
				f.Why = "restarts the workloads that read it" + rest
			case some && others != "":
				f.Why = restartsPrefix + others + ", " + own
			}
		}
	}
}

func describeRestarts(e object.Effects) string {
	var list []string
	for _, x := range e.Restarts {
		why := "it reads " + x.Cause.Address()
		switch x.Cause.Kind {
		case object.KindNode:
			why = x.Cause.Address() + " changes"
		case object.KindJob:
			why = x.Cause.Address() + " needs its volume"
		}
		if x.Exempt != "" {
			why += " (its failure does not revert the apply: " + x.Exempt + ")"
		}
		list = append(list, fmt.Sprintf("%s of %s, because %s", counted(x.Pods, "pod"), withStack(x.Workload.String(), x.Stack), why))
	}
	if n := e.Unreadable; n.Workloads > 0 {
		list = slices.Insert(list, 0, fmt.Sprintf("%s of %s that you may not read", counted(n.Pods, "pod"), counted(n.Workloads, "workload")))
	}
	return firstOf(list, "; ")
}

func describeBreaks(e object.Effects) string {
	var list []string
	for _, x := range e.Breaks {
		text := fmt.Sprintf("%s uses %s, which %s", withStack(x.From.String(), x.Stack), x.To.Address(), x.Detail)
		if x.Revision > 0 {
			text += fmt.Sprintf(" (revision %d of %s has not ended, and may fail and be reverted)", x.Revision, x.Stack)
		}
		list = append(list, text)
	}
	if n := e.Unreadable.Breaks; n > 0 {
		list = slices.Insert(list, 0, counted(n, "reference")+" of objects that you may not read")
	}
	return firstOf(list, "; ")
}

func withStack(name, stack string) string {
	if stack == "" {
		return name + " (no stack)"
	}
	return name + " (stack " + stack + ")"
}

// mostListed is how many effects a message names. The plan's JSON has all of them.
const mostListed = 20

// firstOf joins the first items of a list, and counts the others.
func firstOf(list []string, separator string) string {
	if len(list) > mostListed {
		list = append(list[:mostListed:mostListed], fmt.Sprintf("and %d more", len(list)-mostListed))
	}
	return strings.Join(list, separator)
}

func counted(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// warnOfGaps adds the gaps of a plan's forecast as a warning, which every format and every release shows.
func (m *Planner) warnOfGaps(p *object.Plan) {
	var list []string
	gaps := slices.DeleteFunc(unintendedGaps(m.State, p), func(g object.Gap) bool { return g.Switchover })
	for _, gap := range gaps {
		if m.reads(gap.Ref) {
			list = append(list, gap.String())
		}
	}
	if hidden := len(gaps) - len(list); hidden > 0 {
		list = append(list, fmt.Sprintf("services or routes that you may not read would have no ready pod (%d)", hidden))
	}
	if len(list) > 0 {
		p.Warnings = append(p.Warnings, object.Diagnostic{Severity: object.SeverityWarning, Summary: "Requests would fail", Detail: firstOf(list, "; ") + "."})
	}
}

// firstThree names some and counts the rest: "a, b, c and 4 more".
func firstThree(names []string) string {
	if len(names) > 3 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:3], ", "), len(names)-3)
	}
	return strings.Join(names, ", ")
}
