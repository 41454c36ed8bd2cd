package planview

import (
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// Fact answers one of a reviewer's first questions.
type Fact struct {
	Name  string
	Level string   // alarm, warning or empty
	Text  string   // the answer, or the text before the items
	Items []string // names
	More  int      // number of omitted items
}

// mostItems is how many names a fact has.
const mostItems = 12

// facts returns the facts of a plan, the most urgent first.
func facts(plan *object.Plan, found object.Diagnostics) []Fact {
	var out []Fact
	add := func(name, level, text string, items ...string) {
		f := Fact{Name: name, Level: level, Text: text, Items: items}
		if len(items) > mostItems {
			f.Items, f.More = items[:mostItems], len(items)-mostItems
		}
		for i := range f.Items {
			f.Items[i] = brief(f.Items[i], mostName)
		}
		if len(items) > 0 || text != "" {
			out = append(out, f)
		}
	}
	var errs []string
	for _, d := range found {
		if severity(d) == 0 && !slices.Contains(errs, d.Summary) {
			errs = append(errs, d.Summary)
		}
	}
	add("Errors", "alarm", "", errs...)

	to := destinationOf(plan)
	for _, x := range to.rows(display.OneLine) {
		add(x.name, "", brief(x.text, mostLine))
	}

	for _, t := range (&printer{qualify: to.qualify}).releaseTopics(plan) {
		add(t.label, "", "", t.items...)
	}
	for _, x := range memberships(plan) {
		add(x.title, x.level, "", x.stacks...)
	}
	add("Parallelism", "", parallelism(plan))
	groups, q := map[string][]string{}, printer{qualify: to.qualify}
	for i := range plan.Changes {
		g := changeGroup(&plan.Changes[i])
		groups[g] = append(groups[g], plan.Changes[i].Address+q.namespace(plan.Changes[i].Ref))
	}
	for _, g := range changeGroups {
		level := ""
		if g == "destroyed" || g == "replaced" {
			level = "alarm"
		}
		add(fmt.Sprintf("%d %s", len(groups[g]), g), level, "", groups[g]...)
	}

	f := &plan.Forecast
	if f.Outcome != "" && !plan.Empty() {
		level, text := readiness(f)
		add("Readiness", level, text)
		level, text = duration(f)
		add("Duration", level, text)
		var waits []string
		for _, s := range f.Steps {
			if s.Op == object.StepPause {
				waits = append(waits, s.Workload.Address()+q.namespace(s.Workload)+" at +"+phrase.Duration(s.At.D()))
			}
		}
		add("Waits for you", "warning", "", waits...)
		var blocked, preempted []string
		for _, x := range f.Blocked {
			blocked = append(blocked, podName(x.Pod))
		}
		add("Blocked by budgets", "alarm", "", blocked...)
		add("Outages", "alarm", "", outageLines(f.Outages)...)
		for _, x := range f.Preempted {
			preempted = append(preempted, podName(x.Pod))
		}
		if f.Preemptions > 0 {
			add("Preemption", "warning", preemptedTitle(f), preempted...)
		}
		level = ""
		if slices.ContainsFunc(f.Autoscaled, func(x object.AutoscaleForecast) bool { return x.Fit < x.Max }) {
			level = "warning"
		}
		add("Autoscaling", level, "", assumedPods(plan)...)
	}
	add("Guards", "", strings.Join(guards(&plan.Guards), ", "))
	add("Made", "", made(plan))
	if !plan.Expires.IsZero() && !refused(plan, found) {
		add("Valid until", "", plan.Expires.UTC().Format("2006-01-02 15:04 MST")+", unless an object that it changes or refers to is changed before")
	}
	return out
}

// refused reports whether the plan cannot or should not be applied.
func refused(plan *object.Plan, found object.Diagnostics) bool {
	return plan.Empty() || plan.Operation != nil && !plan.Operation.Applicable() || found.HasErrors()
}

// The groups of changes, the most dangerous first.
var changeGroups = []string{"destroyed", "replaced", "changed", "released", "imported", "moved", "renamed", "added"}

// changeGroup returns the group of a change.
func changeGroup(c *object.PlannedChange) string {
	s := symbol(c)
	switch {
	case s == "-":
		return "destroyed"
	case s == "-/+":
		return "replaced"
	case c.Reason == object.ReasonTransfer && len(c.Fields) == 0:
		return "moved"
	case c.Reason == object.ReasonImport || c.Reason == object.ReasonAdopt:
		return "imported"
	case c.Reason == object.ReasonForget || c.Reason == object.ReasonRelease:
		return "released"
	case s == "+":
		return "added"
	case c.Moved() && len(c.Fields) == 0:
		return "renamed"
	}
	return "changed"
}

// readiness returns which workloads fall below full readiness, and how low.
func readiness(f *object.Forecast) (level, text string) {
	falls := below(f.Lowest)
	if len(falls) > mostItems {
		falls = append(falls[:mostItems:mostItems], fmt.Sprintf("%d more", len(falls)-mostItems))
	}
	switch {
	case len(falls) > 0:
		return "warning", brief(strings.Join(falls, ", "), mostLine)
	case f.Outcome != "healthy":
		return "warning", "No workload falls below full readiness in the unfinished forecast."
	case len(f.Lowest) == 0:
		return "", "No pod of a running workload is replaced."
	}
	return "", "No workload falls below full readiness."
}

// duration returns how long the rollout takes, or that this is unknown.
func duration(f *object.Forecast) (level, text string) {
	switch f.Outcome {
	case "healthy":
		return "", brief("About "+phrase.RoundUp(f.Duration.D())+withUnknown(f), mostLine)
	case "failed":
		return "alarm", "Fails after " + phrase.Duration(f.Duration.D())
	}
	return "warning", "Unknown: the forecast is unfinished"
}

// made returns when a plan was made, and from which configuration.
func made(plan *object.Plan) string {
	if plan.Time.IsZero() {
		return ""
	}
	out := plan.Time.UTC().Format("2006-01-02 15:04 MST")
	commit, dirty := strings.CutSuffix(plan.Source.Commit, "-dirty")
	if commit != "" {
		out += ", from commit " + phrase.Cut(commit, 12)
		if dirty {
			out += " with uncommitted changes"
		}
	}
	if plan.Source.Directory != "" {
		out += ", in " + plan.Source.Directory
	}
	if plan.Restore != nil {
		out += ", from " + plan.Restore.Snapshot.File
	}
	if plan.Target > 0 {
		out += fmt.Sprintf(", back to revision %d", plan.Target)
	}
	return brief(out, 2*mostName)
}

// findings adds the first findings in full, and one line for each of the others.
func (p *Page) findings(found object.Diagnostics) {
	const whole = 20
	for _, d := range found[:min(whole, len(found))] {
		p.Findings = append(p.Findings, styled(maxPageFindings/whole, func(q *printer) { q.Diagnostic(d) }))
	}
	if len(found) > whole {
		p.More = styled(maxPagePart, func(q *printer) { q.inBrief(found[whole:]) })
	}
}
