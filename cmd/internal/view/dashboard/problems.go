package dashboard

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/monitor"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// problem is a problem for the person on call, with commands that solve it.
type problem struct {
	Health  string   `json:"health"`
	Rank    int      `json:"rank"` // the lowest is the most urgent
	At      int64    `json:"at"`   // milliseconds; of equal ranks the newest comes first
	Title   string   `json:"title"`
	Since   string   `json:"since,omitempty"`
	Harm    string   `json:"harm,omitempty"` // consequences for others
	Why     string   `json:"why,omitempty"`
	Changed string   `json:"changed,omitempty"` // the last change, with its author
	Fields  []string `json:"fields,omitempty"`
	Log     []string `json:"log,omitempty"`
	Ways    []way    `json:"ways,omitempty"` // commands that solve it, the best first
	Look    string   `json:"look,omitempty"` // the command that shows more
	Folded  bool     `json:"folded,omitempty"`

	reverted bool // it is a failed change that needs no action

	// Many problems of one sort are merged into one, see groupProblems.
	sort    string           // "deployments lack ready pods: crash_loop"
	subject string           // "deployment.web"
	last    *object.Revision // the revision that may have caused it and can be rolled back
}

// way is a command with its effect.
type way struct {
	Does    string `json:"does"`
	Command string `json:"command"`
}

// The ranks of problems.
const (
	rankOutage  = iota // something is completely unavailable, or nothing can be changed
	rankFailing        // something works only partly
	rankWaits          // a person has to decide
	rankKnown          // it was done on purpose, or has ended
)

// command returns a berth command for this cluster.
func (x *cardSet) command(format string, args ...any) string {
	return cmp.Or(x.Command, "berth") + " " + fmt.Sprintf(format, args...)
}

// since sets the time when a problem began.
func (x *cardSet) since(t *problem, at time.Time) {
	if !at.IsZero() {
		t.At, t.Since = at.UnixMilli(), "for "+x.ago(at)+", since "+x.clock(at)
	}
}

// ago returns how long ago something was, rounded so that the text seldom changes.
func (x *cardSet) ago(at time.Time) string {
	d := x.Now.Sub(at)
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

// clock returns a time of day, with the date if that is not today.
func (x *cardSet) clock(at time.Time) string {
	at, now := at.Local(), x.Now.Local()
	if at.YearDay() != now.YearDay() || at.Year() != now.Year() {
		return at.Format("2 Jan 15:04")
	}
	return at.Format("15:04")
}

// problem adds the card of a problem, with control characters escaped and its log cut.
func (x *cardSet) problem(name string, t problem) {
	t.Title, t.Why, t.Changed = display.OneLine(t.Title), display.Escape(t.Why), display.OneLine(t.Changed)
	t.Folded = t.Rank == rankKnown && !t.reverted
	const lines, width = 8, 300 // the end of a log has the cause
	t.Log = slices.Clone(t.Log[max(0, len(t.Log)-lines):])
	for i, l := range t.Log {
		if r := []rune(l); len(r) > width {
			l = string(r[:width]) + "…"
		}
		t.Log[i] = display.Escape(l)
	}
	x.cards["problem/"+name] = t
}

// aspect separates the name of an object from the sort of its problem, in the names of cards of which an
// object can have several.
const aspect = " #"

// problems adds the problems that depend on several objects.
func (x *cardSet) problems() {
	var backups []*object.Backup
	expiries := monitor.Expiries{}
	for _, o := range x.Objects {
		switch o := o.(type) {
		case *object.Backup:
			backups = append(backups, o)
		case *object.Certificate:
			expiries.Add(o)
		}
	}
	for _, o := range x.Objects {
		switch o := o.(type) {
		case *object.Node:
			x.nodeProblem(o)
			x.nodeDisk(o)
			x.certificate(o.Ref().String(), monitor.Machine{Role: object.RoleNode, Name: o.Name}, expiries)
		case *object.PersistentVolume:
			x.volume(o)
			x.failedMove(o)
			x.volumeBackup(o, backups)
		case *object.Backup:
			x.backup(o)
		case *object.Job:
			x.missedRun(o)
		case *object.Ingress:
			x.ingress(o)
		case *object.ReplicaSet:
			if o.Owner.IsZero() {
				x.replicaSet(o)
			}
		case *object.Pod:
			if o.Owner.IsZero() {
				x.barePod(o)
			}
		}
	}
	for _, r := range x.newest {
		x.stuck(r)
	}
	x.services()
	x.quorum()
	for _, m := range x.Status.Masters {
		x.masterProblem(m)
		x.masterStorage(m)
		x.certificate("master/"+m.Name, monitor.Machine{Role: object.RoleMaster, Name: m.Name}, expiries)
	}
	x.authority()
}

// several is how many problems of one sort have separate cards.
const several = 4

// groupProblems merges many problems of one sort into one. Cards outside of the selection must
// already be removed.
func (x *cardSet) groupProblems() {
	sorts := map[string][]string{} // names of cards
	for name, c := range x.cards {
		if t, ok := c.(problem); ok && t.sort != "" {
			sorts[t.sort] = append(sorts[t.sort], name)
		}
	}
	for sort, names := range sorts {
		if len(names) <= several {
			continue
		}
		slices.Sort(names)
		x.cards["problem/"+sort] = x.mergeProblems(sort, names)
		for _, name := range names {
			delete(x.cards, name)
		}
	}
}

// mergeProblems merges several problems into one: with the earliest start, the worst cause, and the
// rollback of the revision that they have in common.
func (x *cardSet) mergeProblems(sort string, cards []string) problem {
	all := make([]problem, len(cards))
	for i, name := range cards {
		all[i] = x.cards[name].(problem)
	}
	slices.SortStableFunc(all, func(a, b problem) int { return cmp.Or(cmp.Compare(a.Rank, b.Rank), cmp.Compare(a.At, b.At)) })
	t := all[0]
	subjects, harmed, last := make([]string, len(all)), 0, t.last
	for i := range all {
		subjects[i] = all[i].subject
		if all[i].Harm != "" {
			harmed++
		}
		if all[i].last != last {
			last = nil
		}
		if all[i].At > 0 && all[i].At < t.At {
			t.At, t.Since = all[i].At, all[i].Since
		}
	}
	slices.Sort(subjects)
	t.Title = fmt.Sprintf("%d %s", len(all), sort)
	t.Why = phrase.FirstNames(subjects, 12) + ".\nThe first of them: " + t.Why
	if harmed > 1 {
		t.Harm = fmt.Sprintf("%s and similar problems: %d in total.", strings.TrimSuffix(t.Harm, "."), harmed)
	}
	t.Ways, t.last = nil, last
	if last == nil {
		t.Changed, t.Fields = "", nil
		return t
	}
	t.Ways = x.rollback(last.Spec.Stack)
	return t
}

// called returns the name of an object for people: with its namespace, unless that is the default
// one.
func called(r object.Ref) string {
	return r.Address() + inNamespace(r)
}

// inNamespace returns " in NAMESPACE" for an object outside of the default namespace, or "".
func inNamespace(r object.Ref) string {
	if r.Namespace == "" || r.Namespace == object.DefaultNamespace {
		return ""
	}
	return " in " + r.Namespace
}
