package problem

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/internal/survey"
)

// siteErrors adds the problem of an ingress that keeps answering with 5xx.
func (x *finder) siteErrors(in *object.Ingress) {
	errors := in.Status.Errors
	if errors.Since.IsZero() {
		return
	}
	name, backends := survey.Called(in.Ref()), x.Backends(in)
	t := Problem{
		Health: Failing, Rank: rankOutage, Delay: siteDelay, Title: name + " answers with errors",
		Harm:    fmt.Sprintf("%d of the first %d requests got a 5xx status.", errors.Failed, errors.Requests),
		Look:    x.command("logs %s --tail 50", in.Ref()),
		subject: name, sort: "sites answer with errors", cause: x.outageIn(in.Namespace, errors.Since),
	}
	x.since(&t, errors.Since)
	switch {
	case hasMaintenancePage(in):
		t.Title = name + " shows its maintenance page"
		t.Why = "The response block of a path has a 5xx status."
		t.Rank, t.cause = rankFailing, ""
	case t.cause == "":
		x.addLastRelease(&t, append([]object.Ref{in.Ref()}, backends...), errors.Since)
	}
	for _, of := range backends[:min(len(backends), several)] {
		since := errors.Since.Add(-time.Minute).UTC().Format(time.RFC3339)
		t.Ways = append(t.Ways, Way{"Read the logs of " + of.Name, x.command("logs %s --replaced --since-time %s", of, since)})
	}
	x.add(in.Ref().String()+aspect+"errors", t)
}

func hasMaintenancePage(in *object.Ingress) bool {
	return slices.ContainsFunc(in.Spec.Paths, func(p object.IngressPath) bool {
		return p.Response != nil && p.Response.Status >= http.StatusInternalServerError
	})
}

// addLastRelease adds the newest revision of the objects' stacks, and its rollback if the problem has followed it.
func (x *finder) addLastRelease(t *Problem, objects []object.Ref, began time.Time) {
	var last *object.Revision
	for _, ref := range objects {
		if o := x.ByRef[ref]; o != nil {
			if r := x.Newest[o.Head().Stack]; r != nil && (last == nil || r.Spec.Time.After(last.Spec.Time)) {
				last = r
			}
		}
	}
	if last == nil || began.Sub(last.Spec.Time) > blameTime {
		return
	}
	t.Changed = fmt.Sprintf("Last change: revision %d of %s, %s", last.Spec.Number, last.Spec.Stack, x.DescribeRevision(last))
	for _, ref := range objects {
		t.Fields = append(t.Fields, changedFields(x.change(last, ref))...)
	}
	const rounding = 10 * time.Second // of the time at which errors began
	if last.Spec.Cause == "apply" && last.Status.Phase.Final() && began.Add(rounding).After(last.Spec.Time) {
		t.Ways = x.rollback(last.Spec.Stack)
	}
}
