package inspect

import (
	"fmt"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/view"
)

// getWatch is the state of `berth get -w`.
type getWatch struct {
	*GetCmd
	client *client.Client
	s      *cli.Session
	tables map[object.Kind]*view.ObjectTable
	shown  map[object.Ref]object.Object
	ready  view.PartReadiness // of instances of resource types
	seen   client.Mirror
}

// watch prints the existing objects, and then a line for each change until it is interrupted.
func (c *GetCmd) watch(s *cli.Session, cl *client.Client, asked []lookup.Request) error {
	o := client.WatchOptions{Selector: c.Selector, Stack: c.Stack, Namespace: asked[0].Namespace}
	for _, r := range asked {
		if !slices.Contains(o.Kinds, r.Kind) {
			o.Kinds = append(o.Kinds, r.Kind)
		}
		if r.Namespace != o.Namespace {
			o.Namespace = "" // all namespaces, since a watch has one or all
		}
	}
	if slices.ContainsFunc(asked, func(r lookup.Request) bool { return r.Kind.Base() == object.KindResource }) {
		for _, k := range rollingKinds() { // their tables have the ready pods of these
			if !slices.Contains(o.Kinds, k) {
				o.Kinds = append(o.Kinds, k)
			}
		}
	}
	w := getWatch{GetCmd: c, s: s, client: cl, tables: c.tables(s, asked), shown: map[object.Ref]object.Object{}}
	if err := c.addEntrance(s, cl, w.tables[object.KindIngress]); err != nil {
		return err
	}
	w.seen.Keep = func(o object.Object) bool {
		return slices.ContainsFunc(asked, func(r lookup.Request) bool { return r.Includes(o) && !c.hides(r, o) })
	}
	err := cl.Watch(s.Ctx, o, func(e object.WatchEvent) error {
		if err := w.count(e); err != nil {
			return err
		}
		changes := w.seen.Apply(e)
		if e.Op == object.WatchSynced && len(changes)+len(w.shown) == 0 && !asked[0].All {
			fmt.Fprintln(s.Stderr, lookup.NoneFound(s, cl, asked[0], c.filter()))
		}
		return w.print(changes)
	})
	if s.Ctx.Err() != nil {
		return nil
	}
	return err
}

// count notes the ready pods of a workload that an instance makes, and prints the instance again if it
// is shown.
func (w *getWatch) count(e object.WatchEvent) error {
	in := w.ready.Remove(e.Ref)
	if !e.Object.IsZero() {
		in = w.ready.Add(e.Object.Object)
	}
	if o := w.shown[in]; w.seen.Synced() && o != nil && !w.JSON && !w.names {
		return w.table(in.Kind).Print(w.s.Stdout, []object.Object{o}, time.Now())
	}
	return nil
}

// table returns the table for objects of a kind.
func (w *getWatch) table(k object.Kind) *view.ObjectTable {
	if t := w.tables[k]; t != nil {
		return t
	}
	return w.tables[k.Base()]
}

// print prints changes, with one table for consecutive objects of a kind.
func (w *getWatch) print(changed []object.WatchEvent) error {
	var rows []object.Object
	printed := false
	for i, e := range changed {
		if w.JSON || w.names || e.Object.IsZero() {
			if err := w.show(e); err != nil {
				return err
			}
			continue
		}
		w.shown[e.Ref] = e.Object.Object
		rows = append(rows, e.Object.Object)
		if i+1 < len(changed) && w.table(changed[i+1].Ref.Kind) == w.table(e.Ref.Kind) {
			continue
		}
		if printed && !w.NoHeaders {
			fmt.Fprintln(w.s.Stdout)
		}
		printed = true
		if e.Ref.Kind.Base() == object.KindResource {
			w.table(e.Ref.Kind).AddInstanceColumns(rows, &w.ready)
		}
		if e.Ref.Kind == object.KindStack {
			if err := addRevisions(w.s, w.client, w.table(e.Ref.Kind), rows); err != nil {
				return err
			}
		}
		if err := w.table(e.Ref.Kind).Print(w.s.Stdout, rows, time.Now()); err != nil {
			return err
		}
		rows = nil
	}
	return nil
}

// show prints a change that is no row of a table: a deletion, or any change as JSON or as a name.
func (w *getWatch) show(e object.WatchEvent) error {
	was := w.shown[e.Ref]
	if w.shown[e.Ref] = e.Object.Object; e.Object.IsZero() {
		delete(w.shown, e.Ref)
	}
	switch {
	case w.JSON:
		return w.s.JSON(e)
	case w.names:
		fmt.Fprintln(w.s.Stdout, w.nameOf(e.Ref))
	case e.Ref.Kind != object.KindEvent: // old events expire
		return w.table(e.Ref.Kind).PrintDeleted(w.s.Stdout, was)
	}
	return nil
}
