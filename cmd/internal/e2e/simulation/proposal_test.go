package simulation

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cmd/internal/stacks/desired"
)

// proposal is a sealed plan with all that its apply needs.
type proposal struct {
	title   string
	request func() (*plan.Request, error)
	plan    *object.Plan
	apply   object.ApplyRequest
	imports []plan.Import

	revisions   []object.Ref // that it has become
	undisturbed bool         // its apply began at rest, and nothing else happened until its end
}

func (w *world) propose(title string, request func() (*plan.Request, error)) (*proposal, error) {
	if w.failure != nil {
		return nil, errors.New("the run has failed")
	}
	r, err := request()
	if err != nil {
		return nil, err
	}
	r.Options.Concessions, r.Options.Parallelism = w.concessions, w.parallelism
	p, err := w.masters.plan(r)
	if err != nil {
		return nil, err
	}
	x := &proposal{title: title, request: request, plan: p, apply: object.ApplyRequest{Plan: *p}}
	var values []plan.SecretValue
	for _, d := range r.Configured() {
		values, x.imports = append(values, d.Secrets...), append(x.imports, d.Imports...)
	}
	x.apply.Secrets = desired.Secrets(p, values)
	return x, nil
}

// plan requests a plan, and returns nil if it is refused or empty.
func (w *world) plan(title string, request func() (*plan.Request, error)) *proposal {
	p, err := w.propose(title, request)
	if err != nil {
		if strings.Contains(err.Error(), "the plan changes it") {
			w.require("the masters accept their own plans", err)
		}
		w.counts["plan refused"]++
		w.logf("%s: no plan: %s", title, reasonOf(err))
		return nil
	}
	w.counts["plan made"]++
	var changes []string
	for i := range p.plan.Changes {
		c := &p.plan.Changes[i]
		changes = append(changes, fmt.Sprintf("%s %s (wave %d)", strings.Join(c.Actions, "+"), c.Address, c.Wave))
	}
	f := &p.plan.Forecast
	w.logf("%s: plan [%s]; %d pods start, %d stop; %s %s", title, strings.Join(changes, ", "), f.Start, f.Stop, f.Outcome, f.Reason)
	if len(f.Order) > 0 {
		var order []string
		for _, x := range f.Order {
			order = append(order, fmt.Sprintf("%s>%s at %s", x.Pod.Name, x.Node, x.At))
		}
		w.logf("its start order is %s; it preempts %v", strings.Join(order, ", "), f.Preempted)
	}
	lost := slices.ContainsFunc(w.nodes, (*machine).isSilent)
	for n := range state.All[*object.Node](w.state(), object.KindNode) {
		lost = lost || n.Status.Condition == object.NodeLost // it has returned, and has not reported yet
	}
	w.require("every forecast is complete", forecastIsComplete(f, lost))
	if p.plan.Empty() || w.failure != nil {
		return nil
	}
	return p
}

func reasonOf(err error) string {
	text := err.Error()
	if e := new(object.Error); errors.As(err, &e) {
		for _, d := range e.Diagnostics {
			if d.Severity == object.SeverityError {
				return fmt.Sprintf("%s: %s: %s", d.Summary, d.Address, d.Detail)
			}
		}
	}
	return text
}

func fixed(r plan.Request) func() (*plan.Request, error) {
	return func() (*plan.Request, error) { return &r, nil }
}

// showFiles adds the files of a stack that have changed to the report.
func (w *world) showFiles(stack string, texts files) {
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		if path := stack + "/" + name; w.shown[path] != texts[name] && w.failure == nil {
			w.shown[path] = texts[name]
			w.steps = append(w.steps, filePrefix+path+"\n"+texts[name])
		}
	}
}

// planFiles plans a configuration.
func (w *world) planFiles(title, stack string, texts files, onFailure string, targets ...string) *proposal {
	w.showFiles(stack, texts)
	return w.plan(title, func() (*plan.Request, error) {
		cfg, err := w.masters.load(stack, texts)
		if err != nil {
			return nil, err
		}
		d := desired.Of(cfg)
		d.OnFailure, d.Targets = onFailure, targets
		return &plan.Request{Desired: &d}, nil
	})
}

