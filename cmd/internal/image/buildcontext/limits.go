package buildcontext

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// limits bound a context, which each plan hashes and each build copies.
type limits struct {
	files int // including directories and links
	size  object.Bytes
}

var defaultLimits = limits{files: 200_000, size: 4 << 30}

// size returns what an entry counts towards the limit.
func (e *entry) size() int64 {
	if !e.isFile() || e.omitted() {
		return 0
	}
	return e.info.Size()
}

func (t *tree) checkSize() error {
	var total object.Bytes
	for _, e := range t.entries {
		total += object.Bytes(e.size())
	}
	if total <= t.limits.size {
		return nil
	}
	largest := t.largest((*entry).size, func(n int64) string { return object.Bytes(n).Human() })
	return refusal(t.limitHint(), "the build context %s has %s, and the limit is %s; its largest parts are %s", t.dir, total.Human(), t.limits.size.Human(), largest)
}

func (t *tree) tooManyFiles() error {
	largest := t.largest(func(*entry) int64 { return 1 }, func(n int64) string { return fmt.Sprint(n) })
	return refusal(t.limitHint(), "the build context %s has more than the limit of %d files; most of those counted are in %s", t.dir, t.limits.files, largest)
}

func (t *tree) limitHint() string {
	return "Add what the build does not need to " + t.rules.file + ", or choose a smaller context."
}

// largest lists the three top-level directories or files with the most weight.
func (t *tree) largest(weight func(*entry) int64, format func(int64) string) string {
	sums := map[string]int64{}
	for _, e := range t.entries {
		top, _, _ := strings.Cut(e.path, "/")
		sums[top] += weight(e)
	}
	names := slices.SortedFunc(maps.Keys(sums), func(a, b string) int {
		return cmp.Or(cmp.Compare(sums[b], sums[a]), cmp.Compare(a, b))
	})
	var parts []string
	for _, name := range names[:min(len(names), 3)] {
		parts = append(parts, fmt.Sprintf("%q (%s)", name, format(sums[name])))
	}
	return strings.Join(parts, ", ")
}
