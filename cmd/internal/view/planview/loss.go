package planview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// These limits keep the verdicts of a large cluster readable. The JSON has all of them.
const (
	mostLossItems = 15 // in each list
	mostLossCases = 4  // for each site or service
)

func hasVerdicts(plan *object.Plan) bool { return plan.Operation != nil && plan.Loss != nil }

// hasOnlyVerdicts reports whether a plan of a loss names no nodes, and so has no timeline.
func hasOnlyVerdicts(plan *object.Plan) bool { return hasVerdicts(plan) && len(plan.Operation.On) == 0 }

// lossCase is a verdict with the scenarios that lead to it.
type lossCase struct {
	object.LossVerdict
	scenarios []string
}

// lossCases returns the different verdicts of each affected object, the worst first.
func lossCases(r *object.LossReport) map[object.Ref][]lossCase {
	cases := map[object.Ref][]lossCase{}
	for _, v := range r.Verdicts {
		if v.Outcome == object.LossDown {
			cases[v.Ref] = []lossCase{{LossVerdict: v}}
		}
	}
	for _, s := range r.Scenarios {
		for _, v := range s.Affected {
			list := cases[v.Ref]
			i := slices.IndexFunc(list, func(c lossCase) bool { return c.Compare(v) == 0 && c.Cause == v.Cause })
			if i < 0 {
				i = len(list)
				list = append(list, lossCase{LossVerdict: v})
			}
			list[i].scenarios = append(list[i].scenarios, s.Name())
			cases[v.Ref] = list
		}
	}
	for _, list := range cases {
		slices.SortStableFunc(list, func(a, b lossCase) int { return b.Compare(a.LossVerdict) })
	}
	return cases
}

// loss prints the verdicts of a plan, the data at risk, the remedies and the assumptions.
func (p *printer) loss(plan *object.Plan) {
	r := plan.Loss
	p.Line()
	p.Line(p.Paint(display.Bold, phrase.OperationTitle(plan.Operation)), ", counted from the power cut:")
	if len(r.Down) > 0 {
		p.Line()
		p.Line(p.Paint(display.Yellow, "Already down"), ": ", phrase.Names(r.Down))
	}
	p.lostMajority(r)
	remedies := p.lossVerdicts(r)
	if len(r.Scenarios) == 1 {
		p.lossList("Names of members", lostMembers(r.Scenarios[0].Members))
	}
	data, unsaved := lostData(r, plan.Time)
	if unsaved {
		remedies = append(remedies, "Add a backup block for the volumes that have no backup, and run it.")
	}
	p.lossList("Data, if the disks are lost too", data)
	p.lossList("To improve", remedies)
	p.lossList("Assumed, not checked", r.Assumptions)
	p.Line()
	p.Line(p.Paint(display.Bold, lossSentence(r)))
}

func (p *printer) lostMajority(r *object.LossReport) {
	var names []string
	for _, s := range r.Scenarios {
		if s.NoMajority {
			names = append(names, s.Name())
		}
	}
	if len(names) > 0 {
		p.Line()
		p.Line(p.Paint(display.Red, "The masters lose their majority"), " without: ", phrase.Names(names))
		p.Line("Until it returns, no pod is replaced and no service follows a new primary.")
	}
}

// lossVerdicts prints the sites and services, the worst first, and returns the remedies for those that it shows.
func (p *printer) lossVerdicts(r *object.LossReport) (remedies []string) {
	in := phrase.Qualifier(r.Verdicts, func(v object.LossVerdict) object.Ref { return v.Ref })
	var affected []object.LossVerdict
	var unaffected []string
	for _, v := range r.Verdicts {
		if v.Outcome == object.LossUnaffected {
			unaffected = append(unaffected, in(v.Ref)+v.Ref.Address())
		} else {
			affected = append(affected, v)
		}
	}
	slices.SortStableFunc(affected, func(a, b object.LossVerdict) int { return b.Compare(a) })
	shown := affected[:min(len(affected), mostLossItems)]
	slices.SortStableFunc(shown, func(a, b object.LossVerdict) int { return cmp.Compare(a.Ref.Kind, b.Ref.Kind) }) // ingresses first
	if len(r.Verdicts) > 0 {
		p.Line()
	}
	cases := lossCases(r)
	for _, v := range shown {
		title := p.Paint(display.Bold, in(v.Ref)+v.Ref.Address())
		if v.Name != "" {
			title += " (" + v.Name + ")"
		}
		p.Line("  ", title)
		p.lossCases(cases[v.Ref], len(r.Scenarios) > 1)
		for _, c := range cases[v.Ref] {
			if c.Remedy != "" && !slices.Contains(remedies, c.Remedy) {
				remedies = append(remedies, c.Remedy)
			}
		}
	}
	p.lossRest("  ", len(affected)-len(shown))
	if len(unaffected) > 0 {
		p.Line("  ", p.Paint(display.Green, "Unaffected"), ": ", phrase.FirstNames(unaffected, 6))
	}
	return remedies
}

