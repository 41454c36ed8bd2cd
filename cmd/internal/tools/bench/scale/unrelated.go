package scale

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/berthdev/berth/cmd/internal/tools/bench/load"
	"github.com/berthdev/berth/cmd/internal/tools/bench/table"
)

// unrelatedStacks compares the elapsed time of an apply of stacks with one pod each with that of a single stack
// that has as many deployments.
func unrelatedStacks(ctx context.Context, t *trial) error {
	n := max(t.size(20), 2)
	app := func(name string) string { return hclBlock("deployment", name, pod(name, 1, readinessProbe, "")) }
	return t.inCluster(ctx, shape{masters: 1, nodes: 10, mode: load.Live, delay: time.Second}, func(c *cluster) error {
		var together strings.Builder
		for i := range n {
			together.WriteString(app(fmt.Sprint("a", i)))
			name := fmt.Sprint("s", i)
			if err := c.writeStack("all/"+name, app(name)); err != nil {
				return err
			}
		}
		one, err := c.apply(ctx, "one", together.String())
		if err != nil {
			return err
		}
		args := []string{"-C", "all", "apply", "--all", "--auto-approve"}
		if !t.isRelease { // the release has no such flag
			args = append(args, "--parallelism", "20")
		}
		all, err := c.measure(ctx, "", time.Minute, func(ctx context.Context) error {
			_, err := c.berth(ctx, args...)
			return err
		})
		if err == nil {
			t.putGrowth("time", "stacks", [2]int{1, n}, [2]table.Value{measured(milliseconds(one.Wall)), all.total(all.Wall)}, 2)
		}
		return err
	})
}
