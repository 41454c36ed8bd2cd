package table

import (
	"cmp"
	"slices"
)

// Median combines several measurements of a row. Each cell gets the median of its values, or else the first value that
// is incomplete, so that a failure in one round stays visible.
func Median(rounds []Row) Row {
	row, byWork := Row{Name: rounds[0].Name, Title: rounds[0].Title}, map[string][]Line{}
	for _, r := range rounds {
		row.Seconds += r.Seconds
		for _, l := range r.Lines {
			if byWork[l.Work] = append(byWork[l.Work], l); len(byWork[l.Work]) == 1 {
				row.Lines = append(row.Lines, l)
			}
		}
	}
	for i := range row.Lines {
		var release, build, peer []Value
		l := &row.Lines[i]
		for _, x := range byWork[l.Work] {
			release, build, peer = append(release, x.Release), append(build, x.Build), append(peer, x.Peer)
		}
		l.Release, l.Build, l.Peer = median(release), median(build), median(peer)
	}
	return row
}

func median(values []Value) Value {
	if i := slices.IndexFunc(values, func(v Value) bool { return v.State != Measured }); i >= 0 {
		return values[i]
	}
	slices.SortFunc(values, func(a, b Value) int { return cmp.Compare(a.Number, b.Number) })
	return values[len(values)/2]
}
