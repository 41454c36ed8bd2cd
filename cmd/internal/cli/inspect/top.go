package inspect

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/view"
)

// TopCmd is `berth top`.
type TopCmd struct {
	Pods  TopPodsCmd  `cmd:"" aliases:"pod,po" help:"Show the CPU and memory usage of pods, with their requests and limits."`
	Nodes TopNodesCmd `cmd:"" aliases:"node,no" help:"Show the total usage and requests of the pods on each node, with the node's capacity."`
}

// Help returns the details for --help.
func (TopCmd) Help() string {
	return "CPU usage is averaged over five seconds, or over two on nodes with autoscaled pods. Memory usage excludes reclaimable page cache. The nodes' metrics report the same values."
}

// topFlags are the flags of both commands.
type topFlags struct {
	cli.JSONFlag
	lookup.SelectorFlag
	SortBy string `enum:"name,cpu,memory" default:"name" placeholder:"COLUMN" help:"Sort by name, cpu or memory. The highest usage comes first."`
}

// TopPodsCmd is `berth top pods`.
type TopPodsCmd struct {
	cli.NamespaceFlags
	topFlags
	Names []string `arg:"" optional:"" complete:"pod" help:"Show only the pods with these names."`
	Stack string   `complete:"stack" placeholder:"NAME" help:"Show only the pods of this stack."`
}

// Run shows pods. Names that do not exist are an error, printed after the pods that do.
func (c *TopPodsCmd) Run(s *cli.Session) error {
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	namespace, err := s.Namespace(c.NamespaceFlags)
	if err != nil {
		return err
	}
	u, err := cl.Usage(s.Ctx, client.ListOptions{Namespace: namespace, Selector: c.Selector, Stack: c.Stack}, true)
	if err != nil {
		return err
	}
	if len(u.Pods) == 0 { // the list returns an error if the client may not read them
		if _, err := cl.List(s.Ctx, object.KindPod, client.ListOptions{Namespace: namespace, Rows: true}); err != nil {
			return err
		}
	}
	list, missing := selectNamed(u.Pods, c.Names, object.Ref{Kind: object.KindPod, Namespace: namespace}, func(p object.PodUsage) string { return p.Name }, "does not exist, or has ended")
	SortUsage(list, c.SortBy, func(p object.PodUsage) *object.Resource { return p.Used })
	switch {
	case c.JSON:
		err = s.JSON(object.Usage{Nodes: u.Nodes, Pods: list})
	case len(list) > 0:
		err = view.PodUsage(s.Stdout, list, namespace == "", s.TableStyle(false))
	case missing == nil && namespace != "":
		fmt.Fprintf(s.Stderr, "No pods run in the namespace %s.\n", namespace)
	case missing == nil:
		fmt.Fprintln(s.Stderr, "No pods run.")
	}
	return errors.Join(err, missing)
}

// TopNodesCmd is `berth top nodes`.
type TopNodesCmd struct {
	topFlags
	Names []string `arg:"" optional:"" complete:"node" help:"Show only the nodes with these names."`
	Wide  bool     `help:"Also show the usage and capacity of the whole machine."`
}

// Run shows nodes. Names that do not exist are an error, printed after the nodes that do.
func (c *TopNodesCmd) Run(s *cli.Session) error {
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	u, err := cl.Usage(s.Ctx, client.ListOptions{Selector: c.Selector}, false)
	if err != nil {
		return err
	}
	if len(u.Nodes) == 0 {
		if _, err := cl.List(s.Ctx, object.KindNode, client.ListOptions{Rows: true}); err != nil {
			return err
		}
	}
	list, missing := selectNamed(u.Nodes, c.Names, object.Ref{Kind: object.KindNode}, func(n object.NodeUsage) string { return n.Node }, "does not exist")
	SortUsage(list, c.SortBy, func(n object.NodeUsage) *object.Resource { return n.Used })
	switch {
	case c.JSON:
		err = s.JSON(object.Usage{Nodes: list})
	case len(list) > 0:
		err = view.NodeUsage(s.Stdout, list, s.TableStyle(c.Wide))
	case missing == nil:
		fmt.Fprintln(s.Stderr, "There are no nodes.")
	}
	return errors.Join(err, missing)
}

// selectNamed returns the elements with the given names, or all if there are none, and an error for
// the names that do not exist. missingIs is its message.
func selectNamed[T any](list []T, names []string, of object.Ref, name func(T) string, missingIs string) ([]T, error) {
	out := []T{}
	there := make([]string, 0, len(list))
	for _, x := range list {
		there = append(there, name(x))
		if len(names) == 0 || slices.Contains(names, name(x)) {
			out = append(out, x)
		}
	}
	var missing []error
	for _, n := range names {
		if !slices.Contains(there, n) {
			of.Name = n
			e := &object.Error{Code: object.CodeNotFound, Ref: of, Message: missingIs}
			if len(there) > 0 {
				e.Hint = lookup.Suggest(n, there)
			}
			missing = append(missing, e)
		}
	}
	return out, errors.Join(missing...)
}

// SortUsage sorts by usage, the highest first and unknown values last. The masters have already
// sorted by name.
func SortUsage[T any](list []T, by string, used func(T) *object.Resource) {
	if by == "name" {
		return
	}
	amount := func(x T) int64 {
		switch r := used(x); {
		case r == nil:
			return -1
		case by == "cpu":
			return int64(r.CPU)
		default:
			return int64(r.Memory)
		}
	}
	slices.SortStableFunc(list, func(a, b T) int { return cmp.Compare(amount(b), amount(a)) })
}
