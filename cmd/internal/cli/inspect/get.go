package inspect

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/view"
)

// GetCmd is `berth get`.
type GetCmd struct {
	cli.NamespaceFlags
	cli.JSONFlag
	lookup.SelectorFlag
	Kind      string   `arg:"" complete:"kind" help:"Kinds to list, or KIND/NAME, such as pods, deploy,svc or node/n1. Use all for everything that is declared or running in the namespace."`
	Names     []string `arg:"" optional:"" complete:"name" help:"List only the objects with these names. Use KIND/NAME for an object of another kind."`
	Stack     string   `complete:"stack" placeholder:"NAME" help:"List only the objects of this stack."`
	Destroyed bool     `help:"Also list the stacks that have been destroyed."`
	Watch     bool     `short:"w" help:"Keep running after the list and print changes as they occur."`
	Wide      bool     `group:"output" help:"Show additional columns, such as images, labels and messages."`
	NoHeaders bool     `group:"output" help:"Print tables without column headings."`

	names bool              // print only kind/name
	has   map[string]string // contents of each namespace, if namespaces are listed
}

// AfterApply handles the output formats that only tables have.
func (c *GetCmd) AfterApply() error {
	switch strings.TrimPrefix(c.Output, "=") {
	case "wide":
		c.Wide, c.Output = true, ""
	case "name":
		c.names, c.Output = true, ""
	}
	return nil
}

// Run lists objects. Names that do not exist are an error, printed after the objects that do.
func (c *GetCmd) Run(s *cli.Session) error {
	asked, err := lookup.ParseRequests(s, append([]string{c.Kind}, c.Names...), c.NamespaceFlags)
	if err != nil {
		return err
	}
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	if c.Watch {
		return c.watch(s, cl, asked)
	}
	all := object.Page{Items: []object.Any{}}
	tables := c.tables(s, asked)
	if err := c.addEntrance(s, cl, tables[object.KindIngress]); err != nil {
		return err
	}
	printed := false
	var missing []error
	var unread []string // kinds of "all" that the client may not read
	var refusal error
	for _, r := range asked {
		page, err := c.find(s, cl, r)
		if r.All && object.IsCode(err, object.CodeForbidden) {
			unread = append(unread, lookup.NamesOfKind(r.Kind))
			if refusal == nil || r.Kind == object.KindPod {
				refusal = err
			}
			continue
		}
		if err != nil {
			return err
		}
		hidden := len(page.Items)
		page.Items = slices.DeleteFunc(page.Items, func(o object.Any) bool { return c.hides(r, o.Object) })
		hidden -= len(page.Items)
		if all.Index == 0 || page.Index > 0 && page.Index < all.Index {
			all.Index = page.Index
		}
		all.Items = append(all.Items, page.Items...)
		for _, name := range r.Names {
			if !slices.ContainsFunc(page.Items, func(o object.Any) bool { return o.Head().Name == name }) {
				missing = append(missing, lookup.WithNames(s, cl, object.Ref{Kind: r.Kind, Namespace: r.Namespace, Name: name}, c.notFound(r, name)))
			}
		}
		switch {
		case c.JSON:
		case len(page.Items) > 0:
			if printed && !c.names && !c.NoHeaders {
				fmt.Fprintln(s.Stdout)
			}
			printed = true
			if r.Kind.Base() == object.KindResource && !c.names {
				tables[r.Kind].AddInstanceColumns(objectsOf(page.Items), readinessOf(s, cl, r.Namespace))
			}
			if r.Kind == object.KindStack && !c.names {
				if err := addRevisions(s, cl, tables[r.Kind], objectsOf(page.Items)); err != nil {
					return err
				}
			}
			if err := c.print(s, tables[r.Kind], page.Items); err != nil {
				return err
			}
		case len(r.Names) == 0 && !r.All:
			fmt.Fprintln(s.Stderr, lookup.NoneFound(s, cl, r, c.filter()))
		}
		if hidden > 0 && !c.JSON && !c.names {
			fmt.Fprintf(s.Stderr, "Not shown: %s. Use --destroyed to list all.\n", cli.Plural(hidden, "destroyed stack"))
		}
	}
	if len(unread) > 0 {
		if len(unread) == len(asked) {
			return refusal
		}
		fmt.Fprintf(s.Stderr, "You may not read these kinds: %s.\n", strings.Join(unread, ", "))
	}
	if c.JSON {
		return errors.Join(s.JSON(all), errors.Join(missing...))
	}
	if i := slices.IndexFunc(asked, func(r lookup.Request) bool { return r.All }); i >= 0 && len(all.Items) == 0 {
		fmt.Fprintf(s.Stderr, "There are no objects%s.\n", c.filter().In(asked[i].Namespace))
		lookup.HintLimited(s, s.Stderr, cl)
	}
	return errors.Join(missing...)
}

