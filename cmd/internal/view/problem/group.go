package problem

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// several is how many problems of one sort are listed separately.
const several = 4

// Group merges many problems of one sort into one.
func Group(list []Problem) (out []Problem) {
	sorts := map[string][]Problem{}
	for _, t := range list {
		sorts[t.sort] = append(sorts[t.sort], t)
	}
	for sort, all := range sorts {
		if sort == "" || len(all) <= several {
			out = append(out, all...)
		} else {
			out = append(out, merge(sort, all))
		}
	}
	slices.SortFunc(out, byUrgency)
	return out
}

// merge merges several problems into one: with the earliest start, the worst cause, and the
// rollback of the revision that they have in common.
func merge(sort string, all []Problem) Problem {
	slices.SortStableFunc(all, func(a, b Problem) int { return cmp.Or(cmp.Compare(a.Rank, b.Rank), cmp.Compare(a.At, b.At)) })
	t := all[0]
	subjects, harmed, last := make([]string, len(all)), 0, t.last
	for i := range all {
		subjects[i] = all[i].subject
		if i > 0 {
			t.Consequences = slices.Concat(t.Consequences, all[i].Consequences)
		}
		if all[i].Harm != "" {
			harmed++
		}
		if all[i].last != last {
			last = nil
		}
		if all[i].At > 0 && all[i].At < t.At {
			t.At, t.Since = all[i].At, all[i].Since
		}
	}
	slices.Sort(subjects)
	t.Key, t.Page = sort, ""
	t.Title = fmt.Sprintf("%d %s", len(all), sort)
	t.Why = phrase.FirstNames(subjects, 12) + ".\nThe first of them: " + t.Why
	if harmed > 1 {
		t.Harm = fmt.Sprintf("%s and similar problems: %d in total.", strings.TrimSuffix(t.Harm, "."), harmed)
	}
	t.Ways, t.last = nil, last
	if last == nil {
		t.Changed, t.Fields = "", nil
		return t
	}
	t.Ways = t.undoLast
	return t
}
