package dashboard

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/internal/notation"
	"github.com/berthdev/berth/cmd/internal/view/internal/progress"
	"github.com/berthdev/berth/cmd/internal/view/internal/survey"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// rolloutCard is a running revision or operation, or the last revision of its stack.
type rolloutCard struct {
	Title   string        `json:"title"`
	Phase   string        `json:"phase"`
	Health  string        `json:"health"`
	Took    string        `json:"took,omitempty"`
	Share   int           `json:"share,omitempty"` // of the planned time, in percent, while it runs
	Changed string        `json:"changed,omitempty"`
	Truth   string        `json:"truth,omitempty"` // how accurate the plan was, or another remark
	Ended   bool          `json:"ended,omitempty"`
	Past    bool          `json:"past,omitempty"` // ended some time ago
	Waves   []rolloutWave `json:"waves,omitempty"`
	At      int64         `json:"at"`

	underWay bool // it is a revision that has neither ended nor paused
}

// rolloutWave has the workloads of a wave; other objects are only counted.
type rolloutWave struct {
	Title string       `json:"title,omitempty"` // empty if there is only one wave
	Rows  []rolloutRow `json:"rows,omitempty"`
	Rest  string       `json:"rest,omitempty"` // what has no row
}

type rolloutRow struct {
	Title    string        `json:"title"`
	Symbol   string        `json:"symbol"`
	State    string        `json:"state"` // waiting, open, done, failed
	Text     string        `json:"text,omitempty"`
	Late     string        `json:"late,omitempty"`     // how far it is behind the plan
	Workload string        `json:"workload,omitempty"` // its pods are drawn in the row
	Promise  string        `json:"promise,omitempty"`  // lowest readiness, with that of the plan
	Broken   bool          `json:"broken,omitempty"`   // lower than planned
	Steps    []rolloutStep `json:"steps,omitempty"`
	Checks   []string      `json:"checks,omitempty"`
	Problems []string      `json:"problems,omitempty"`
}

var stateNames = [...]string{progress.Waiting: "waiting", progress.Open: "open", progress.Done: "done", progress.Failed: "failed"}

const (
	// pastAfter is how long an ended revision is shown with the running ones.
	pastAfter = 10 * time.Minute
	// mostRows is how many workloads of a wave have a row.
	mostRows = 40
)

// revision adds the card of a stack's newest revision.
func (x *cardSet) revision(r *object.Revision) {
	newest, phase := x.Newest[r.Spec.Stack], r.Status.Phase
	if newest != r {
		return
	}
	running := phase == object.RevisionRunning || phase == object.RevisionReverting || phase == ""
	end := x.Now
	if phase.Final() && !r.Status.Ended.IsZero() {
		end = r.Status.Ended
	}
	c := rolloutCard{Title: fmt.Sprintf("%s, revision %d", r.Spec.Stack, r.Spec.Number), Phase: cmp.Or(string(phase), string(object.RevisionRunning)), Health: healthStarting,
		Changed: x.DescribeRevision(r), At: r.Spec.Time.UnixMilli(), Took: phrase.Duration(end.Sub(r.Spec.Time).Truncate(time.Second)), Ended: phase.Final(), underWay: running}
	c.Past = c.Ended && x.Now.Sub(end) > pastAfter
	if running && r.Spec.Waves > 1 {
		c.Phase += fmt.Sprintf(", wave %d of %d", max(1, r.Status.Wave), r.Spec.Waves)
	}
	if d := r.Spec.Duration.D(); d > 0 {
		c.Took += ", planned " + phrase.RoundUp(d)
		if running {
			c.Share = int(min(100, end.Sub(r.Spec.Time)*100/d))
		}
	}
	switch truth := progress.AccuracyInBrief(r); truth {
	case "":
	case "held":
		c.Took += ", the plan held"
	default:
		c.Took += ", not as planned: " + truth
	}
	switch display.StateColor(string(phase)) {
	case display.Green:
		c.Health = healthReady
	case display.Red:
		c.Health = healthFailing
	}
	if phase == object.RevisionRunning { // the terminal shows it green
		c.Health = healthStarting
	}
	if x.hasDestroyed(r) {
		if c.Past {
			return
		}
		c.Phase, c.Health = "destroyed", healthStopping
	}
	var accuracy strings.Builder
	progress.PrintAccuracy(display.NewPrinter(&accuracy, display.Options{}), r)
	c.Truth = display.OneLine(strings.TrimSpace(accuracy.String()))
	if !c.Past {
		up, _ := x.ByRef[object.Ref{Kind: object.KindUptime, Name: object.UptimeName}].(*object.Uptime)
		all := progress.States(r, x.ofStack(r.Spec.Stack), up, x.Now)
		c.Truth = cmp.Or(c.Truth, display.OneLine(progress.LeftBehind(r, all)))
		c.Waves = x.waves(r, all)
	}
	x.cards["rollout/"+r.Spec.Stack] = c
}

