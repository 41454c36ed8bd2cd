package problem

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/internal/survey"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// siteErrors adds the problem of an ingress that keeps answering with 5xx, or slowly.
func (x *finder) siteErrors(in *object.Ingress) {
	errors := in.Status.Errors
	if errors.Since.IsZero() {
		return
	}
	name, backends := survey.Called(in.Ref()), x.Backends(in)
	parts := append([]object.Ref{in.Ref()}, backends...)
	for _, d := range in.Destinations() {
		parts = append(parts, d.Service)
	}
	slices.SortFunc(parts, object.Ref.Compare)
	parts = slices.Compact(parts)
	last := x.lastRevision(parts, errors.Since)
	t := Problem{
		Health: Failing, Rank: rankOutage, Delay: siteDelay, Title: name + " " + SiteSymptom(errors),
		Harm:    siteHarm(in),
		Why:     x.failingPaths(errors),
		Look:    x.command("logs %s --tail 50", in.Ref()),
		subject: name, sort: "sites answer with errors", cause: x.outageBefore(in.Namespace, errors.Since, last),
	}
	x.since(&t, errors.Since)
	if x.hasJustEndedMaintenance(in) {
		t.Health, t.Rank, t.sort, t.cause = Pending, rankWaits, "sites have just shown their maintenance pages", ""
		t.Title = name + " has just shown its maintenance page"
		t.Why = "Its responses count as errors until the site has worked for a minute."
		x.add(in.Ref().String()+aspect+"errors", t)
		return
	}
	if hasMaintenancePage(in) {
		t.Title = name + " shows its maintenance page"
	}
	if restored := x.recentRestore(in.Namespace, errors.Since); restored != nil {
		t.Health, t.Rank, t.sort = Pending, rankWaits, "sites have had errors during a restore"
		t.Why += "\nThese errors began with the restore of " + restored.Ref().Address() + "."
		x.add(in.Ref().String()+aspect+"errors", t)
		return
	}
	if !errors.IsCritical() {
		t.Rank, t.sort = rankFailing, "sites are slow or have some errors"
	}
	switch {
	case hasMaintenancePage(in):
		t.Why = "The response block of a path has a 5xx status."
		t.Rank, t.cause = rankFailing, ""
	case t.cause == "" && last != nil && errors.Since.Sub(last.Spec.Time) <= blameTime:
		x.blame(&t, last, parts)
	}
	for _, of := range backends[:min(len(backends), several)] {
		since := errors.Since.Add(-time.Minute).UTC().Format(time.RFC3339)
		t.Ways = append(t.Ways, Way{"Read the logs of " + of.Name, x.command("logs %s --replaced --since-time %s", of, since)})
	}
	if len(errors.Paths()) > 0 && !hasMaintenancePage(in) {
		t.Ways = append(t.Ways, Way{"If this is intended", x.command("status --resolve %s", in.Ref())})
	}
	x.add(in.Ref().String()+aspect+"errors", t)
}

// SiteSymptom says in a few words what is wrong with the responses of an ingress.
func SiteSymptom(errors object.IngressErrors) string {
	if isOnlySlow(errors) {
		return "answers slowly"
	}
	return "answers with errors"
}

func isOnlySlow(errors object.IngressErrors) bool {
	return !errors.IsCritical() && len(errors.Paths()) > 0 && firstStatus(errors) == 0
}

// firstStatus returns the status of the most serious path that fails, or 0.
func firstStatus(errors object.IngressErrors) (status int) {
	for _, p := range errors.Paths() {
		status = cmp.Or(status, p.Status)
	}
	return status
}

// siteHarm names no path, because notifications send it and visitors choose the paths.
func siteHarm(in *object.Ingress) string {
	errors := in.Status.Errors
	share := fmt.Sprintf("%d of %d requests for %s", errors.Failed, errors.Requests, cmp.Or(in.Spec.Host, "its hosts"))
	switch status := firstStatus(errors); {
	case isOnlySlow(errors):
		return share + " took over five seconds or were abandoned."
	case status != 0:
		return fmt.Sprintf("%s have failed, for example with status %d.", share, status)
	}
	return share + " got a 5xx status or no timely answer."
}

