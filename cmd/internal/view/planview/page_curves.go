package planview

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// Curve is the readiness of a workload during the rollout, as the parts of a drawing with a
// width and height of 100.
type Curve struct {
	Name, Lowest string
	Moves        string  // when its pods start and stop, as text
	Level        string  // alarm: it is destroyed; warning: its readiness falls
	Ready        string  // path of the line for ready pods; empty in plans of older versions
	Updated      string  // path of the area for the new pods among them
	From, Width  float64 // when its pods start and stop
}

// mostCurves is how many workloads the page draws.
const mostCurves = 300

// moving is the forecast for the pods of one workload.
type moving struct {
	ref      object.Ref
	from, to object.Duration // of the first and the last start or stop
	want     int             // at the end
	points   []object.ReadinessPoint
	lowest   *object.Availability
	gone     bool
}

// movings returns the workloads whose pods start or stop: first those whose readiness falls, then
// destroyed ones, and then in the order of the rollout.
func movings(plan *object.Plan) []*moving {
	f := &plan.Forecast
	byRef := map[object.Ref]*moving{}
	var list []*moving
	for _, s := range f.Steps {
		if s.Op != object.StepStart && s.Op != object.StepStop {
			continue
		}
		m := byRef[s.Workload]
		if m == nil {
			m = &moving{ref: s.Workload, from: s.At}
			byRef[s.Workload] = m
			list = append(list, m)
		}
		m.to, m.want = s.At, s.Want
	}
	for _, c := range f.Readiness {
		if m := byRef[c.Workload]; m != nil {
			m.points = c.Points
		}
	}
	for i := range f.Lowest {
		if m := byRef[f.Lowest[i].Workload]; m != nil {
			m.lowest = new(f.Lowest[i].Serving())
		}
	}
	for i := range plan.Changes {
		if m := byRef[plan.Changes[i].Ref]; m != nil {
			m.gone = plan.Changes[i].Op() == object.OpDelete
		}
	}
	rank := func(m *moving) int {
		switch {
		case m.falls():
			return 0
		case m.gone:
			return 1
		}
		return 2
	}
	slices.SortStableFunc(list, func(a, b *moving) int { return cmp.Or(rank(a)-rank(b), cmp.Compare(a.from, b.from)) })
	return list
}

// falls reports whether the workload is kept, but not fully ready at some time.
func (m *moving) falls() bool { return !m.gone && m.lowest != nil && m.lowest.Ready < m.lowest.Want }

// curves adds a drawing of the ready pods for each workload.
func (p *Page) curves(plan *object.Plan) {
	whole := max(plan.Forecast.Duration.D(), time.Second)
	p.Until = "+" + phrase.RoundUp(whole)
	list := movings(plan)
	if len(list) > mostCurves {
		p.Rest = fmt.Sprintf("%s are not drawn.", phrase.Plural(len(list)-mostCurves, "more workload"))
		list = list[:mostCurves]
	}
	namespaces := map[string]bool{}
	for _, m := range list {
		namespaces[m.ref.Namespace] = true
	}
	for _, m := range list {
		name := m.ref.Address()
		if len(namespaces) > 1 {
			name += " in " + m.ref.Namespace
		}
		c := Curve{Name: brief(name, mostName), Moves: fmt.Sprintf("pods start and stop from +%s to +%s", phrase.Duration(m.from.D()), phrase.Duration(m.to.D()))}
		c.From = alongPercent(m.from.D(), whole)
		c.Width = round(max(0.5, alongPercent(m.to.D(), whole)-c.From))
		switch {
		case m.gone:
			c.Level, c.Lowest = "alarm", "destroyed at +"+phrase.Duration(m.from.D())
		case m.ref.Kind == object.KindJob:
			c.Lowest, m.points = "runs to completion", nil
		case m.falls():
			c.Level, c.Lowest = "warning", fmt.Sprintf("%d/%d at +%s", m.lowest.Ready, m.lowest.Want, phrase.Duration(m.lowest.At.D()))
		case m.lowest != nil:
			c.Lowest = fmt.Sprintf("%d/%d throughout", m.lowest.Ready, m.lowest.Want)
		default:
			c.Lowest = fmt.Sprintf("new, %s", phrase.Plural(m.want, "pod"))
		}
		c.draw(m.points, whole)
		p.Curves = append(p.Curves, c)
	}
	without := func(c Curve) bool { return c.Ready == "" }
	p.Legend = "The line shows the ready pods, the filled area the new ones among them."
	if slices.ContainsFunc(p.Curves, without) {
		p.Legend += " Without a line, the filled area shows when pods start and stop."
	}
	if !slices.ContainsFunc(p.Curves, func(c Curve) bool { return !without(c) }) {
		p.Legend = "The filled area shows when pods start and stop."
	}
}

// draw sets the paths of a workload's curve.
func (c *Curve) draw(points []object.ReadinessPoint, whole time.Duration) {
	if len(points) == 0 {
		return
	}
	most := 1
	for _, x := range points {
		most = max(most, x.Ready, x.Want)
	}
	path := func(of func(object.ReadinessPoint) int) string {
		var b strings.Builder
		last := ""
		for i, x := range points {
			y := strconv.Itoa(100 - of(x)*100/most)
			switch {
			case i == 0:
				b.WriteString("M0 " + y)
			case y != last:
				b.WriteString("H" + strconv.FormatFloat(alongPercent(x.At.D(), whole), 'f', -1, 64) + "V" + y)
			}
			last = y
		}
		return b.String() + "H100"
	}
	c.Ready = path(func(x object.ReadinessPoint) int { return x.Ready })
	if slices.ContainsFunc(points, func(x object.ReadinessPoint) bool { return x.Updated > 0 }) {
		c.Updated = path(func(x object.ReadinessPoint) int { return x.Updated }) + "V100H0Z"
	}
}

// alongPercent returns a time as a percentage of the whole, 100 at most.
func alongPercent(at, whole time.Duration) float64 {
	return round(min(100, float64(at)*100/float64(whole)))
}

// round rounds to one decimal, which is enough for a drawing.
func round(x float64) float64 { return math.Round(x*10) / 10 }