// hasDestroyed reports whether the newest revision of a stack has destroyed it.
func (x *cardSet) hasDestroyed(r *object.Revision) bool {
	stack, ok := x.ByRef[object.Ref{Kind: object.KindStack, Name: r.Spec.Stack}].(*object.Stack)
	return ok && stack.Status.Destroyed == r.Spec.Number
}

// ofStack returns the objects of a stack, with their replica sets and pods.
func (x *cardSet) ofStack(stack string) []object.Object {
	var out []object.Object
	for _, o := range x.Objects {
		if o.Head().Stack == stack {
			out = append(out, o)
		}
	}
	return out
}

func (x *cardSet) waves(r *object.Revision, all []progress.State) []rolloutWave {
	waves := make([]rolloutWave, max(1, r.Spec.Waves))
	ended, others, left := make([]int, len(waves)), make([]int, len(waves)), make([]int, len(waves))
	for i := range all {
		n := min(max(all[i].Change.Wave, 1), len(waves)) - 1
		switch {
		case !all[i].Change.Ref.Kind.HasPods():
			others[n]++
		case len(waves[n].Rows) < mostRows:
			row := x.row(r, &all[i])
			row.Title += survey.InNamespace(all[i].Change.Ref)
			waves[n].Rows = append(waves[n].Rows, row)
			continue
		default:
			left[n]++
		}
		if all[i].Phase == progress.Done {
			ended[n]++
		}
	}
	for n := range waves {
		if len(waves) > 1 {
			waves[n].Title = fmt.Sprintf("Wave %d", n+1)
		}
		if rest := left[n] + others[n]; rest > 0 {
			what := "other object"
			if left[n] > 0 {
				what = "more object"
			}
			waves[n].Rest = fmt.Sprintf("%s, %d done", phrase.Plural(rest, what), ended[n])
		}
	}
	return slices.DeleteFunc(waves, func(w rolloutWave) bool { return len(w.Rows) == 0 && w.Rest == "" })
}

// row returns the progress of one workload in a revision.
func (x *cardSet) row(r *object.Revision, st *progress.State) rolloutRow {
	ref := st.Change.Ref
	row := rolloutRow{Title: st.Change.Title(), Symbol: notation.Symbol(st.Change.Op), State: stateNames[st.Phase], Text: display.OneLine(st.Text), Late: strings.TrimPrefix(st.Pace, ", "), Workload: ref.String()}
	if st.Phase == progress.Failed && r.Status.Reason == object.ReasonInconclusive {
		row.State = stateNames[progress.Open] // it continues when its check has a result
	}
	if w, ok := x.ByRef[ref].(object.Workload); ok && ref.Kind.Rolls() && st.Phase != progress.Waiting {
		x.progress(&row, w)
	}
	if a, ok := r.Spec.Promised(ref); ok {
		a = a.Serving()
		row.Promise = fmt.Sprintf("planned lowest %d/%d", a.Ready, a.Want)
		if seen, ok := r.Status.LowestOf(ref); ok {
			seen = seen.Serving()
			if row.Broken = seen.Ready < a.Least(seen.Want); row.Broken {
				row.Promise = fmt.Sprintf("lowest %d/%d, planned %d/%d", seen.Ready, seen.Want, a.Ready, a.Want)
			} else {
				row.Promise = fmt.Sprintf("lowest %d/%d as planned", seen.Ready, seen.Want)
			}
		}
	}
	for _, p := range progress.FirstPods(st.Pods, 2) {
		row.Problems = append(row.Problems, display.OneLine(p.Name+": "+progress.PodTrouble(p)))
	}
	return row
}
