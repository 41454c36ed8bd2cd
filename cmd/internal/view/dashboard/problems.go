package dashboard

import (
	"cmp"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/problem"
)

// mastersTime is how long masters may not answer or have no leader before the page shows a problem.
const mastersTime = 10 * time.Second

// silent reports whether no master has answered for mastersTime.
func (x *cardSet) silent() bool { return x.Now.Sub(x.Heard) > mastersTime }

// Cluster returns what problems are derived from. Its Whole adds to Lacks.
func (s *Dashboard) Cluster() *problem.Cluster {
	whole := func(revision object.Ref) *object.Revision {
		if s.Whole[revision] == nil {
			s.Lacks = append(s.Lacks, revision)
		}
		return s.Whole[revision]
	}
	return &problem.Cluster{Now: s.Now, Command: s.Command, Status: s.Status, Objects: s.Objects, Usage: s.Usage.Nodes, Whole: whole}
}

// problems adds a card for each problem.
func (x *cardSet) problems() {
	c := x.Cluster()
	switch {
	case x.silent():
		x.silence()
	case x.Now.Sub(x.Led) > mastersTime:
		c.LeaderlessSince = x.Led
	}
	for _, t := range problem.FindIn(c, x.Survey) {
		x.cards["problem/"+t.Key] = t
	}
}

// groupProblems merges the cards of related problems. Cards outside of the selection must already be removed.
func (x *cardSet) groupProblems() {
	var list []problem.Problem
	for name, c := range x.cards {
		if t, ok := c.(problem.Problem); ok {
			list = append(list, t)
			delete(x.cards, name)
		}
	}
	for _, t := range problem.Group(problem.Fold(list)) {
		x.cards["problem/"+t.Key] = t
	}
}

// silence adds the problem that no master answers, unless that of the connection has the cause.
func (x *cardSet) silence() {
	if x.Fault != nil {
		return
	}
	t := problem.Problem{Health: healthFailing, Title: "No master answers", Why: "This page shows the cluster as it was then.", Look: cmp.Or(x.Command, "berth") + " master list"}
	if x.Waiting {
		t.Why = "This page shows the cluster as soon as one does."
	}
	t.Why += problem.WithoutQuorum(len(x.Status.Masters))
	x.pageProblem("masters", t, x.Heard)
}

// connection adds the problem that the page can no longer read from the masters.
func (x *cardSet) connection() {
	if x.Fault == nil {
		return
	}
	t := problem.Problem{Health: healthFailing, Title: "The masters no longer answer this page", Why: x.Fault.Error()}
	switch object.CodeOf(x.Fault) {
	case object.CodeUnauthorized:
		t.Title = "The login of this page has expired"
	case object.CodeForbidden:
		t.Title = "Your login has no permission to read the cluster"
	}
	if hint := hintOf(x.Fault); hint != "" {
		t.Why += "\n" + hint
	}
	t.Why += "\nThe page shows the cluster as it was then, and continues after a new login: berth login."
	if x.Waiting {
		t.Why = strings.Replace(t.Why, "shows the cluster as it was then, and continues", "continues", 1)
	}
	x.pageProblem("connection", t, x.FaultSince)
}

// pageProblem adds a problem of the page itself.
func (x *cardSet) pageProblem(key string, t problem.Problem, since time.Time) {
	t.Key, t.Why = key, display.Escape(t.Why)
	t.At, t.Since = since.UnixMilli(), x.Lasting(since)
	x.cards["problem/"+key] = t
}
