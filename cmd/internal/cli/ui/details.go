package ui

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli/inspect"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/view"
	"github.com/berthdev/berth/cmd/internal/view/dashboard"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/planview"
	"github.com/berthdev/berth/cmd/internal/view/problem"
)

const (
	// detailsTime is how long the page waits for a section about an object.
	detailsTime = 20 * time.Second
	// logTail is how many lines of a container's log the page shows, and logPods for how many pods
	// of a workload.
	logTail, logPods = 20, 5
)

// section is a part of the details of an object.
type section struct {
	title string
	show  func(io.Writer) error
}

// Details calls each with the sections about an object: first with all titles in order, then with
// each section when it is ready. A section that fails has the error as its text.
func (d *feed) Details(ctx context.Context, name string, each func(dashboard.Section) error) error {
	ref, err := object.ParseRef(name)
	if err != nil {
		return err
	}
	if !slices.Contains(problem.Kinds(object.Format), ref.Kind) {
		return object.Errorf(object.CodeForbidden, ref, "is not shown in the web UI")
	}
	ctx, cancel := context.WithTimeout(ctx, detailsTime)
	defer cancel()
	sections := d.sections(ctx, d.connection(), ref)
	for _, x := range sections {
		if err := each(dashboard.Section{Title: x.title}); err != nil {
			return err
		}
	}
	var mu sync.Mutex // each is not called concurrently
	var g errgroup.Group
	for _, x := range sections {
		g.Go(func() error {
			s := dashboard.NewSection(x.title, x.show)
			mu.Lock()
			defer mu.Unlock()
			return each(s)
		})
	}
	return g.Wait()
}

// sections returns the sections about an object in the order of the page: the last decision of autoscaling, events,
// logs, explanations and the description.
func (d *feed) sections(ctx context.Context, cl *client.Client, ref object.Ref) []section {
	describe := sync.OnceValues(func() (view.Description, error) { return inspect.Describe(ctx, d.session, cl, ref) })
	described := func(show func(io.Writer, view.Description) error) func(io.Writer) error {
		return func(w io.Writer) error {
			about, err := describe()
			if err != nil {
				return err
			}
			return show(w, about)
		}
	}
	var out []section
	if d.isAutoscaled(ref) {
		out = append(out, section{"Why it has this many pods", described(func(w io.Writer, about view.Description) error {
			o, ok := about.Object.(object.Workload)
			if !ok {
				return nil
			}
			return view.Autoscaling(w, o, about.Pods, about.Now, display.Options{})
		})})
	}
	out = append(out, section{"Events", described(func(w io.Writer, about view.Description) error {
		if len(about.Events) == 0 {
			fmt.Fprintln(w, "no recent events")
			return nil
		}
		return view.Events(w, about.Events, about.Now, display.Options{})
	})})
	switch ref.Kind {
	case object.KindPod:
		out = append(out, section{"Last lines of the log", func(w io.Writer) error {
			pod, err := client.Get[*object.Pod](ctx, cl, ref)
			if err != nil {
				return err
			}
			return lastLines(ctx, cl, pod, w)
		}}, section{"Why it is on this node", func(w io.Writer) error {
			why, err := inspect.Explain(ctx, cl, ref)
			if err != nil {
				return err
			}
			if pod, err := client.Get[*object.Pod](ctx, cl, ref); err == nil {
				for _, text := range inspect.Disruptions(ctx, cl, pod) {
					fmt.Fprintf(w, "%s\n\n", text)
				}
			}
			return planview.Explanation(w, &why, display.Options{})
		}})
	default:
		if !ref.Kind.HasPods() {
			break
		}
		out = append(out, section{"Last lines of the logs", func(w io.Writer) error { return d.logsOf(ctx, cl, ref, w) }})
	}
	if ref.Kind.Rolls() {
		out = append(out, section{"What its rollout waits for", described(func(w io.Writer, about view.Description) error {
			o, ok := about.Object.(object.Workload)
			if !ok {
				return nil
			}
			return view.RolloutWhy(w, o, about.Pods, about.Now, display.Options{})
		})})
	}
	switch ref.Kind {
	case object.KindNode, object.KindDeployment, object.KindReplicaSet, object.KindPod:
		out = append(out, section{"Used and requested", described(func(w io.Writer, about view.Description) error { return usageOf(ctx, cl, about, w) })})
	}
	return append(out, section{"Description", described(func(w io.Writer, about view.Description) error { return view.Facts(w, about, display.Options{}) })})
}

func (d *feed) isAutoscaled(ref object.Ref) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return object.AutoscaleOf(d.mirror.Objects[ref]) != nil
}

// lastLines writes the end of the logs of a pod's containers.
func lastLines(ctx context.Context, cl *client.Client, pod *object.Pod, w io.Writer) error {
	if !lookup.HasStarted(pod, "") {
		fmt.Fprintln(w, "no container has started yet")
		return nil
	}
	for _, c := range pod.Status.Containers {
		if len(pod.Status.Containers) > 1 {
			fmt.Fprintf(w, "%s:\n", c.Name)
		}
		if c.Started.IsZero() {
			fmt.Fprintln(w, "has not started yet")
			continue
		}
		r, err := cl.Logs(ctx, pod.Ref(), client.LogOptions{Container: c.Name, Tail: logTail})
		if err != nil {
			return err
		}
		text, err := dashboard.LogText(r)
		r.Close()
		fmt.Fprint(w, cmp.Or(text, "the log is empty\n"))
		if err != nil {
			return err
		}
	}
	return nil
}

// usageOf writes the usage of an object's pods with their requests, the highest use of memory
// first.
func usageOf(ctx context.Context, cl *client.Client, about view.Description, w io.Writer) error {
	pods := about.Pods
	if p, ok := about.Object.(*object.Pod); ok {
		pods = []*object.Pod{p}
	}
	nodes, names := map[string]bool{}, map[string]bool{}
	for _, p := range pods {
		nodes[p.Spec.Node], names[p.Namespace+"/"+p.Name] = true, true
	}
	o := client.ListOptions{Namespace: about.Object.Head().Namespace, Stack: about.Object.Head().Stack}
	if len(nodes) == 1 {
		o.Node = pods[0].Spec.Node // only this node has to be asked
	}
	u, err := cl.Usage(ctx, o, true)
	if err != nil {
		return err
	}
	list := slices.DeleteFunc(u.Pods, func(p object.PodUsage) bool { return !names[p.Namespace+"/"+p.Name] })
	if len(list) == 0 {
		fmt.Fprintln(w, "no pod runs")
		return nil
	}
	inspect.SortUsage(list, "memory", func(p object.PodUsage) *object.Resource { return p.Used })
	return view.PodUsage(w, list, o.Namespace == "", display.Options{})
}

// logsOf writes the end of the logs of some pods of a workload, beginning with those that are not
// ready.
func (d *feed) logsOf(ctx context.Context, cl *client.Client, workload object.Ref, w io.Writer) error {
	pods := d.podsOf(workload)
	slices.SortFunc(pods, func(a, b *object.Pod) int {
		if a.Status.Ready != b.Status.Ready {
			if b.Status.Ready {
				return -1
			}
			return 1
		}
		return cmp.Compare(a.Name, b.Name)
	})
	for i, p := range pods {
		if i == logPods {
			fmt.Fprintf(w, "… and %d more pods\n", len(pods)-i)
			break
		}
		fmt.Fprintf(w, "%s, %s:\n", p.Name, view.PodStatus(p))
		if err := lastLines(ctx, cl, p, w); err != nil {
			fmt.Fprintln(w, err) // the other pods may work
		}
	}
	return nil
}
