package view

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/internal/progress"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// jobColumns are the columns of jobs: the last run, and the next ones.
var jobColumns = []column{
	col("LAST RUN", func(o *object.Job, _ time.Time) string { return string(o.Status.Phase) }),
	col("RUN", func(o *object.Job, _ time.Time) string { return strconv.Itoa(o.Status.Number) }),
	col("TOOK", func(o *object.Job, now time.Time) string {
		if o.Status.Ended.IsZero() {
			return phrase.Age(o.Status.Since, now)
		}
		return phrase.Age(o.Status.Since, o.Status.Ended)
	}),
	col("ENDED", func(o *object.Job, now time.Time) string { return phrase.Age(o.Status.Ended, now) }),
	col("NEXT", func(o *object.Job, now time.Time) string { return phrase.NextRuns(&o.Spec, now) }),
	stackColumn,
	wideCol("IMAGES", func(o *object.Job, _ time.Time) string { return images(&o.Spec.Pod) }),
}

// lastRun returns the state of a job's newest run: "run 8 succeeded after 12s, 3h ago".
func lastRun(st *object.JobStatus, now time.Time) string {
	switch {
	case st.Phase == "":
		return "it has not run yet"
	case st.Phase == object.JobRunning:
		return fmt.Sprintf("run %d has run for %s, %d of its pods succeeded", st.Number, phrase.Duration(now.Sub(st.Since)), st.Succeeded())
	}
	return phrase.RunResult(st.Newest()) + fmt.Sprintf(", %s ago", phrase.Duration(now.Sub(st.Ended)))
}

// leftOut returns how many scheduled runs were missed or skipped, or "".
func leftOut(c *object.JobClock) string {
	var out []string
	if c.Missed > 0 {
		out = append(out, phrase.Plural(c.Missed, "run")+" while there was no leader")
	}
	if c.Skipped > 0 {
		out = append(out, phrase.Plural(c.Skipped, "run")+" while another one ran")
	}
	return strings.Join(out, ", ")
}

// whatFor returns why a run was started, from JobStatus.Run.
func whatFor(run string) string {
	kind, what, ok := strings.Cut(run, "/")
	switch {
	case !ok:
		return "for revision " + run
	case kind == "clock":
		return "due " + what
	}
	return "on request, " + what
}

// Job prints the state of a job: its newest run and what it waits for, waiting runs, the next
// scheduled run, and the results of earlier runs.
func Job(w io.Writer, job *object.Job, pods []*object.Pod, now time.Time, o display.Options) error {
	p := display.NewPrinter(w, o)
	st := &job.Status
	p.Line(job.Ref().String(), ": ", lastRun(st, now))
	if st.Message != "" {
		p.Line("  ", st.Message)
	}
	for _, l := range st.LastLog {
		p.Line("  | ", l)
	}
	for _, x := range pods {
		switch {
		case x.Terminal() || x.Owner != job.Ref():
		case x.Status.Reason != "" || progress.IsStuck(x, now):
			p.Line("  ", x.Name, ": ", progress.PodTrouble(x))
		case x.Spec.Node == "":
			p.Line("  ", x.Name, " waits for a node")
		default:
			p.Line("  ", x.Name, " is ", string(x.Status.Phase), " on ", x.Spec.Node)
		}
	}
	if st.Phase == object.JobRunning {
		for _, x := range st.Open {
			if !x.Ended.IsZero() {
				p.Line("  number ", strconv.Itoa(x.Index), " has failed, and is retried")
			}
		}
		p.Line("  To stop it: ", progress.EndRun(job))
	}
	if n := len(job.WaitingByHand()); n > 0 {
		p.Line("  ", phrase.Plural(n, "run"), " on request ", map[bool]string{true: "waits", false: "wait"}[n == 1], " for the end of this one")
	}
	if !st.Clock.Waits.IsZero() {
		p.Line("  the run that was due ", st.Clock.Waits.UTC().Format(time.RFC3339), " waits for the end of this one")
	}
	if !job.Spec.ByApply() {
		p.Line("  ", phrase.JobClock(job, now))
	}
	printRuns(p, st, now)
	return p.Err()
}

// printRuns lists the runs that have ended, newest first.
func printRuns(p *display.Printer, st *object.JobStatus, now time.Time) {
	const most = 10
	shown := 0
	for _, r := range slices.Backward(st.Runs) {
		if shown++; shown > most {
			break
		}
		if shown == 1 {
			p.Line(p.Paint(display.Bold, "Runs:"))
		}
		if r.Phase == object.JobMissed {
			p.Line("  missed, ", whatFor(r.Run), ": ", r.Message)
			continue
		}
		text := fmt.Sprintf("  %s, %s ago, %s", phrase.RunResult(r), phrase.Duration(now.Sub(r.Ended)), whatFor(r.Run))
		if r.Message != "" {
			text += ": " + r.Message
		}
		p.Line(text)
	}
}
