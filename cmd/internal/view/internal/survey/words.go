package survey

import (
	"fmt"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// Ago returns how long ago something was, rounded so that the text seldom changes.
func (x *Survey) Ago(at time.Time) string {
	d := x.now.Sub(at)
	switch {
	case d >= time.Hour:
		d = d.Truncate(time.Hour)
	case d >= time.Minute:
		d = d.Truncate(time.Minute)
	default:
		d = d.Truncate(time.Second)
	}
	return phrase.Duration(d)
}

// Clock returns a time of day, with the date if that is not today.
func (x *Survey) Clock(at time.Time) string {
	at, now := at.Local(), x.now.Local()
	if at.YearDay() != now.YearDay() || at.Year() != now.Year() {
		return at.Format("2 Jan 15:04")
	}
	return at.Format("15:04")
}

// Called returns the name of an object for people: with its namespace, unless that is the default
// one.
func Called(r object.Ref) string {
	return r.Address() + InNamespace(r)
}

// InNamespace returns " in NAMESPACE" for an object outside of the default namespace, or "".
func InNamespace(r object.Ref) string {
	if r.Namespace == "" || r.Namespace == object.DefaultNamespace {
		return ""
	}
	return " in " + r.Namespace
}

// DescribeRevision returns "apply by admin, 5m ago, commit 1a2b3c".
func (x *Survey) DescribeRevision(r *object.Revision) string {
	s := fmt.Sprintf("%s by %s, %s ago", view.Cell(object.KindRevision, "CAUSE", r, x.now), r.Spec.Author, x.Ago(r.Spec.Time))
	if c := r.Spec.Source.Commit; c != "" {
		s += ", commit " + phrase.Cut(c, 12)
	}
	return display.OneLine(s)
}

// Lasting returns "for 5m, since 14:00".
func (x *Survey) Lasting(since time.Time) string {
	return "for " + x.Ago(since) + ", since " + x.Clock(since)
}
