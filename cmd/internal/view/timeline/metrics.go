package timeline

import (
	"fmt"

	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// metric defines one chart.
type metric struct {
	title    string
	class    string  // in the style sheet of the image
	least    float64 // the lowest top of its axis
	value    func(*bucket) (v float64, known bool)
	label    func(float64) string // of its axis
	describe func(*bucket) string
}

const mebibyte = 1 << 20

var metrics = []metric{
	{
		title: "Requests per minute", class: "values", least: 2, label: number,
		value:    func(b *bucket) (float64, bool) { return float64(b.Requests) / float64(b.minutes), true },
		describe: func(b *bucket) string { return phrase.Plural(int(b.Requests), "request") },
	},
	{
		title: "Errors per minute", class: "errors", least: 2, label: number,
		value:    func(b *bucket) (float64, bool) { return float64(b.Failed()) / float64(b.minutes), true },
		describe: (*bucket).errors,
	},
	{
		title: "Latency, 95th percentile", class: "values", least: 0.002, label: seconds,
		value: func(b *bucket) (float64, bool) { return b.Latency(0.95).Seconds(), b.Latency(0.95) > 0 },
		describe: func(b *bucket) string {
			if b.Latency(0.95) == 0 {
				return "no responses"
			}
			text := seconds(b.Latency(0.95).Seconds()) + ", median " + seconds(b.Latency(0.5).Seconds())
			if b.Abandoned > 0 {
				text += fmt.Sprintf("; %d unanswered", b.Abandoned)
			}
			return text
		},
	},
	{
		title: "CPU cores", class: "values", least: 0.02, label: number,
		value:    func(b *bucket) (float64, bool) { return float64(b.peak.CPU) / 1000, b.measured > 0 },
		describe: func(b *bucket) string { return b.usage(number(float64(b.peak.CPU) / 1000)) },
	},
	{
		title: "Memory in MiB", class: "values", least: 2, label: func(v float64) string { return fmt.Sprintf("%.0f", v) },
		value:    func(b *bucket) (float64, bool) { return float64(b.peak.Memory) / mebibyte, b.measured > 0 },
		describe: func(b *bucket) string { return b.usage(b.peak.Memory.Human()) },
	},
}

func (b *bucket) errors() string {
	failed := b.Failed()
	if failed == 0 {
		return "no errors"
	}
	text := fmt.Sprintf("%s, %s %% of requests", phrase.Plural(int(failed), "error"), number(100*float64(failed)/float64(max(b.Requests, failed))))
	if b.Abandoned > 0 {
		text += fmt.Sprintf("; %d unanswered", b.Abandoned)
	}
	return text
}

func (b *bucket) usage(peak string) string {
	switch b.measured {
	case 0:
		return "not measured"
	case 1:
		return peak
	}
	return "up to " + peak
}

// number returns a number with three digits.
func number(v float64) string {
	switch {
	case v >= 999_500:
		return fmt.Sprintf("%.3gM", v/1e6)
	case v >= 999.5:
		return fmt.Sprintf("%.3gk", v/1e3)
	}
	return fmt.Sprintf("%.3g", v)
}

func seconds(v float64) string {
	if v >= 0.9995 {
		return number(v) + " s"
	}
	return number(v*1000) + " ms"
}
