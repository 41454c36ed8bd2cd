package planview

import (
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/internal/notation"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// Part is the change of one object.
type Part struct {
	Symbol, Title string
	Field         string // the first changed field, for readers who see only titles
	Text          Text
	Open          bool
}

// changes adds the diffs that fit, the most dangerous first, and then the names of the other
// changes. all is how to see everything.
func (p *Page) changes(plan *object.Plan, all string) {
	order := make([]*object.PlannedChange, len(plan.Changes))
	for i := range plan.Changes {
		order[i] = &plan.Changes[i]
	}
	slices.SortStableFunc(order, func(a, b *object.PlannedChange) int { return gravity(a) - gravity(b) })
	names := printer{qualify: destinationOf(plan).qualify}
	steps := stepsByWorkload(&plan.Forecast)
	title := func(c *object.PlannedChange) string {
		t := c.Address + names.namespace(c.Ref) + ", " + summaryIn(plan, c, plan.Forecast.LastRuns, steps[c.Ref])
		if c.Moved() && c.From.Name != c.Ref.Name && len(c.Fields) > 0 { // the summary describes the fields
			t += ", renamed from " + c.From.Name + " to " + c.Ref.Name
		}
		if plan.Several() {
			t += " (stack " + c.Stack() + ")"
		}
		return brief(t, mostName)
	}
	source := ""
	if plan.Restore != nil {
		source = "the snapshot"
	}
	room, shown := maxPageDiffs, 0
	for _, c := range order {
		part := Part{Symbol: symbol(c), Title: title(c), Field: firstField(c), Text: styled(maxPageDiff, func(q *printer) {
			q.source, q.qualify = source, names.qualify
			q.change(c)
		})}
		const around = 400 // the elements and the title of the part
		if room -= part.Text.size() + around + len(part.Field); room < 0 {
			break
		}
		part.Open = len(order) <= 5 && !c.Before.IsZero() && !c.After.IsZero() && part.Text.lines() <= 60
		p.Changes = append(p.Changes, part)
		shown++
	}
	rest := order[shown:]
	if len(rest) == 0 {
		return
	}
	named := 0
	size := maxPageNames
	p.Names = styled(maxPageNames+maxPagePart, func(q *printer) {
		for _, c := range rest {
			line := symbol(c) + " " + title(c)
			if size -= len(line) + 1; size < 0 {
				break
			}
			q.Line(line)
			named++
		}
	})
	p.Left = fmt.Sprintf("The differences of %s are omitted, to keep this page small.", phrase.Plural(len(rest), "change"))
	if n := len(rest) - named; n > 0 {
		p.Left += fmt.Sprintf(" %s are not listed here.", phrase.Plural(n, "change"))
	}
	p.Left += " " + all
}

// firstField returns the most important changed field: the first that rolls pods, or else the first
// that is not sensitive.
func firstField(c *object.PlannedChange) string {
	if symbol(c) != "~" && symbol(c) != "-/+" {
		return ""
	}
	first := -1
	for i := len(c.Fields) - 1; i >= 0; i-- {
		if x := &c.Fields[i]; !x.Sensitive && (first < 0 || x.Effect == "rolls" || c.Fields[first].Effect != "rolls") {
			first = i
		}
	}
	if first < 0 {
		return ""
	}
	x := &c.Fields[first]
	text := brief(lastName(x.Path), mostName/2) + " " + briefValue(x.Before) + " -> " + briefValue(x.After)
	if more := len(c.Fields) - 1; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// lastName returns the last element of a path: image for pod.container["web"].image.
func lastName(path string) string {
	if _, field, ok := strings.CutLast(path, "."); ok && !strings.Contains(field, `"`) {
		return field
	}
	return path
}

// briefValue returns a value, shortened for a title.
func briefValue(v any) string {
	if s, ok := v.(string); ok && len(s) > mostName {
		v = s[:mostName]
	}
	return brief(notation.Value(v), mostName/3)
}
