package inspect

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/view"
)

// describeInstance adds to a description what an instance of a resource type consists of. It returns the
// objects whose events belong to it.
func describeInstance(ctx context.Context, cl *client.Client, ref object.Ref, d *view.Description) (map[object.Ref]bool, error) {
	parts, err := cl.Parts(ctx, ref)
	if err != nil {
		return nil, err
	}
	d.Parts, d.Pods = parts, parts.Pods
	about := map[object.Ref]bool{ref: true}
	for _, o := range parts.Objects {
		about[o.Ref()] = true
	}
	for _, p := range parts.Pods {
		about[p.Ref()], about[p.Owner] = true, true
	}
	return about, nil
}

// whyInstance prints the first thing that is wrong with an instance: with its controller, or with an
// object that it makes, as berth why explains that.
func (c *WhyCmd) whyInstance(s *cli.Session, cl *client.Client, ref object.Ref) error {
	parts, err := cl.Parts(s.Ctx, ref)
	if err != nil {
		return lookup.WithNames(s, cl, ref, err)
	}
	if c.JSON {
		return s.JSON(parts)
	}
	trouble := parts.Trouble(time.Now())
	if trouble != "" {
		fmt.Fprintf(s.Stdout, "%s.\n", trouble)
	}
	if r, err := object.ParseRef(parts.Controller); err == nil && !parts.Unattended.IsZero() {
		fmt.Fprintf(s.Stdout, "Its objects keep running unchanged. See: berth why -n %s %s/%s\n", r.Namespace, r.Kind, r.Name)
	}
	if o, how := parts.Wrong(); o != nil {
		fmt.Fprintf(s.Stdout, "%s is not healthy: %s\n\n", o.Head().DeclaredAt(), how)
		return c.why(s, cl, o.Ref())
	}
	for _, o := range parts.Objects {
		if x, ok := o.Object.(*object.Ingress); ok && x.Status.Message != "" {
			fmt.Fprintf(s.Stdout, "%s lacks: %s\n", x.DeclaredAt(), x.Status.Message)
			return nil
		}
	}
	switch ok, how := parts.Healthy(); {
	case len(parts.Planned) > 0:
		fmt.Fprintf(s.Stdout, "%s. Follow the revision with: berth rollout status --stack %s\n", how, parts.Of().Stack)
	case ok && trouble == "":
		ready := 0
		for _, p := range parts.Pods {
			if p.Status.Ready {
				ready++
			}
		}
		fmt.Fprintf(s.Stdout, "%s is healthy; %s ready.\n", ref, cli.Plural(ready, "pod"))
	case trouble == "":
		fmt.Fprintf(s.Stdout, "%s %s.\n", ref, how)
	}
	return nil
}

// readinessOf returns the ready pods of the instances in a namespace, or in all if that is empty. Kinds
// that the client may not read do not count.
func readinessOf(s *cli.Session, cl *client.Client, namespace string) *view.PartReadiness {
	out := new(view.PartReadiness)
	for _, k := range rollingKinds() {
		page, err := cl.List(s.Ctx, k, client.ListOptions{Namespace: namespace, Rows: true})
		if err != nil {
			continue
		}
		for _, o := range page.Items {
			out.Add(o.Object)
		}
	}
	return out
}

// rollingKinds returns the kinds of workloads that roll.
func rollingKinds() []object.Kind {
	return slices.DeleteFunc(slices.Clone(object.Workloads()), func(k object.Kind) bool { return !k.Rolls() })
}
