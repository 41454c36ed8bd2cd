package timeline

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/go-analyze/charts/chartdraw"
)

// These sizes are in pixels.
const (
	chartHeight       = 130
	narrowest, widest = 200, 2000
	timeLabelWidth    = 70
)

// chartStyle repeats the colors of the page, because an image cannot use the page's style sheet.
const chartStyle = `
svg { --soft: #566573; --line: #dde2e6; --accent: #2f6288; --failing: #b3261e; }
@media (prefers-color-scheme: dark) { svg { --soft: #9aa8b5; --line: #2b3640; --accent: #78aed3; --failing: #ff8a7d; } }
path { fill: none; }
text { fill: var(--soft); font: 11px system-ui, sans-serif; }
.values { color: var(--accent); }
.errors { color: var(--failing); }
.values.fill, .errors.fill { fill: currentColor; fill-opacity: .22; }
.values.stroke, .errors.stroke { stroke: currentColor; stroke-width: 1.5; stroke-linejoin: round; }
path.axis { stroke: var(--line); }
path.release { stroke: var(--soft); stroke-dasharray: 3 3; }
`

// chart is an image, with what a browser needs to show the values under its pointer.
type chart struct {
	Title   string   `json:"title"`
	Summary string   `json:"summary"`
	Values  []string `json:"values"` // for each step
	SVG     string   `json:"svg"`    // it contains no text of users
	// Left and Width place the plot within the image, as shares of the image's width.
	Left  float64 `json:"left"`
	Width float64 `json:"width"`
}

// styled returns a style that chartStyle defines. Its colors only decide what the library draws.
func styled(class string) chartdraw.Style {
	return chartdraw.Style{ClassName: class, StrokeColor: chartdraw.ColorBlack, StrokeWidth: 1, FontStyle: chartdraw.FontStyle{FontSize: 9}}
}

func (m metric) chart(x *series, releases []mark, width int) (chart, error) {
	width = min(max(width, narrowest), widest)
	out := chart{Title: m.title, Summary: m.describe(&x.total)}
	for i := range x.buckets {
		out.Values = append(out.Values, m.describe(&x.buckets[i]))
	}
	areas, highest := m.areas(x)
	top := roundUp(max(highest, m.least))
	line := func(class string, xs, ys []float64) chartdraw.Series {
		return chartdraw.ContinuousSeries{Style: styled(class), XValues: xs, YValues: ys}
	}
	hidden := chartdraw.Style{Hidden: true}
	c := chartdraw.Chart{
		Width: width, Height: chartHeight,
		Background:     chartdraw.Style{ClassName: "none", Padding: chartdraw.Box{Top: 12, Left: 1, Right: 8, Bottom: 2, IsSet: true}},
		Canvas:         chartdraw.Style{ClassName: "none"},
		XAxis:          chartdraw.XAxis{Style: styled("axis"), Ticks: timeTicks(x, width), GridMajorStyle: hidden, GridMinorStyle: hidden},
		YAxis:          chartdraw.YAxis{Style: styled("axis"), GridMajorStyle: hidden, GridMinorStyle: hidden},
		YAxisSecondary: chartdraw.YAxis{Style: hidden},
	}
	for _, y := range []float64{0, top / 2, top} {
		c.YAxis.Ticks = append(c.YAxis.Ticks, chartdraw.Tick{Value: y, Label: m.label(y)})
		c.Series = append(c.Series, line("axis", []float64{0, 1}, []float64{y, y}))
	}
	c.Series = append(c.Series, areas...)
	for _, r := range releases {
		c.Series = append(c.Series, line("release", []float64{r.Share, r.Share}, []float64{0, top}))
	}
	c.Elements = []chartdraw.Renderable{func(_ chartdraw.Renderer, plot chartdraw.Box, _ chartdraw.Style) {
		out.Left, out.Width = float64(plot.Left)/float64(width), float64(plot.Width())/float64(width)
	}}
	var svg strings.Builder
	err := c.Render(chartdraw.SVGWithCSS(chartStyle, ""), &svg)
	out.SVG = svg.String()
	return out, err
}

// areas returns a stepped area for each run of known values.
func (m metric) areas(x *series) (areas []chartdraw.Series, highest float64) {
	var run *chartdraw.ContinuousSeries
	steps := float64(len(x.buckets))
	for i := range x.buckets {
		v, known := m.value(&x.buckets[i])
		if !known {
			run = nil
			continue
		}
		if run == nil {
			run = &chartdraw.ContinuousSeries{Style: styled(m.class)}
			run.Style.FillColor = chartdraw.ColorBlack
			areas = append(areas, run)
		}
		run.XValues = append(run.XValues, float64(i)/steps, float64(i+1)/steps)
		run.YValues = append(run.YValues, v, v)
		highest = max(highest, v)
	}
	return areas, highest
}

// roundUp returns the next round number whose half is round too.
func roundUp(v float64) float64 {
	unit := 2 * math.Pow(10, math.Floor(math.Log10(v)))
	return math.Ceil(v/unit) * unit
}

// timeTicks returns as many round times of day as fit. The ticks without labels are the ends of the axis.
func timeTicks(x *series, width int) []chartdraw.Tick {
	shortest := int(x.to.Sub(x.from).Minutes()) * timeLabelWidth / width
	intervals := []int{5, 10, 15, 30, 60, 120, 180, 360, 720} // minutes
	i, _ := slices.BinarySearch(intervals, shortest)
	interval := intervals[min(i, len(intervals)-1)]
	ticks := []chartdraw.Tick{{Value: 0}}
	for at := x.from.Local(); at.Before(x.to); at = at.Add(time.Minute) {
		isRound := (at.Hour()*60+at.Minute())%interval == 0
		fits := x.share(at)*float64(width) > timeLabelWidth/3
		if isRound && fits {
			ticks = append(ticks, chartdraw.Tick{Value: x.share(at), Label: at.Format("15:04")})
		}
	}
	return append(ticks, chartdraw.Tick{Value: 1})
}
