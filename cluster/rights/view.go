package rights

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Who is an identity for package rights.
type Who struct {
	Name  string      // in messages
	Names []string    // that grants are given to
	Role  object.Role // admin: everything; planner: reads everything
	All   bool        // its rights do not come from grants: masters and nodes have other rules
}

// View is what an identity may do in a snapshot. It caches its decisions and is not safe for
// concurrent use.
type View struct {
	who    Who
	v      *state.Snapshot
	grants *Grants
	held   *held
	now    time.Time
	reason bool // the identity gives a reason
	all    bool
	sees   bool // it reads everything but tokens
	nodes  bool // it reads nodes, and so knows node and size of all pods: else full nodes would look empty

	kinds  map[object.Ref]bool // whether it reads a kind in a namespace, by a Ref without a name
	latest struct {            // the latest of kinds: lists are ordered by namespace
		key object.Ref
		yes bool
	}
	made   map[object.Ref]object.Ref // objects of a plan -> the instances of resource types that make them
	makers map[object.Ref]bool       // whether it reads the top owner of an owner's objects; nil: no grant depends on that
	types  map[string]bool           // resource types that the identity controls; nil: not looked up
	used   map[object.Ref]uint64
	stacks map[string]sight // nil: not looked up
	whole  map[string]int   // wholeSince, by stack
	ends   *time.Time       // Ends; nil: not looked up
}

// sight is which objects of a stack an identity can read.
type sight struct{ some, hidden bool } // objects that it can read, and that it cannot read

// byRole has the rights of roles, as grants.
var byRole = map[object.Role]*object.Grant{
	object.RoleAdmin:   {Spec: object.GrantSpec{May: object.MayGrant, Namespaces: []string{"*"}, Host: true}},
	object.RolePlanner: {Spec: object.GrantSpec{May: object.MayRead, Namespaces: []string{"*"}}},
}

// NewView returns what an identity may do in a snapshot at a time.
func NewView(who Who, v *state.Snapshot, grants *Grants, now time.Time, reason bool) *View {
	x := &View{who: who, v: v, grants: grants, held: grants.by(who), now: now, reason: reason, all: who.All || who.Role == object.RoleAdmin}
	if x.sees = x.all || x.has(object.Right{May: object.MayRead}); x.all {
		return x
	}
	x.nodes = x.sees || x.has(object.Right{May: object.MayRead, Kind: object.KindNode})
	x.kinds, x.used = map[object.Ref]bool{}, map[object.Ref]uint64{}
	if x.held.kinds {
		x.makers = map[object.Ref]bool{}
	}
	return x
}

// Name returns the identity's name in messages.
func (x *View) Name() string { return x.who.Name }

// All reports whether the identity may do everything.
func (x *View) All() bool { return x.all }

// WithoutState returns a view that does not refer to the snapshot if the identity may do everything, because
// then nothing depends on the snapshot. Otherwise it returns x.
func (x *View) WithoutState() *View {
	if !x.all || x.v == emptyState {
		return x
	}
	c := *x
	c.v = emptyState
	return &c
}

var emptyState = state.New().Snapshot()

// Reader reports whether the identity can read everything and write nothing, as planners.
func (x *View) Reader() bool {
	return !x.all && x.sees && !slices.ContainsFunc(x.held.all, func(g *object.Grant) bool { return g.Spec.May != object.MayRead })
}

// Held returns the grants that the identity has now, without the rights of its role.
func (x *View) Held() []*object.Grant {
	return slices.DeleteFunc(slices.Clone(x.held.all), func(g *object.Grant) bool { return g.Name == "" || g.Spec.Ended(x.now) })
}

// Past returns the grants of the identity that have ended.
func (x *View) Past() []*object.Grant {
	return slices.DeleteFunc(slices.Clone(x.held.all), func(g *object.Grant) bool { return g.Name == "" || !g.Spec.Ended(x.now) })
}

// Decide returns whether the identity has a right. It records the grant that gives it for Used.
func (x *View) Decide(r object.Right) Decision {
	if x.all {
		return Decision{By: byRole[object.RoleAdmin]}
	}
	d := x.held.decide(r, x.now, x.reason)
	if d.By != nil && d.By.Name != "" {
		x.used[d.By.Ref()] = d.By.Version
	}
	return d
}

// Used returns the grants on which the decisions so far depend. A write expects them, so that it
// conflicts if one is withdrawn before the commit.
func (x *View) Used() []object.Expectation {
	var out []object.Expectation
	for ref, version := range x.used {
		out = append(out, object.Expectation{Ref: ref, Version: version})
	}
	slices.SortFunc(out, func(a, b object.Expectation) int { return strings.Compare(a.Ref.Name, b.Ref.Name) })
	return out
}

