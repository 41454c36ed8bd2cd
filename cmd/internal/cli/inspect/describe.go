package inspect

import (
	"context"
	"fmt"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/view"
)

// DescribeCmd is `berth describe`.
type DescribeCmd struct {
	cli.NamespaceFlags
	cli.JSONFlag
	lookup.SelectorFlag
	Objects []string `arg:"" name:"object" complete:"object" help:"Objects to describe, such as deployment/web, node/n1 or \"deployment web\". With --labels, give a kind such as pods."`
}

// Run shows objects with their pods and events.
func (c *DescribeCmd) Run(s *cli.Session) error {
	cl, refs, err := lookup.NamedObjects(s, c.Objects, c.NamespaceFlags, c.Selector)
	if err != nil {
		return err
	}
	for i, ref := range refs {
		if i > 0 && !c.JSON {
			fmt.Fprintln(s.Stdout)
		}
		if err := c.describe(s, cl, ref); err != nil {
			return err
		}
	}
	return nil
}

func (c *DescribeCmd) describe(s *cli.Session, cl *client.Client, ref object.Ref) error {
	if c.JSON {
		o, err := cl.Get(s.Ctx, ref)
		if err != nil {
			return lookup.WithNames(s, cl, ref, err)
		}
		return s.JSON(o)
	}
	d, err := Describe(s.Ctx, s, cl, ref)
	if err != nil {
		return err
	}
	return view.Describe(s.Stdout, d, s.Style(s.Stdout))
}

// Describe returns an object with its pods, and the events of all of them. If only those cannot be read, it
// returns the object along with the error.
func Describe(ctx context.Context, s *cli.Session, cl *client.Client, ref object.Ref) (view.Description, error) {
	d := view.Description{Now: time.Now()}
	owned := startOwned(ctx, cl, ref)
	related := listRead[*object.Event](ctx, cl, object.KindEvent, client.ListOptions{Of: ref}).start()
	templates := listRead[*object.Template](ctx, cl, object.KindTemplate, client.ListOptions{Namespace: ref.Namespace, Of: ref})
	if len(owned) > 0 || ref.Kind.Type() != "" {
		templates.start()
	}
	o, err := cl.Get(ctx, ref)
	if err != nil {
		return d, lookup.WithNames(s, cl, ref, err)
	}
	d.Object = o
	about := map[object.Ref]bool{ref: true}
	if ref.Kind.Type() != "" {
		if about, err = describeInstance(ctx, cl, ref, &d); err != nil {
			return d, err
		}
	}
	for _, list := range owned {
		objects, err := list()
		if err != nil {
			return d, err
		}
		for _, x := range objects { // They are filtered here too, because older masters ignore Of.
			pod, isPod := x.(*object.Pod)
			if about[x.Head().Owner] || isPod && ref.Kind == object.KindNode && pod.Spec.Node == ref.Name {
				about[x.Ref()] = true
				if isPod {
					d.Pods = append(d.Pods, pod)
				}
			}
		}
	}
	if err := expand(d.Pods, templates); err != nil {
		return d, err
	}
	events, err := related()
	if err != nil {
		return d, err
	}
	for _, e := range events {
		if about[e.Spec.About] {
			d.Events = append(d.Events, e)
		}
	}
	return d, nil
}

// startOwned starts a list of each kind that an object owns directly or indirectly, and returns those of owners first.
func startOwned(ctx context.Context, cl *client.Client, ref object.Ref) (lists []read[[]object.Object]) {
	kind, below := ref.Kind.Owns(), client.ListOptions{Namespace: ref.Namespace, Of: ref, Rows: true}
	if ref.Kind == object.KindNode {
		kind, below.Node = object.KindPod, ref.Name
	}
	for ; kind != ""; kind = kind.Owns() { // no other kinds, since older masters may not know them
		lists = append(lists, listRead[object.Object](ctx, cl, kind, below).start())
	}
	return lists
}

// expand sets the templates of an object's pods that were listed as rows.
func expand(pods []*object.Pod, list read[[]*object.Template]) error {
	if len(pods) == 0 {
		return nil
	}
	templates, err := list()
	if err != nil {
		return err
	}
	byRef := map[object.Ref]*object.Template{}
	for _, t := range templates {
		byRef[t.Ref()] = t
	}
	for _, p := range pods {
		if t := byRef[object.Ref{Kind: object.KindTemplate, Namespace: p.Namespace, Name: p.Spec.Template}]; t != nil && p.Spec.Pod == nil {
			p.Spec.Pod = &t.Spec
		}
	}
	return nil
}
