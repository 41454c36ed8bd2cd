package phrase

import (
	"fmt"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// NextRuns returns the next three times of a job's schedule, or "" without one: "Wed 2026-12-23
// 20:54, 20:55, 20:56 UTC". It repeats days and time zones only when they change.
func NextRuns(s *object.JobSpec, now time.Time) string {
	when, _, ok := s.Clock()
	if !ok {
		return ""
	}
	var text strings.Builder
	day, zone := "", ""
	for range 3 {
		if now = when.Next(now); now.IsZero() {
			break
		}
		z, _ := now.Zone()
		if zone != "" && zone != z {
			text.WriteString(" " + zone)
		}
		if zone = z; text.Len() > 0 {
			text.WriteString(", ")
		}
		if d := now.Format("Mon 2006-01-02 "); d != day {
			day = d
			text.WriteString(d)
		}
		text.WriteString(now.Format("15:04"))
	}
	if text.Len() > 0 {
		text.WriteString(" " + zone)
	}
	return text.String()
}

// JobClock returns when a job runs that an apply does not run.
func JobClock(job *object.Job, now time.Time) string {
	if x := job.Spec.OneOff; x != nil {
		return "runs only once, for berth run " + string(x.Workload.Kind) + "/" + x.Workload.Name
	}
	if job.Spec.Manual {
		return "runs only on request: berth job run -n " + job.Namespace + " " + job.Name
	}
	if next := NextRuns(&job.Spec, now); next != "" {
		return "runs next at " + next
	}
	return "does not run"
}

// RunResult returns the result of a run: "run 8 succeeded after 12s".
func RunResult(r object.JobRun) string {
	return fmt.Sprintf("run %d %s after %s", r.Number, r.Phase, Duration(r.Ended.Sub(r.Since)))
}