// on returns a right on an object. A namespace can be read by those who can read something in it.
func on(may string, r object.Ref) object.Right {
	x := object.Right{May: may, Kind: r.Kind, Namespace: r.Namespace}
	if r.Kind == object.KindNamespace && may == object.MayRead {
		x.Namespace = r.Name
	}
	return x
}

// has reports whether the identity has a right, or would have it with a reason. It records nothing
// for Used.
func (x *View) has(r object.Right) bool {
	return x.all || x.held.decide(r, x.now, true).By != nil
}

// ReadsRef reports whether the identity may know of an object with an address, or could if there
// were one.
func (x *View) ReadsRef(r object.Ref) bool {
	if x.all || r.IsZero() {
		return true
	}
	if !readByContent(r.Kind) && x.readsKind(r.Kind, on(object.MayRead, r).Namespace) {
		return true
	}
	o, ok := x.v.Get(r)
	return ok && x.Reads(o)
}

// readByContent reports whether the right to read an object of a kind depends on its content, and
// not on its address. To an identity that cannot read such an object it does not exist.
func readByContent(k object.Kind) bool {
	switch k {
	case object.KindStack, object.KindRevision, object.KindGrant, object.KindToken, object.KindCertificate, object.KindEvent, object.KindImageRecord:
		return true
	}
	return false
}

func (x *View) readsKind(k object.Kind, namespace string) bool {
	if x.sees && k != object.KindToken {
		return true
	}
	key := object.Ref{Kind: k, Namespace: namespace}
	if x.latest.key == key {
		return x.latest.yes
	}
	yes, known := x.kinds[key]
	if !known {
		yes = x.has(object.Right{May: object.MayRead, Kind: k, Namespace: namespace})
		if k == object.KindNamespace && !yes { // a grant for some kinds is enough
			yes = namespace != "" && slices.ContainsFunc(x.held.all, func(g *object.Grant) bool {
				return !g.Spec.Ended(x.now) && slices.ContainsFunc(g.Spec.Namespaces, func(n string) bool { return fits(n, namespace) })
			})
		}
		if k == object.KindUptime && !yes { // clients need it to follow a rollout: outages do not count
			yes = len(x.Held()) > 0
		}
		x.kinds[key] = yes
	}
	x.latest.key, x.latest.yes = key, yes
	return yes
}

// Reads reports whether the identity may read an object. An object about others can be read by
// those who can read one of them, and an owned object by those who can read its top owner.
func (x *View) Reads(o object.Object) bool {
	if x.all || x.sees && o.Ref().Kind != object.KindToken {
		return true
	}
	switch o := o.(type) {
	case *object.Event:
		return x.ReadsRef(o.Spec.About) // events about nodes are in the namespace default
	case *object.Revision:
		return len(o.Spec.Changes) == 0 && x.ReadsStack(o.Spec.Stack) ||
			slices.ContainsFunc(o.Spec.Changes, x.readsChange)
	case *object.Stack:
		return x.isShared(o.Name) || x.ReadsStack(o.Name)
	case *object.Grant:
		return slices.Contains(x.held.all, o) || slices.ContainsFunc(o.Spec.Namespaces, func(n string) bool {
			return x.has(object.Right{May: object.MayRead, Kind: object.KindGrant, Namespace: strings.TrimSuffix(n, "*")})
		})
	case *object.ImageRecord:
		return o.Spec.Namespace == "" && len(x.Held()) > 0 || x.readsKind(object.KindNamespace, o.Spec.Namespace)
	case *object.ResourceType: // all can use it
		return x.readsWhole(o) || len(x.Held()) > 0
	case *object.Token: // only those who may grant in a namespace may know its tokens
		return x.has(object.Right{May: object.MayGrant, Kind: object.KindToken, Namespace: o.Spec.Namespace})
	}
	return x.readsWhole(o) || o.Ref().Kind == object.KindPod && x.nodes
}

// readsChange reports whether the identity may read a change of a revision, whose object may not
// exist yet, or not any more.
func (x *View) readsChange(c object.RevisionChange) bool {
	for _, side := range []object.Any{c.After, c.Before} {
		if !side.IsZero() {
			return x.readsOfStack(side.Object)
		}
	}
	return x.ReadsRef(c.Ref)
}

// readsOfStack is Reads for an object by which the identity knows its stack. Resource types are known to
// all, and their stacks are not.
func (x *View) readsOfStack(o object.Object) bool {
	if o.Ref().Kind == object.KindResourceType {
		return x.sees || x.readsWhole(o)
	}
	return x.Reads(o)
}

