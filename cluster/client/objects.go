package client

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/berthdev/berth/cluster/object"
)

// ListOptions filter a list; the zero value lists all.
type ListOptions struct {
	Namespace string
	Stack     string
	Labels    map[string]string
	Selector  object.Selector // besides Labels
	Node      string          // pods bound to it
	// Of asks for what belongs to an object: what it owns, the pods of a node, the templates of those pods, and
	// the events about any of them. Masters of older releases ignore it and return all objects.
	Of    object.Ref
	Stale bool // accept the state of any master, which may be behind
	Rows  bool // without templates, and revisions without the objects that they change
}

// query returns the parameters. Masters of older releases know no selectors but "key=value", so the
// client applies the others itself.
func (o ListOptions) query() url.Values {
	q := url.Values{}
	set := func(k, v string) {
		if v != "" {
			q.Set(k, v)
		}
	}
	set("stack", o.Stack)
	set("node", o.Node)
	if !o.Of.IsZero() {
		q.Set("of", o.Of.String())
	}
	var labels []string
	for _, k := range slices.Sorted(maps.Keys(o.Labels)) {
		labels = append(labels, k+"="+o.Labels[k])
	}
	if equal := o.Selector.Equalities(); len(equal) > 0 {
		labels = append(labels, equal.String())
	}
	set("labels", strings.Join(labels, ","))
	if o.Stale {
		q.Set("stale", "true")
	}
	if o.Rows {
		q.Set("expand", "false")
	}
	return q
}

// path returns the URL path of an object, or of a kind's collection if the name is empty.
func path(r object.Ref) (string, error) {
	info, ok := object.Info(r.Kind)
	if !ok {
		return "", object.Errorf(object.CodeInvalid, r, "there is no kind %q", r.Kind)
	}
	p := "/v1/"
	if info.Namespaced && r.Namespace != "" {
		p += "namespaces/" + r.Namespace + "/"
	}
	p += info.Plural
	if r.Name != "" {
		if info.Namespaced && r.Namespace == "" {
			return "", object.Errorf(object.CodeInvalid, r, "a %s belongs to a namespace, but none was given", r.Kind)
		}
		p += "/" + r.Name
	}
	return p, nil
}

// Get reads one object.
func (c *Client) Get(ctx context.Context, r object.Ref) (object.Object, error) {
	p, err := path(r)
	if err != nil {
		return nil, err
	}
	var a object.Any
	if err := c.exchange(ctx, http.MethodGet, p, nil, nil, &a); err != nil {
		return nil, err
	}
	return a.Object, nil
}

// Parts reads an instance of a resource type with what it consists of.
func (c *Client) Parts(ctx context.Context, instance object.Ref) (*object.InstanceParts, error) {
	p, err := path(instance)
	if err != nil {
		return nil, err
	}
	out := new(object.InstanceParts)
	if err := c.exchange(ctx, http.MethodGet, p+"/parts", nil, nil, out); err != nil {
		return nil, err
	}
	if out.Of() == nil {
		return nil, object.Errorf(object.CodeInternal, instance, "the master answered with another object")
	}
	return out, nil
}

// Get reads one object of a known type: Get[*object.Pod](ctx, c, ref).
func Get[T object.Object](ctx context.Context, c *Client, r object.Ref) (T, error) {
	var zero T
	o, err := c.Get(ctx, r)
	if err != nil {
		return zero, err
	}
	t, ok := o.(T)
	if !ok {
		return zero, object.Errorf(object.CodeInternal, r, "the master answered with a %T", o)
	}
	return t, nil
}

// List reads a kind's objects, ordered by namespace and name.
func (c *Client) List(ctx context.Context, k object.Kind, o ListOptions) (object.Page, error) {
	p, err := path(object.Ref{Kind: k, Namespace: o.Namespace})
	if err != nil {
		return object.Page{}, err
	}
	page, err := c.page(ctx, p, o.query())
	if err == nil && len(o.Selector) > 0 {
		page.Items = slices.DeleteFunc(page.Items, func(x object.Any) bool { return !o.Selector.Matches(x.Head().Labels) })
	}
	return page, err
}

// Related reads an object, followed by the rows of some kinds that belong to it; see ListOptions.Of. The kinds may be
// replica sets, pods, templates and events. Masters before format 4 answer with CodeNotFound.
func (c *Client) Related(ctx context.Context, r object.Ref, kinds ...object.Kind) (object.Page, error) {
	names := make([]string, len(kinds))
	for i, k := range kinds {
		names[i] = string(k)
	}
	return c.page(ctx, "/v1/related", url.Values{"of": {r.String()}, "kinds": {strings.Join(names, ",")}})
}

func (c *Client) page(ctx context.Context, path string, query url.Values) (object.Page, error) {
	var raw struct {
		Index uint64            `json:"index"`
		Items []json.RawMessage `json:"items"`
	}
	if err := c.exchange(ctx, http.MethodGet, path, query, nil, &raw); err != nil {
		return object.Page{}, err
	}
	page := object.Page{Index: raw.Index, Items: make([]object.Any, len(raw.Items))}
	return page, decodeItems(raw.Items, page.Items)
}