// addRevisions gives a table the revisions of its stacks, as far as the client may read them.
func addRevisions(s *cli.Session, cl *client.Client, table *view.ObjectTable, stacks []object.Object) error {
	o := client.ListOptions{Rows: true}
	if len(stacks) == 1 {
		o.Stack = stacks[0].Head().Name
	}
	revisions, err := client.List[*object.Revision](s.Ctx, cl, object.KindRevision, o)
	if err != nil && !object.IsCode(err, object.CodeForbidden) {
		return err
	}
	table.SetRevisions(revisions)
	return nil
}

// addEntrance gives a table of ingresses, which may be nil, the cluster's entrance, if the client may read one.
func (c *GetCmd) addEntrance(s *cli.Session, cl *client.Client, table *view.ObjectTable) error {
	if table == nil || c.JSON || c.names {
		return nil
	}
	networks, err := client.List[*object.Network](s.Ctx, cl, object.KindNetwork, client.ListOptions{})
	if err != nil && !object.IsCode(err, object.CodeForbidden) {
		return err
	}
	for _, n := range networks {
		if entrance := strings.Join(n.Spec.Entrance, ","); entrance != "" {
			table.AddColumn("ENTRANCE", func(object.Object) string { return entrance })
		}
	}
	return nil
}

// hides reports whether an object is a destroyed stack that was not asked for.
func (c *GetCmd) hides(r lookup.Request, o object.Object) bool {
	stack, ok := o.(*object.Stack)
	return ok && stack.IsDestroyed() && !c.Destroyed && len(r.Names) == 0
}

// notFound returns the error for a named object that does not exist or does not match the filters.
func (c *GetCmd) notFound(r lookup.Request, name string) error {
	e := object.Errorf(object.CodeNotFound, object.Ref{Kind: r.Kind, Namespace: r.Namespace, Name: name}, "does not exist")
	if len(c.Selector) > 0 || c.Stack != "" {
		e.Message = "does not exist" + c.filter().In("")
	}
	return e
}

// find returns the objects of a request.
func (c *GetCmd) find(s *cli.Session, cl *client.Client, r lookup.Request) (object.Page, error) {
	page, err := cl.List(s.Ctx, r.Kind, client.ListOptions{Namespace: r.Namespace, Stack: c.Stack, Selector: c.Selector})
	if r.All && object.IsCode(err, object.CodeNotFound) {
		return page, nil // older masters do not have the kind
	}
	if err == nil && r.Kind == object.KindNamespace {
		if c.has, err = lookup.NamespaceContents(s, cl); c.Stack == "" && c.Selector.Matches(nil) {
			lookup.AddUndeclared(&page, c.has)
		}
	}
	page.Items = slices.DeleteFunc(page.Items, func(o object.Any) bool { return !r.Includes(o.Object) })
	return page, err
}

// tables returns an empty table for each requested kind.
func (c *GetCmd) tables(s *cli.Session, asked []lookup.Request) map[object.Kind]*view.ObjectTable {
	o := s.TableStyle(c.Wide)
	o.NoHeading = c.NoHeaders
	if c.Watch {
		o.Least = len("succeeded") // space for later changes
	}
	namespaces := map[string]bool{}
	for _, r := range asked {
		o.Kinds = o.Kinds || r.Kind != asked[0].Kind
		if info, _ := object.Info(r.Kind); info.Namespaced {
			namespaces[r.Namespace] = true
		}
	}
	tables := map[object.Kind]*view.ObjectTable{}
	for _, r := range asked {
		tables[r.Kind] = view.NewObjectTable(r.Kind, len(namespaces) > 1 || namespaces[""], o)
	}
	return tables
}

func objectsOf(items []object.Any) []object.Object {
	list := make([]object.Object, len(items))
	for i, o := range items {
		list[i] = o.Object
	}
	return list
}

// print prints objects of one kind.
func (c *GetCmd) print(s *cli.Session, table *view.ObjectTable, items []object.Any) error {
	list := objectsOf(items)
	if c.names {
		for _, o := range list {
			fmt.Fprintln(s.Stdout, c.nameOf(o.Ref()))
		}
		return nil
	}
	if list[0].Ref().Kind == object.KindNamespace {
		table.AddColumn("HAS", func(o object.Object) string { return c.has[o.Head().Name] })
	}
	if err := table.Print(s.Stdout, list, time.Now()); err != nil {
		return err
	}
	for _, text := range append(view.Awaited(list), view.NetworkProblems(list)...) {
		fmt.Fprintf(s.Stderr, "\n%s.\n", text) // standard output is for programs, too
	}
	return nil
}

// nameOf returns the name of an object for other commands, with the namespace if several are shown.
func (c *GetCmd) nameOf(r object.Ref) string {
	if !c.AllNamespaces {
		r.Namespace = ""
	}
	return r.String()
}

func (c *GetCmd) filter() lookup.Filter { return lookup.Filter{Stack: c.Stack, Selector: c.Selector} }