// readsWhole reports whether the identity has the right to read an object or its top owner, or
// controls it.
func (x *View) readsWhole(o object.Object) bool {
	of := func(r object.Ref) bool { return x.readsKind(r.Kind, on(object.MayRead, r).Namespace) }
	if of(o.Ref()) {
		return true
	}
	if workload, ok := x.v.OneOffWorkload(o); ok {
		return x.readsWhole(workload)
	}
	owner := cmp.Or(o.Head().Owner, o.Head().Instance)
	if r := o.Ref(); owner.IsZero() && r.Kind.Type() != "" {
		owner = object.Ref{Kind: r.Kind, Namespace: r.Namespace}
	}
	if x.makers == nil || owner.IsZero() {
		return x.Controls(o)
	}
	yes, known := x.makers[owner]
	if !known {
		yes = slices.ContainsFunc(x.Makers(o), of) || x.Controls(o)
		x.makers[owner] = yes
	}
	return yes
}

// Makers returns the objects whose rights apply to an object, too: its top owner, or the object itself,
// the instance of a resource type that makes that, and the type. So a grant for deployments applies to
// their pods, one for instances to all that these consist of, and one for a type, which decides what
// that is, to its instances. A one-off job and its pod have those of their workload.
func (x *View) Makers(o object.Object) []object.Ref {
	if workload, ok := x.v.OneOffWorkload(o); ok {
		return x.Makers(workload)
	}
	if object.IsOneOff(o) { // it is being deleted, and a grant for jobs must not open its pod meanwhile
		return []object.Ref{o.Ref()}
	}
	r, m := o.Ref(), o.Head()
	for owner := m.Owner; !owner.IsZero() && owner != r; owner = m.Owner {
		r = owner
		up, ok := x.v.Get(owner)
		if !ok { // a set may be deleted before its pods
			if i := slices.IndexFunc(object.Workloads(), func(k object.Kind) bool { return k.Owns() == owner.Kind }); i >= 0 {
				r = object.Ref{Kind: object.Workloads()[i], Namespace: owner.Namespace}
			}
			break
		}
		m = up.Head()
	}
	out := []object.Ref{r}
	if !m.Instance.IsZero() {
		out = append(out, m.Instance)
	}
	if in := out[len(out)-1]; in.Kind.Type() != "" {
		out = append(out, typeOf(in))
	}
	return out
}

// typeOf returns the type of an instance, in the namespace in which it is used.
func typeOf(in object.Ref) object.Ref {
	return object.Ref{Kind: object.KindResourceType, Namespace: in.Namespace, Name: in.Kind.Type()}
}

// ReadsStack reports whether the identity can read one of the objects of a stack, or one that its
// revisions changed, or all of its scope.
func (x *View) ReadsStack(name string) bool { return x.sees || x.sight(name).some }

// sight returns what the identity can read of a stack. The first call finds that for all stacks.
func (x *View) sight(stack string) sight {
	if x.stacks != nil {
		return x.stacks[stack]
	}
	x.stacks = map[string]sight{}
	for s := range state.All[*object.Stack](x.v, object.KindStack) {
		if len(s.Spec.Scope) > 0 && x.readsScope(s.Spec.Scope) {
			x.stacks[s.Name] = sight{some: true}
		}
	}
	for rev := range state.All[*object.Revision](x.v, object.KindRevision) {
		if !x.stacks[rev.Spec.Stack].some && slices.ContainsFunc(rev.Spec.Changes, x.readsChange) {
			x.stacks[rev.Spec.Stack] = sight{some: true}
		}
	}
	for o := range x.v.Declared() {
		of := o.Head().Stack
		if of == "" {
			continue
		}
		was, reads := x.stacks[of], x.readsOfStack(o)
		if is := (sight{was.some || reads, was.hidden || !reads}); is != was {
			x.stacks[of] = is
		}
	}
	return x.stacks[stack]
}

// ReadsDigests reports whether the identity may see the digests of a secret's values. Rollbacks
// need them, and clients that run commands in the pods see the values anyway.
func (x *View) ReadsDigests(secret object.Ref) bool {
	return x.who.Role != object.RoleNode && x.has(on(object.MayExec, secret))
}

// Ends returns when the next of the identity's grants ends; the zero time if none does.
func (x *View) Ends() time.Time {
	var next time.Time
	for _, g := range x.held.all {
		if end := g.Spec.End(); x.now.Before(end) && (next.IsZero() || end.Before(next)) {
			next = end
		}
	}
	return next
}

// Changes reports whether an event, or the time since the view was created, changes the rights of
// the identity.
func (x *View) Changes(e state.Event, now time.Time) bool {
	if x.all {
		return false
	}
	for _, side := range []object.Object{e.Before, e.After} {
		if g, ok := side.(*object.Grant); ok && givenTo(g, x.who.Names) {
			return true
		}
	}
	if x.ends == nil {
		end := x.Ends()
		x.ends = &end
	}
	return !x.ends.IsZero() && !now.Before(*x.ends)
}