// decodeItems decodes a page on as many goroutines as there are processors.
func decodeItems(raw []json.RawMessage, items []object.Any) error {
	parts := runtime.GOMAXPROCS(0)
	var g errgroup.Group
	for i := range parts {
		from, to := len(raw)*i/parts, len(raw)*(i+1)/parts
		if from == to {
			continue
		}
		g.Go(func() error {
			for j := from; j < to; j++ {
				if err := items[j].UnmarshalJSON(raw[j]); err != nil {
					return object.Errorf(object.CodeUnavailable, object.Ref{}, "the answer cannot be read: %w", err)
				}
			}
			return nil
		})
	}
	return g.Wait()
}

// List reads a kind's objects of a known type.
func List[T object.Object](ctx context.Context, c *Client, k object.Kind, o ListOptions) ([]T, error) {
	page, err := c.List(ctx, k, o)
	if err != nil {
		return nil, err
	}
	out := make([]T, 0, len(page.Items))
	for _, a := range page.Items {
		t, ok := a.Object.(T)
		if !ok {
			return nil, object.Errorf(object.CodeInternal, object.Ref{Kind: k}, "the master answered with a %T", a.Object)
		}
		out = append(out, t)
	}
	return out, nil
}

// Create creates an object; it returns CodeExists if there is one. Omitted fields get their
// defaults, as in HCL: see object.Complete.
func (c *Client) Create(ctx context.Context, o object.Object) (object.Written, error) {
	return c.write(ctx, http.MethodPost, object.Ref{Kind: o.Ref().Kind, Namespace: o.Ref().Namespace}, o)
}

// Put creates or replaces an object, with defaults as Create. If Meta.Version is set and the object
// has another one, it returns CodeConflict.
func (c *Client) Put(ctx context.Context, o object.Object) (object.Written, error) {
	return c.write(ctx, http.MethodPut, o.Ref(), o)
}

func (c *Client) write(ctx context.Context, method string, at object.Ref, o object.Object) (object.Written, error) {
	var w object.Written
	p, err := path(at)
	if err != nil {
		return w, err
	}
	err = c.exchange(ctx, method, p, nil, object.Any{Object: object.Complete(o)}, &w)
	return w, err
}

// Delete deletes an object. If version is not 0 and the object has another one, it returns
// CodeConflict.
func (c *Client) Delete(ctx context.Context, r object.Ref, version uint64) (object.Written, error) {
	var w object.Written
	p, err := path(r)
	if err != nil {
		return w, err
	}
	q := url.Values{}
	if version != 0 {
		q.Set("version", strconv.FormatUint(version, 10))
	}
	err = c.exchange(ctx, http.MethodDelete, p, q, nil, &w)
	return w, err
}

// NodeRemoval is a request to remove a node.
type NodeRemoval struct {
	Name string
	// Node is the node as the caller saw it; nil if it is gone already and only its volumes are left.
	Node *object.Node
	// Volumes are those on its disk that are given up with it.
	Volumes []*object.PersistentVolume
	// Refilled are those that get the data of their newest backups on other nodes instead.
	Refilled []*object.PersistentVolume
	// Off confirms that the machine is off and stays off. Without it the masters refuse to remove a node
	// that may still run a member of a stateful set or the writer of a volume.
	Off bool
}

// RemoveNode deletes a node and volumes on its disk, together or not at all.
func (c *Client) RemoveNode(ctx context.Context, r NodeRemoval) error {
	q := url.Values{}
	if r.Off {
		q.Set("off", r.Name)
	}
	if len(r.Volumes)+len(r.Refilled) == 0 {
		if r.Node != nil {
			q.Set("version", strconv.FormatUint(r.Node.Version, 10))
		}
		return c.exchange(ctx, http.MethodDelete, "/v1/nodes/"+r.Name, q, nil, nil)
	}
	all := object.Changeset{Reason: "node " + r.Name + " was given up"}
	for _, x := range r.Volumes {
		all.Delete(x)
	}
	for _, x := range r.Refilled {
		after := x.Clone().(*object.PersistentVolume)
		after.Spec.Task = &object.VolumeTask{Do: object.VolumeRestore, Backup: &object.VolumeBackup{Refill: true}}
		all.Update(x, after)
	}
	if r.Node != nil {
		all.Delete(r.Node)
	}
	return c.exchange(ctx, http.MethodPost, "/v1/changesets", q, all, nil)
}

// Update reads an object, calls change with a clone of it and writes that; after a conflict it
// tries again. change may be called several times.
func Update[T object.Object](ctx context.Context, c *Client, r object.Ref, change func(T) error) (T, error) {
	var zero T
	for {
		seen, err := Get[T](ctx, c, r)
		if err != nil {
			return zero, err
		}
		o, ok := seen.Clone().(T)
		if !ok {
			return zero, object.Errorf(object.CodeInternal, r, "a clone of another type")
		}
		if err := change(o); err != nil {
			return zero, err
		}
		w, err := c.Put(ctx, o)
		if object.IsCode(err, object.CodeConflict) && ctx.Err() == nil {
			continue
		}
		if err != nil {
			return zero, err
		}
		if w.Object.IsZero() {
			return o, nil // it was written, and deleted since
		}
		written, ok := w.Object.Object.(T)
		if !ok {
			return zero, object.Errorf(object.CodeInternal, r, "the master answered with a %T", w.Object.Object)
		}
		return written, nil
	}
}

// Propose commits a changeset as a whole, or not at all.
func (c *Client) Propose(ctx context.Context, s object.Changeset) (uint64, error) {
	var w object.Written
	err := c.exchange(ctx, http.MethodPost, "/v1/changesets", nil, s, &w)
	return w.Index, err
}