func (p *printer) lossCases(cases []lossCase, withScenarios bool) {
	for _, c := range cases[:min(len(cases), mostLossCases)] {
		style := display.Red
		if c.Outcome == object.LossBack {
			style = display.Yellow
		}
		when := ""
		if withScenarios && len(c.scenarios) > 0 {
			when = " without " + anyOf(c.scenarios)
		}
		p.Line("    ", p.Paint(style, c.Summary()), when, ": ", c.Cause)
	}
	p.lossRest("    ", len(cases)-mostLossCases)
}

// anyOf lists alternatives: "a, b or c".
func anyOf(names []string) string {
	const most = 4
	switch n := len(names); {
	case n == 1:
		return names[0]
	case n <= most:
		return strings.Join(names[:n-1], ", ") + " or " + names[n-1]
	default:
		return fmt.Sprintf("%s or one of %d others", strings.Join(names[:most-1], ", "), n-most+1)
	}
}

func (p *printer) lossList(title string, items []string) {
	if len(items) == 0 {
		return
	}
	p.Line()
	p.Line(p.Paint(display.Bold, title), ":")
	for _, text := range items[:min(len(items), mostLossItems)] {
		p.Line("  - ", text)
	}
	p.lossRest("  ", len(items)-mostLossItems)
}

func (p *printer) lossRest(indent string, omitted int) {
	if omitted > 0 {
		p.Line(indent, p.Paint(display.Dim, fmt.Sprintf("… and %d more; --json lists all", omitted)))
	}
}

func lostMembers(members []object.LossVerdict) (lines []string) {
	in := phrase.Qualifier(members, func(v object.LossVerdict) object.Ref { return v.Ref })
	for _, v := range members {
		fate := "does not answer until its machine returns"
		if v.Outcome == object.LossBack {
			fate = "is " + v.Summary()
		}
		lines = append(lines, in(v.Ref)+v.Name+" "+fate+".")
	}
	return lines
}

// lostData describes the volumes of which some scenario leaves no copy, the oldest backup first, and counts the others.
// It also reports whether one has no backup.
func lostData(r *object.LossReport, now time.Time) (lines []string, unsaved bool) {
	var atRisk []object.LossData
	all, listed := map[object.Ref]bool{}, map[object.Ref]bool{}
	for _, s := range r.Scenarios {
		for _, d := range s.Data {
			all[d.Volume] = true
			if d.Copies == 0 && !listed[d.Volume] {
				listed[d.Volume] = true
				atRisk = append(atRisk, d)
			}
		}
	}
	slices.SortStableFunc(atRisk, func(a, b object.LossData) int { return a.Backup.Compare(b.Backup) })
	in := phrase.Qualifier(atRisk, func(d object.LossData) object.Ref { return d.Volume })
	for _, d := range atRisk {
		saved := backupAge(object.DataChange{Backup: d.Backup}, now)
		if d.ArchiveLag > 0 {
			saved = "and its archive lacks at most the last " + d.ArchiveLag.String()
		}
		lines = append(lines, fmt.Sprintf("%s%s on %s: no other copy, %s.", in(d.Volume), d.Volume.Address(), d.Node, saved))
	}
	if copied := len(all) - len(atRisk); copied > 0 {
		lines = append(lines, phrase.Verb(copied, "replicated volume", "has", "have")+" a copy on another machine.")
	}
	return lines, len(atRisk) > 0 && atRisk[0].Backup.IsZero()
}

// lossSentence returns the summary of a report.
func lossSentence(r *object.LossReport) string {
	if len(r.Verdicts) == 0 {
		return "There are no sites or services."
	}
	counts := map[object.LossOutcome]int{}
	longest := 0
	for _, v := range r.Verdicts {
		counts[v.Outcome]++
		longest = max(longest, v.Seconds)
	}
	var parts []string
	add := func(outcome object.LossOutcome, text string) {
		if n := counts[outcome]; n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, text))
		}
	}
	add(object.LossDown, "already down")
	add(object.LossNeedsPerson, "in need of a person")
	add(object.LossUnknown, "depending on a program")
	add(object.LossBack, "back within "+object.Duration(time.Duration(longest)*time.Second).String())
	add(object.LossUnaffected, "unaffected")
	return "Sites and services: " + strings.Join(parts, ", ") + "."
}
