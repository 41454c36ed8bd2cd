package stack

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
)

// AwaitDrained waits until no pod that can move is left on a node.
func AwaitDrained(ctx context.Context, s *cli.Session, cl *client.Client, node string, quiet bool) error {
	return awaitDrained(ctx, s, cl, node, quiet, false)
}

// awaitDrained suggests moving the node's volumes, unless the drain was asked to do that.
func awaitDrained(ctx context.Context, s *cli.Session, cl *client.Client, node string, quiet, withVolumes bool) error {
	out := s.Stdout
	if quiet {
		out = io.Discard
	}
	began := time.Now()
	budgets := &drainBudgets{Budgets: lookup.Budgets{Client: cl}, node: node}
	var mu sync.Mutex // for out
	say := func(text string) {
		mu.Lock()
		defer mu.Unlock()
		fmt.Fprintf(out, "%s: %s\n", node, text)
	}
	var reporter sync.WaitGroup
	waiting, stop := context.WithCancel(ctx)
	if !quiet {
		reporter.Go(func() { budgets.report(waiting, say) })
	}
	d, err := cl.AwaitDrained(ctx, node, func(left int) { say(cli.Plural(left, "pod") + " left") })
	stop()
	reporter.Wait()
	switch {
	case err == nil:
		if len(d.Tied) > 0 {
			fmt.Fprintf(out, "%s: not moved, since their data is there: %s\n", node, strings.Join(d.Tied, ", "))
		}
		if len(d.Unowned) > 0 {
			fmt.Fprintf(out, "%s: not moved, since no workload would replace them: %s\n", node, strings.Join(d.Unowned, ", "))
		}
		if !withVolumes {
			fmt.Fprint(out, suggestMoves(s, cl, node))
		}
		fmt.Fprintf(out, "%s is drained. To schedule pods on it again: berth node uncordon %s\n", node, node)
		return nil
	case s.Ctx.Err() != nil:
		fmt.Fprintf(s.Stderr, "\nInterrupted. The drain continues; end it with: berth node uncordon %s\n", node)
		return cli.ExitCode(cli.ExitError)
	case ctx.Err() != nil && len(d.Runs) > 0:
		return budgets.explain(s.Ctx, &object.Error{Code: object.CodeTimeout, Ref: object.Ref{Kind: object.KindNode, Name: node}, Message: fmt.Sprintf("%s left after %s, of which these run to their end: %s", cli.Plural(d.Left, "pod"), object.Duration(time.Since(began).Round(time.Second)), strings.Join(d.Runs, ", ")),
			Hint: "A drain waits for the runs of jobs. To stop one immediately: berth delete -n NAMESPACE POD"})
	case ctx.Err() != nil:
		return budgets.explain(s.Ctx, &object.Error{Code: object.CodeTimeout, Ref: object.Ref{Kind: object.KindNode, Name: node}, Message: fmt.Sprintf("%s left after %s", cli.Plural(d.Left, "pod"), object.Duration(time.Since(began).Round(time.Second))),
			Hint: "Their replacements may fit on no other node. See: berth get pods -A, and berth why POD."})
	}
	return err
}
