package notify

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/problem"
)

const (
	// resolveDelay is how long a problem must be gone to be resolved, so that one that comes and goes is reported once.
	resolveDelay = time.Minute
	// groupTime lets a problem join a message that is sent at most this long before its own is due.
	groupTime = 15 * time.Second
	// recoveryTime is how long the consequences of an outage may outlast it without a message of their own.
	recoveryTime = 3 * time.Minute
	// undeliveredTime is how long a problem that is over waits for a receiver that is down.
	undeliveredTime = 24 * time.Hour
	// reminderTime is how often the open problems are reported again.
	reminderTime = 24 * time.Hour
	// mostRecorded limits the size of a notification's status. A new leader reports further problems again.
	mostRecorded = 500
)

// tracked is a problem that exists, or whose end the receiver does not know yet.
type tracked struct {
	report      problem.Report
	past        bool // see Problem.Past
	titleIsNews bool

	since      time.Time // when it became a problem of its own
	due        time.Time // of its opening message; zero while it is the consequence of another problem
	confirmed  bool      // it has lasted until then, so it is reported even if it ends before the receiver answers
	gone       time.Time // since when it has not existed
	known      string    // the severity that the receiver has got; empty if none
	knownTitle string
	sent       time.Time // of its last message
}

// needsMessage reports whether the problem is new to the receiver, or has become more serious.
func (t *tracked) needsMessage() bool {
	hasOtherCause := t.titleIsNews && t.report.Severity == t.known && t.report.Title != t.knownTitle
	return weight(t.report.Severity) > weight(t.known) || hasOtherCause
}

// needsAttention reports whether the receiver knows the problem, and it still fails.
func (t *tracked) needsAttention() bool {
	existsByItself := t.gone.IsZero() && !t.due.IsZero()
	return existsByItself && t.known != "" && !t.past && t.report.Severity != problem.Info
}

func weight(severity string) int {
	return slices.Index([]string{problem.Info, problem.Warning, problem.Critical}, severity)
}

// tracker decides when a receiver learns of problems. It has no clock.
type tracker struct{ problems map[string]*tracked }

// newTracker continues after the messages of earlier leaders.
func newTracker(status object.NotificationStatus) *tracker {
	k := &tracker{problems: map[string]*tracked{}}
	for _, p := range status.Open {
		k.problems[p.Key] = &tracked{report: problem.Report{Key: p.Key}, known: p.Severity, knownTitle: p.Title, past: p.Past, sent: status.Sent}
	}
	return k
}

// observe records the current problems.
func (k *tracker) observe(all []problem.Problem, now time.Time) {
	all = slices.DeleteFunc(slices.Clone(all), func(p problem.Problem) bool { return p.Deliberate })
	exists, isOwn := map[string]bool{}, map[string]bool{}
	for i := range all {
		key := all[i].Key
		exists[key] = true
		if k.problems[key] == nil {
			k.problems[key] = &tracked{since: now}
		}
	}
	for _, p := range problem.Fold(all) {
		isOwn[p.Key] = true
		t := k.problems[p.Key]
		t.report, t.past, t.due = p.Report(), p.Past, t.since.Add(p.Delay)
		t.titleIsNews = p.TitleIsNews
		t.confirmed = t.confirmed || !now.Before(t.due)
	}
	for key, t := range k.problems {
		switch {
		case isOwn[key]:
			t.gone = time.Time{}
		case exists[key]:
			t.gone, t.due, t.since = time.Time{}, time.Time{}, now.Add(recoveryTime)
		case t.known != "" && isMachine(key) && exists[problem.SubjectOf(key)]:
			// A machine that is down cannot report its disk or its network.
		default:
			t.gone = cmp.Or(t.gone, now)
			if t.isOver(now) {
				delete(k.problems, key)
			}
		}
	}
}

func isMachine(key string) bool {
	return strings.HasPrefix(key, "node/") || strings.HasPrefix(key, "master/")
}

// isOver reports whether a problem that is gone needs no further message.
func (t *tracked) isOver(now time.Time) bool {
	switch {
	case t.known != "":
		return t.past && now.Sub(t.gone) >= resolveDelay
	case t.confirmed:
		return now.Sub(t.gone) > undeliveredTime
	}
	return now.Sub(t.gone) >= groupTime // a crashing pod looks healthy for moments
}

// next returns the message that is due, which is empty if there is none.
func (k *tracker) next(now time.Time) (m message) {
	isDue, reminds := false, false
	soon := now.Add(groupTime)
	for _, t := range k.problems {
		resolvedAt := t.gone.Add(resolveDelay)
		opensSoon := t.gone.IsZero() && !t.due.IsZero() && !soon.Before(t.due)
		resolvesSoon := !t.gone.IsZero() && !soon.Before(resolvedAt)
		switch {
		case t.needsMessage() && (t.confirmed || opensSoon):
			m.Opened = append(m.Opened, t.report)
			isDue = isDue || t.confirmed
		case t.known != "" && !t.past && resolvesSoon:
			m.Resolved = append(m.Resolved, problem.Report{Key: t.report.Key, Severity: t.known, Title: t.knownTitle})
			isDue = isDue || !now.Before(resolvedAt)
		case t.needsAttention():
			m.StillOpen = append(m.StillOpen, t.report)
			reminds = reminds || now.Sub(t.sent) >= reminderTime
		}
	}
	if !isDue && !reminds {
		return message{}
	}
	if !reminds {
		m.StillOpen = nil
	}
	worstFirst := func(a, b problem.Report) int {
		return cmp.Or(weight(b.Severity)-weight(a.Severity), strings.Compare(a.Key, b.Key))
	}
	slices.SortFunc(m.Opened, worstFirst)
	slices.SortFunc(m.Resolved, worstFirst)
	slices.SortFunc(m.StillOpen, worstFirst)
	return m
}

// delivered records that the receiver has accepted a message.
func (k *tracker) delivered(m message, now time.Time) {
	for _, r := range slices.Concat(m.Opened, m.StillOpen) {
		if k.problems[r.Key] == nil { // it has ended meanwhile
			k.problems[r.Key] = &tracked{report: r}
		}
		t := k.problems[r.Key]
		t.known, t.knownTitle, t.sent = r.Severity, r.Title, now
	}
	for _, r := range m.Resolved {
		delete(k.problems, r.Key)
	}
}

// reported returns the problems that the receiver considers open.
func (k *tracker) reported() (open []object.ReportedProblem) {
	for _, key := range slices.Sorted(maps.Keys(k.problems)) {
		if t := k.problems[key]; t.known != "" && len(open) < mostRecorded {
			open = append(open, object.ReportedProblem{Key: key, Title: t.knownTitle, Severity: t.known, Past: t.past})
		}
	}
	return open
}