func (x *finder) failingPaths(errors object.IngressErrors) string {
	if !errors.IsCritical() && len(errors.Paths()) == 0 {
		return "No path that has worked keeps failing. The page of the ingress in berth ui lists the failing paths."
	}
	var lines []string
	for _, p := range errors.Paths() {
		what := "has been slow"
		if p.Status != 0 {
			what = fmt.Sprintf("has failed with status %d", p.Status)
		}
		lines = append(lines, fmt.Sprintf("%s %s since %s.", p.Path, what, x.Clock(p.Since)))
	}
	return strings.Join(lines, "\n")
}

func hasMaintenancePage(in *object.Ingress) bool {
	return slices.ContainsFunc(in.Spec.Paths, func(p object.IngressPath) bool {
		return p.Response != nil && p.Response.Status >= http.StatusInternalServerError
	})
}

// hasJustEndedMaintenance reports whether the errors of an ingress come from a maintenance page that its last revision has
// removed. They outlast the page by a good minute, during which the site would otherwise look like a new outage.
func (x *finder) hasJustEndedMaintenance(in *object.Ingress) bool {
	const recoveryTime = 2 * time.Minute
	r := x.lastRevision([]object.Ref{in.Ref()}, time.Time{})
	if r == nil || hasMaintenancePage(in) {
		return false
	}
	removed := cmp.Or(r.Status.Ended, r.Status.Since, r.Spec.Time)
	if x.Now.Sub(removed) >= recoveryTime || in.Status.Errors.Since.After(removed) {
		return false
	}
	change := x.change(r, in.Ref())
	if change == nil {
		return false
	}
	before, existed := change.Before.Object.(*object.Ingress)
	return existed && hasMaintenancePage(before)
}

// lastRevision returns the newest revision before a time that has changed more of one of the objects than its name, or nil.
// A zero time stands for now.
func (x *finder) lastRevision(objects []object.Ref, before time.Time) (last *object.Revision) {
	for _, ref := range objects {
		o := x.ByRef[ref]
		if o == nil {
			continue
		}
		changesIt := func(c object.RevisionChange) bool { return c.Ref == ref && !c.Owns }
		for _, r := range x.History(o.Head().Stack) {
			wasUndone := r.Spec.Cause == object.CauseRevert || r.Status.Phase == object.RevisionReverted
			isNewer := last == nil || r.Spec.Time.After(last.Spec.Time)
			if isNewer && !wasUndone && precedes(r.Spec.Time, before) && slices.ContainsFunc(r.Spec.Changes, changesIt) {
				last = r
			}
		}
	}
	return last
}

// blame adds what a revision has changed in the objects, and how to take it back if they have not changed since.
func (x *finder) blame(t *Problem, r *object.Revision, objects []object.Ref) {
	isLatest := r == x.lastRevision(objects, time.Time{})
	t.Changed = x.lastChange(r, isLatest)
	hasStartedSite := false // a rollback would then stop it
	for _, ref := range objects {
		change := x.change(r, ref)
		t.Fields = append(t.Fields, changedFields(change)...)
		hasStartedSite = hasStartedSite || hadNoReplicas(change)
	}
	switch {
	case r.Spec.Cause != "apply" || !isLatest || hasStartedSite:
	case r.Status.Phase.Final():
		t.Ways = x.rollbackBefore(r)
	default:
		t.Ways = []Way{{"Revert the rollout", x.command("rollout abort --stack %s", r.Spec.Stack)}}
	}
}

func hadNoReplicas(c *object.RevisionChange) bool {
	if c == nil {
		return false
	}
	before, ok := c.Before.Object.(*object.Deployment)
	return ok && before.Spec.Autoscale == nil && before.Replicas() == 0
}

// rollbackBefore returns the command that takes a stack back to its last healthy revision before r, if there is one.
func (x *finder) rollbackBefore(r *object.Revision) []Way {
	history := x.History(r.Spec.Stack)
	later := slices.Index(history, r)
	target := object.HealthyBefore(history[later:])
	if target == 0 {
		return nil
	}
	does := "Roll back"
	if later > 0 {
		does += ", which also undoes " + phrase.Plural(later, "later revision")
	}
	return []Way{{does, x.command("rollback %d --stack %s", target, r.Spec.Stack)}}
}
