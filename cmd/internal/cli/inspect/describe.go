package inspect

import (
	"cmp"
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
	all, incomplete := readRelated(ctx, cl, ref)
	if len(all) == 0 {
		return d, lookup.WithNames(s, cl, ref, incomplete)
	}
	d.Object = all[0].Object
	about, templates := map[object.Ref]bool{ref: true}, map[object.Ref]*object.PodTemplate{}
	if ref.Kind.Type() != "" {
		var err error
		if about, err = describeInstance(ctx, cl, ref, &d); err != nil {
			return d, err
		}
	}
	for _, item := range all[1:] { // They are filtered here too, because older masters ignore Of.
		switch x := item.Object.(type) {
		case *object.Pod:
			if about[x.Owner] || ref.Kind == object.KindNode && x.Spec.Node == ref.Name {
				about[x.Ref()], d.Pods = true, append(d.Pods, x)
			}
		case *object.Template:
			templates[x.Ref()] = &x.Spec
		case *object.Event:
			if about[x.Spec.About] {
				d.Events = append(d.Events, x)
			}
		default:
			about[x.Ref()] = about[x.Head().Owner]
		}
	}
	for _, p := range d.Pods {
		p.Spec.Pod = cmp.Or(p.Spec.Pod, templates[object.Ref{Kind: object.KindTemplate, Namespace: p.Namespace, Name: p.Spec.Template}])
	}
	return d, incomplete
}

// readRelated returns an object, what it owns with the owners first, the templates of its pods, and the events. After
// an error, it returns what it has read until then.
func readRelated(ctx context.Context, cl *client.Client, ref object.Ref) ([]object.Any, error) {
	var kinds []object.Kind
	for k := ref.Kind.Owns(); k != ""; k = k.Owns() {
		kinds = append(kinds, k)
	}
	below := client.ListOptions{Namespace: ref.Namespace, Of: ref}
	if ref.Kind == object.KindNode {
		kinds, below.Node = append(kinds, object.KindPod), ref.Name
	}
	if len(kinds) > 0 {
		kinds = append(kinds, object.KindTemplate)
	}
	kinds = append(kinds, object.KindEvent)
	page, err := cl.Related(ctx, ref, kinds...)
	if err == nil {
		return page.Items, nil
	}
	if !slices.Contains([]object.Code{object.CodeNotFound, object.CodeForbidden, object.CodeInvalid}, object.CodeOf(err)) {
		return nil, err
	}
	// The masters may be older, or the user may be allowed to read only a part.
	o, err := cl.Get(ctx, ref)
	if err != nil {
		return nil, err
	}
	all := []object.Any{{Object: o}}
	for _, k := range kinds {
		if k == object.KindTemplate { // These pods come with theirs, and a grant for their workload does not cover templates.
			continue
		}
		if k == object.KindEvent {
			below.Namespace = ""
		}
		if page, err = cl.List(ctx, k, below); err != nil {
			break
		}
		all = append(all, page.Items...)
	}
	return all, err
}