// commit applies a plan, and reports whether it was accepted. If the cluster is at rest and the
// actor waits, the apply is undisturbed and is compared with the plan.
func (a actor) commit(p *proposal) bool {
	if p == nil {
		return false
	}
	before, undisturbed := a.state(), a.atRest && a.waits && !isMoving(a.state()) // the apply may let a waiting move go on
	fresh := p.plan.Index == before.Index()
	if undisturbed {
		a.watch = newWatch(before, p.plan)
		a.watch.elections = a.electionCounts()
		defer func() { a.watch = nil }()
	}
	p.apply.AllowUnplaced = a.percent(40) || a.allowsUnplaced
	p.apply.AllowFailure = p.apply.AllowUnplaced || len(p.plan.Forecast.Unplaced) == 0
	revisions, err := a.applyAcceptingOutages(p)
	if err != nil {
		a.counts["apply refused as "+string(object.CodeOf(err))]++
		a.logf("%s: refused: %s", p.title, reasonOf(err))
		return false
	}
	a.logf("%s: committed %v", p.title, revisions)
	p.revisions, p.undisturbed = revisions, false
	a.noteCommit(p, fresh)
	a.beginRelease(before, p.plan)
	a.giveUpMarkers(before, p)
	a.require("no wave is dropped silently", noWaveIsDroppedSilently(before, p.plan))
	if p.plan.Cause == "apply" || p.plan.Cause == "destroy" {
		a.require("no output in use is removed", usedOutputsExist(before, a.state()))
	}
	if undisturbed {
		a.watch.revisions = revisions
		a.comeToRest()
		p.undisturbed = !slices.ContainsFunc(revisions, func(r object.Ref) bool { return a.history.unfinished[r] })
		a.require("every revision ends", everyRevisionEnds(a.state()))
		a.checkApply(fresh)
		a.checkDrain(p)
		a.checkAtRest()
	}
	return true
}

func (w *world) noteCommit(p *proposal, fresh bool) {
	for i := range p.plan.Changes {
		w.counts["kind "+string(p.plan.Changes[i].Ref.Kind.Base())]++
	}
	maps.DeleteFunc(w.history.applied, func(_ string, x *proposal) bool { return x.plan.Several() || len(x.plan.Unchanged) > 0 }) // it covers this stack, too
	for _, stack := range p.plan.Stacks() {
		delete(w.history.applied, stack)
	}
	switch {
	case p.plan.Operation != nil:
		w.noteManualChange()
	case fresh && p.plan.Cause != "rm":
		w.history.applied[p.plan.Stacks()[0]] = p
	}
}

// noteManualChange records that objects may differ from their configurations for a good reason.
func (w *world) noteManualChange() { clear(w.history.applied) }

func (w *world) checkApply(fresh bool) {
	w.watch.disturbed = w.watch.disturbed || w.hasUnknownPrimary()
	if x := w.watch; x.waited && x.brokenPods == 0 && !x.disturbed {
		w.counts["undisturbed wait for room"]++
	}
	if x := w.watch; x.brokenPods == 0 && !x.disturbed && x.plan.Forecast.Outcome == "healthy" && firstUnhealthy(w.state(), x.revisions) == nil {
		w.checkSwitchovers(x, fresh)
	}
	switch x := w.watch; {
	case x.brokenPods > 0, x.disturbed: // the invariants of the configuration and the clients have checked it
	case fresh:
		w.counts["undisturbed apply"]++
		w.require("the forecast of a move is true", movesAreAsPlanned(x.plan, w.state()))
		w.require("an undisturbed apply does what was planned", applyDoesWhatWasPlanned(x, w.state()))
		if firstUnhealthy(w.state(), x.revisions) == nil {
			w.require("a move to another stack restarts nothing", movesKeepPods(x))
		}
	case firstUnhealthy(w.state(), x.revisions) == nil:
		w.counts["undisturbed saved plan"]++
		w.require("a saved plan does only what it showed", planDoesOnlyWhatItShowed(x, w.state()))
	case x.plan.Forecast.Outcome == "healthy":
		rev := firstUnhealthy(w.state(), x.revisions)
		w.require("a saved plan is refused or succeeds", fmt.Errorf("%s is: %s", rev.Ref(), describe(rev)))
	}
}
