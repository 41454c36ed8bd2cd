package timeline

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

const mostPaths = 8

// pathLists has the paths of an ingress that deserve attention.
type pathLists struct {
	Period  string    `json:"period"`
	Failing []pathRow `json:"failing,omitempty"`
	Slowest []pathRow `json:"slowest,omitempty"`
}

type pathRow struct {
	Path string `json:"path"`
	Text string `json:"text"`
}

func (s *Subject) paths(all object.PathStatistics) *pathLists {
	if len(all.Paths) == 0 {
		return nil
	}
	out := &pathLists{Period: "These are the requests since " + s.survey.Clock(all.Since) + ", without redirects and 4xx responses."}
	for _, x := range highest(all.Paths, func(x object.PathSample) uint64 { return x.Failed }) {
		text := fmt.Sprintf("%d of %d failed, status %d", x.Failed, x.Requests(), x.Status)
		out.Failing = append(out.Failing, pathRow{display.OneLine(x.Path), text})
	}
	for _, x := range highest(all.Paths, meanWait) {
		text := fmt.Sprintf("%s on average, %s", max(time.Millisecond, meanWait(x).Round(time.Millisecond)), phrase.Plural(int(x.Requests()), "request"))
		out.Slowest = append(out.Slowest, pathRow{display.OneLine(x.Path), text})
	}
	return out
}

func meanWait(x object.PathSample) time.Duration {
	return x.Waited.D() / time.Duration(max(1, x.Requests()))
}

// highest returns the paths with the highest values above zero.
func highest[T uint64 | time.Duration](all []object.PathSample, value func(object.PathSample) T) []object.PathSample {
	list := slices.DeleteFunc(slices.Clone(all), func(x object.PathSample) bool { return value(x) == 0 })
	slices.SortStableFunc(list, func(a, b object.PathSample) int { return cmp.Compare(value(b), value(a)) })
	return list[:min(len(list), mostPaths)]
}
