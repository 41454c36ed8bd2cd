package progress

import (
	"fmt"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// Rolls reports whether a workload is updated step by step.
func Rolls(w object.Workload) bool {
	if w == nil {
		return false
	}
	_, ok := w.Rollout()
	return ok
}

// OfWorkload returns the phase and the text of a workload that rolls. phase is that of its wave.
func OfWorkload(w object.Workload, phase int) (int, string) {
	r, _ := w.Rollout()
	st := r.Status
	if st.Observed < w.Head().Version {
		return min(phase, Open), "" // the status belongs to the previous version
	}
	text := CountsText(w)
	if step := StepText(w); step != "" {
		text += ", " + step
	}
	if c := st.Canary; c != nil {
		for i := range c.Checks {
			text += ", " + checkText(&c.Checks[i])
		}
		if c.Waits {
			text += ", " + promotionText + object.Named(w)
		}
	}
	switch {
	case st.Phase == object.RolloutFailed:
		return Failed, text + ": " + st.Message
	case st.Phase == object.RolloutPaused && st.Reason != "" && st.Message != "":
		return Open, text + ", paused: " + st.Message
	case st.Phase == object.RolloutPaused:
		return Open, text + ", paused"
	case st.Wait != "":
		return min(phase, Open), text + ", " + st.Message
	case st.Phase == object.RolloutStable && st.Message != "":
		return Done, text + "; " + st.Message
	case st.Phase == object.RolloutStable:
		return Done, text
	}
	return min(phase, Open), text
}

// CountsText returns how many pods are updated and ready: "5/6 updated, 6 ready".
func CountsText(w object.Workload) string {
	r, _ := w.Rollout()
	want, _ := w.Pods()
	st := r.Status
	text := fmt.Sprintf("%d/%d updated, %d ready", st.Updated, want, st.Ready)
	if st.Phase == object.RolloutProgressing && st.Available < st.Ready {
		text += fmt.Sprintf(", %d of them not yet available", st.Ready-st.Available)
	}
	return text
}

// StepText returns the current step of a rollout by steps: "step 1 of 2, 5% of the connections". It
// returns "" for other rollouts.
func StepText(w object.Workload) string {
	r, _ := w.Rollout()
	c := r.Status.Canary
	if c == nil {
		return ""
	}
	switch u := r.Update; {
	case u.Strategy == "blue_green" && c.Weight == 100:
		return "all connections go to " + c.Set + ", which can still be switched back"
	case u.Strategy == "blue_green" && c.Step == 1 && len(c.Checks) > 0:
		return "all connections have returned to " + r.Status.Proven
	case u.Strategy == "blue_green":
		return "the new version gets no connections yet"
	case u.By != "" && c.Zone == "":
		return ""
	case u.By != "":
		return fmt.Sprintf("%s %s, %d of %d", u.By, c.Zone, c.Step+1, c.Zones)
	case u.Strategy == "rolling":
		return fmt.Sprintf("step %d of %d", min(c.Step+1, len(u.Steps)), len(u.Steps))
	default:
		return fmt.Sprintf("step %d of %d, %d%% of the connections", min(c.Step+1, len(u.Steps)), len(u.Steps), c.Weight)
	}
}

// checkText returns the progress of a check: "check slo 2 of 5 passed (0.3% of 200 requests)".
func checkText(s *object.CheckStatus) string {
	text := fmt.Sprintf("check %s %d", s.Name, s.Passed)
	if s.Times > 0 {
		text += fmt.Sprintf(" of %d", s.Times)
	}
	text += " passed"
	if s.Failed > 0 {
		text += fmt.Sprintf(", %d failed", s.Failed)
	}
	switch {
	case s.Inconclusive > 0 && s.Phase != object.CheckInconclusive: // otherwise it is the reason of the pause
		text += " (inconclusive: " + s.Message + ")"
	case s.Inconclusive == 0 && s.Value != "":
		text += " (" + s.Value + ")"
	}
	return text
}

// CheckLines returns the state of a rollout's check, with the last measurement and the time of the
// next one if there are any.
func CheckLines(u *object.Update, s *object.CheckStatus, now time.Time) []string {
	where := "during all steps"
	switch blueGreen := u.Strategy == "blue_green"; {
	case blueGreen && s.Step == object.AfterSwitch:
		where = "after the switch"
	case s.Step != "":
		where = "of step " + s.Step
	case blueGreen:
		where = "before the switch"
	}
	out := []string{fmt.Sprintf("check %s %s is %s: %s", s.Name, where, s.Phase, strings.TrimPrefix(checkText(s), "check "+s.Name+" "))}
	if s.Message != "" {
		out = append(out, fmt.Sprintf("the last measurement, %s ago: %s", phrase.Duration(now.Sub(s.Last)), s.Message))
	}
	if check := u.Check(s.Step, s.Name); check != nil && s.Open() {
		out = append(out, "the next one: "+soon(s.Due(check).Sub(now)))
	}
	return out
}

func soon(d time.Duration) string {
	if d <= 0 {
		return "now"
	}
	return "in " + phrase.Duration(d)
}
