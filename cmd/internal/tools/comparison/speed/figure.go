package main

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cmd/internal/tools/bench/table"
)

// figure is one measurement of a cell of the table. A goal applies to its first value.
type figure struct {
	Work   string
	Values []quantity
}

func (f figure) text() string {
	var texts []string
	for _, q := range f.Values {
		texts = append(texts, q.Text(q.Unit))
	}
	return strings.Join(texts, "; ")
}

type quantity struct {
	table.Value
	Unit string
}

func measured(number float64, unit string) quantity {
	return quantity{table.Value{State: table.Measured, Number: number}, unit}
}

func seconds(d time.Duration) quantity { return measured(d.Seconds(), "s") }

func milliseconds(d time.Duration) quantity { return measured(1000*d.Seconds(), "ms") }

func megabytes(bytes uint64) quantity { return measured(float64(bytes)/(1<<20), "MB") }

// median returns the higher of the middle values if their number is even.
func median(values []quantity) quantity {
	slices.SortFunc(values, func(a, b quantity) int { return cmp.Compare(a.Number, b.Number) })
	return values[len(values)/2]
}

// medianTime repeats short work, and returns the median of the times that it reports.
func medianTime(times int, work func() (time.Duration, error)) (quantity, error) {
	var values []quantity
	for range times {
		took, err := work()
		if err != nil {
			return quantity{}, err
		}
		values = append(values, milliseconds(took))
	}
	return median(values), nil
}
