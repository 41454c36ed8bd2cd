package rights

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Missing is a right that an identity needs for something and does not have.
type Missing struct {
	Right   object.Right
	Ref     object.Ref    // the object for which it is needed
	Verb    string        // the action: read, create, update, delete
	Because string        // why more is needed than for the action: a field that reaches the machines, or a sentence
	Most    string        // the highest level that the identity has there; empty: none
	Reason  *object.Grant // the grant that gives the right if there is a reason
	Ended   *object.Grant // the last grant that gave the right and has ended; nil: none
	// Holders have the right by grants, and Granters can give it; administrators can do both.
	Holders, Granters []string
	Elsewhere         []string // namespaces in which the identity has it
}

// Need returns what is missing if the identity does not have a right; nil if it has it.
func (x *View) Need(r object.Ref, verb string, right object.Right, because string) *Missing {
	d := x.Decide(right)
	if d.By != nil {
		return nil
	}
	return x.missing(r, verb, right, because, d)
}

func (x *View) missing(r object.Ref, verb string, right object.Right, because string, d Decision) *Missing {
	m := &Missing{Right: right, Ref: r, Verb: verb, Because: because, Most: d.Most, Reason: d.Reason, Ended: x.ended(right)}
	if right.May == object.MayRead {
		m.Elsewhere = x.elsewhere(right)
	}
	m.Holders = x.grants.Holders(right, x.now)
	right.May = object.MayGrant
	m.Granters = x.grants.Holders(right, x.now)
	return m
}

// ended returns the last of the identity's grants that gave it a right and have ended; nil if there
// is none.
func (x *View) ended(r object.Right) *object.Grant {
	var last *object.Grant
	for _, g := range x.held.all {
		end := g.Spec.End()
		if g.Spec.Ended(x.now) && (last == nil || last.Spec.End().Before(end)) && decide([]*object.Grant{g}, r, end.Add(-time.Second), true).By != nil {
			last = g
		}
	}
	return last
}

// Read returns the missing right if the identity cannot read an object at an address. The answer
// does not depend on whether the object exists.
func (x *View) Read(r object.Ref) *Missing {
	if readByContent(r.Kind) || x.ReadsPlanned(r) {
		return nil
	}
	if o, ok := x.v.Get(r); ok && x.Reads(o) {
		return nil
	}
	right := on(object.MayRead, r)
	return x.missing(r, "read", right, "", x.held.decide(right, x.now, true))
}

// Expect returns the missing rights for a write that depends on versions of objects, since the
// result reveals whether these exist and when they changed.
func (x *View) Expect(list []object.Expectation) []*Missing {
	var out []*Missing
	for _, e := range list {
		switch {
		case x.sees:
		case e.Ref.Name != "" && (e.Ref.Kind == object.KindStack || e.Ref.Kind == object.KindGrant): // for an unreadable one it only learns that the name is taken
		case readByContent(e.Ref.Kind):
			out = append(out, x.Need(e.Ref, "read", object.Right{May: object.MayRead, Kind: e.Ref.Kind}, ""))
		default:
			out = append(out, x.Read(e.Ref))
		}
	}
	return out
}

// List returns the missing right if the identity can read no object of a kind in a namespace, or in
// any if that is empty: an empty list would mean that there are none. A list of all namespaces has
// only what it can read.
func (x *View) List(k object.Kind, namespace string) *Missing {
	info, _ := object.Info(k)
	reads := func(k object.Kind) bool {
		if info.Namespaced && namespace == "" {
			return slices.ContainsFunc(x.held.all, func(g *object.Grant) bool {
				return !g.Spec.Ended(x.now) && includes(&g.Spec, k)
			})
		}
		return x.readsKind(k, namespace)
	}
	made := func(by object.Kind) bool { return by != k && by.Owns() != "" && reads(by) }
	switch {
	case x.all, reads(k),
		k == object.KindResourceType && len(x.Held()) > 0,
		k == object.KindNamespace && len(x.Held()) > 0,
		k == object.KindEvent && len(x.Held()) > 0 && (namespace == "" || namespace == object.DefaultNamespace || x.readsKind(object.KindNamespace, namespace)), // the default one has the events of revisions
		k == object.KindPod && x.nodes,
		k == object.KindEndpoints && reads(object.KindService),
		k == object.KindPolicyRules && reads(object.KindNetworkPolicy),
		info.Namespaced && x.readsInstances(namespace), // which can consist of objects of every kind
		(k == object.KindPod || k == object.KindReplicaSet) && slices.ContainsFunc(object.Workloads(), made):
		return nil
	}
	all := object.Ref{Kind: k, Namespace: namespace, Name: "*"}
	if m := x.Read(all); m != nil || x.sees || len(x.Held()) > 0 && k != object.KindEvent {
		return m
	}
	return x.missing(all, "read", on(object.MayRead, all), "", Decision{})
}

// readsInstances reports whether a grant is for the instances of some resource type in a namespace, or
// in any if that is empty.
func (x *View) readsInstances(namespace string) bool {
	return slices.ContainsFunc(x.held.all, func(g *object.Grant) bool {
		return !g.Spec.Ended(x.now) &&
			slices.ContainsFunc(g.Spec.Kinds, func(k string) bool {
				return object.Kind(k).Base() == object.KindResource || k == string(object.KindResourceType)
			}) &&
			(namespace == "" || slices.ContainsFunc(g.Spec.Namespaces, func(n string) bool { return fits(n, namespace) }))
	})
}

// Write returns the missing rights for changes, one for each kind in each namespace. stacks are
// those that get a revision from them.
func (x *View) Write(stacks []string, changes []object.PlannedChange) []*Missing {
	if x.all {
		return nil
	}
	var out []*Missing
	add := func(list ...*Missing) {
		for _, m := range list {
			if m != nil && !slices.ContainsFunc(out, func(y *Missing) bool { return y.Right == m.Right }) {
				out = append(out, m)
			}
		}
	}
	refused := map[object.Right]bool{} // holders of a right are looked up once
	need := func(r object.Ref, verb string, right object.Right, because string) {
		if !refused[right] {
			m := x.Need(r, verb, right, because)
			refused[right] = m != nil
			add(m)
		}
	}
	instances, types := map[object.Ref]bool{}, map[string]bool{}
	for i := range changes {
		instances[changes[i].Ref] = changes[i].Ref.Kind.Type() != ""
		if changes[i].Ref.Kind == object.KindResourceType {
			types[changes[i].Ref.Name] = true
		}
	}
	for i := range changes {
		c := &changes[i]
		verb := string(c.Op())
		switch c.Ref.Kind {
		case object.KindGrant:
			add(x.give(c, verb))
			continue
		case object.KindIdentityProvider:
			add(x.Need(c.Ref, verb, object.Right{May: object.MayGrant, Kind: c.Ref.Kind, Host: true}, "an identity provider controls authentication for the whole cluster"))
			continue
		case object.KindToken:
			add(x.Need(c.Ref, verb, tokenRight(c.Before.Object), ""))
			continue
		}
		if grants := x.patternGrants(c.Ref); len(grants) > 0 && instanceOf(c).IsZero() {
			add(x.writeNamespace(grants, c, stacks, changes))
			continue
		}
		if x.stopsOwn(c) {
			continue
		}
		add(x.forBackups(c, verb))
		add(x.forNotifications(c, verb))
		write := x.change(c.Ref)
		if in := instanceOf(c); !in.IsZero() {
			if types[in.Kind.Type()] {
				continue // a new version of the type changes it
			}
			if stacks != nil || instances[in] { // the masters have made it of the instance
				need(c.Ref, verb, on(object.MayWrite, in), "")
				if !c.After.IsZero() {
					add(x.beyond(c, changes)...)
				}
				continue
			}
			if restarts(c) {
				need(c.Ref, verb, on(object.MayWrite, in), "")
				continue
			}
			if c.Before.IsZero() || c.After.IsZero() || !object.Steers(c.Before.Object, c.After.Object) {
				write = on(object.MayWrite, c.Ref) // the right on the instance is one on its variables
			}
		}
		need(c.Ref, verb, write, "")
		if c.After.IsZero() {
			continue
		}
		add(x.beyond(c, changes)...)
		add(x.runsOnNodes(c.After.Object)) // what a type makes is exempt, since its author decides what it runs
		add(x.useHost(c, write))
	}
	if len(out) > 0 {
		return out // these are enough for the error
	}
	for _, stack := range stacks {
		byType := len(types) > 0 && !slices.ContainsFunc(changes, func(c object.PlannedChange) bool {
			return c.Stack() == stack && !types[instanceOf(&c).Kind.Type()] && !types[c.Ref.Kind.Type()]
		})
		if !byType {
			add(x.ownStack(stack, changes))
		}
	}
	return out
}

// restarts reports whether a change only lets a workload replace its pods, with the present images of its
// tags. Those who may write the instance that makes it may do that, as they may run commands in the pods.
func restarts(c *object.PlannedChange) bool {
	before, _ := c.Before.Object.(object.Workload)
	after, _ := c.After.Object.(object.Workload)
	if before == nil || after == nil || !c.Ref.Kind.Rolls() || c.Moved() {
		return false
	}
	same := object.WithPins(after, object.PinsOf(before)).Clone().(object.Workload)
	was, _ := before.Rollout()
	is, _ := same.Rollout()
	*is.Restarted = *was.Restarted
	return object.Steers(before, same)
}

// instanceOf returns the instance of a resource type that makes the object of a change.
func instanceOf(c *object.PlannedChange) object.Ref {
	for _, side := range []object.Any{c.After, c.Before} {
		if !side.IsZero() {
			return side.Head().Instance
		}
	}
	return object.Ref{}
}

// Change returns the missing right to change an object at an address, as far as that does not
// depend on the object.
func (x *View) Change(r object.Ref) *Missing {
	if r.Kind == object.KindGrant || r.Kind == object.KindToken || r.Kind == object.KindPod && x.ControlsRef(r) || x.mayServeItself(r) { // the needed right depends on the content
		return nil
	}
	return x.Need(r, "change", x.change(r), "")
}

// change returns the right to write an object at an address. For an owned object it may be the
// right on its top owner.
func (x *View) change(r object.Ref) object.Right {
	own := on(object.MayWrite, r)
	if x.has(own) {
		return own
	}
	if o, ok := x.v.Get(r); ok {
		for _, maker := range x.Makers(o) {
			made := own
			if made.Kind = maker.Kind; x.has(made) {
				return made
			}
		}
	}
	return own
}

// reaches returns the fields by which a change reaches the machines. A volume keeps its place
// whatever else changes, and all who may write may pause or promote a rollout.
func reaches(c *object.PlannedChange) []object.HostUse {
	o := c.After.Object
	switch after := o.(type) {
	case *object.PersistentVolume:
		if before, ok := c.Before.Object.(*object.PersistentVolume); ok && reflect.DeepEqual(before.Spec.Source, after.Spec.Source) {
			return nil
		}
	case *object.Pod:
		if before, ok := c.Before.Object.(*object.Pod); ok && reflect.DeepEqual(before.Spec.Volumes, after.Spec.Volumes) {
			n := *after
			n.Spec.Volumes = nil
			o = &n
		}
	}
	if !c.Before.IsZero() && object.Steers(c.Before.Object, o) {
		return nil
	}
	return object.HostUses(o)
}

func tokenRight(o object.Object) object.Right {
	r := object.Right{May: object.MayGrant, Kind: object.KindToken}
	if t, ok := o.(*object.Token); ok {
		r.Namespace = t.Spec.Namespace
	}
	return r
}

// give returns the missing right to create, change or withdraw a grant: no identity can give more
// than it has, or withdraw that from others.
func (x *View) give(c *object.PlannedChange, verb string) *Missing {
	if !c.Before.IsZero() && !x.Reads(c.Before.Object) {
		right := object.Right{May: object.MayGrant, Kind: object.KindGrant}
		return &Missing{Right: right, Ref: c.Ref, Verb: verb, Because: "a grant that you cannot read has this name"}
	}
	held := x.held.all
	if !x.reason {
		held = slices.DeleteFunc(slices.Clone(held), func(h *object.Grant) bool { return h.Spec.NeedsReason })
	}
	for _, side := range []object.Any{c.Before, c.After} {
		g, ok := side.Object.(*object.Grant)
		if !ok {
			continue
		}
		if side == c.Before { // a grant that needs a reason can be withdrawn without one
			g = g.Clone().(*object.Grant)
			g.Spec.NeedsReason = true
		}
		if right, more := exceeds(held, g, x.now); more {
			because := fmt.Sprintf("it is for %s in %s, and an identity can give no more than it has", g.Spec.May, place(right.Namespace))
			if !slices.ContainsFunc(held, func(h *object.Grant) bool { return h.Spec.May == object.MayGrant && passesOn(&h.Spec, &g.Spec) }) && len(g.Spec.Outputs)+len(g.Spec.Prometheus) > 0 {
				because, right = "an identity can pass on only the outputs and Prometheus servers of its own grant", object.Right{May: object.MayGrant, Host: len(g.Spec.Prometheus) > 0}
			}
			return x.missing(c.Ref, verb, right, because, x.held.decide(right, x.now, x.reason))
		}
	}
	for _, h := range held {
		if h.Name != "" && h.Spec.May == object.MayGrant {
			x.used[h.Ref()] = h.Version
		}
	}
	return nil
}

// beyond returns the missing rights for what an object takes from others, or runs elsewhere.
func (x *View) beyond(c *object.PlannedChange, changes []object.PlannedChange) []*Missing {
	var out []*Missing
	o := c.After.Object
	ns := object.Ref{Kind: object.KindNamespace, Name: o.Head().Namespace}
	if ns.Name != "" && ns.Name != object.DefaultNamespace && !purges(c) { // new namespaces have no quota and would bypass those of others
		if _, there := x.v.Get(ns); !there && !slices.ContainsFunc(changes, func(c object.PlannedChange) bool { return c.Ref == ns }) {
			why := "there is no namespace " + ns.Name
			if x.mayServeItself(ns) {
				why += ", and no namespace block declares it"
			}
			out = append(out, x.Need(ns, "create", on(object.MayWrite, ns), why))
		}
	}
	if volume, ok := o.(*object.PersistentVolume); ok && !volume.Spec.From.IsZero() && c.Before.IsZero() {
		out = append(out, x.Need(volume.Spec.From, "take the data of", on(object.MayWrite, volume.Spec.From), ""))
	}
	if o, ok := o.(*object.Ingress); ok {
		out = append(out, x.forwardsPorts(c.Before.Object, o)...)
		out = append(out, x.sharesWildcard(c.Before.Object, o))
		if len(o.Spec.Paths) == 0 {
			return out // it claims no host
		}
		if was, ok := c.Before.Object.(*object.Ingress); ok && was.Spec.Host == o.Spec.Host && len(was.Spec.Paths) > 0 {
			return out // it has the host already
		}
		if o.Spec.Host == "" {
			out = append(out, x.Need(o.Ref(), "create", object.Right{May: object.MayWrite, Kind: object.KindIngress}, "without a host it gets the requests for all hosts that no other ingress names"))
		}
		for other := range state.All[*object.Ingress](x.v, object.KindIngress) {
			isShared := other.SharesWith(o.Namespace) && other.Spec.Host != o.Spec.Host
			if other.Namespace != o.Namespace && sameHost(other.Spec.Host, o.Spec.Host) && !isShared {
				out = append(out, x.Need(o.Ref(), "create", on(object.MayWrite, other.Ref()), whyTaken(o, other)))
			}
		}
	}
	return out
}

// runsOnNodes returns the missing right to write a config map or secret that a workload with access to its
// node reads: a script in it would run there.
func (x *View) runsOnNodes(o object.Object) *Missing {
	if k := o.Ref().Kind; k != object.KindConfigMap && k != object.KindSecret {
		return nil
	}
	reader := x.privileged(o.Ref())
	if reader.IsZero() {
		return nil
	}
	right := on(object.MayWrite, o.Ref())
	right.Host = true
	return x.Need(o.Ref(), "change", right, reader.Address()+" reads it and has access to the node")
}

// privileged returns a workload that reaches the machines and reads a config map or secret.
func (x *View) privileged(content object.Ref) object.Ref {
	for _, k := range append(slices.Clone(object.Workloads()), object.KindTemplate) {
		for reader := range x.v.Readers(content, k) {
			if o, ok := x.v.Get(reader); ok && ExposesNode(o) {
				return reader
			}
		}
	}
	return object.Ref{}
}

// sameHost reports whether a request can match both of two hosts of ingresses.
func sameHost(a, b string) bool {
	under := func(wild, host string) bool {
		rest, ok := strings.CutPrefix(wild, "*.")
		_, domain, _ := strings.Cut(host, ".")
		return ok && domain == rest
	}
	return a != "" && (a == b || under(a, b) || under(b, a))
}

// ownStack returns the missing right to write the next revision of a stack. Clients have it if they
// may write one of its objects or one that its revisions changed: so they can apply again what they
// have destroyed. A stack without objects can be written by those who can read it.
func (x *View) ownStack(name string, changes []object.PlannedChange) *Missing {
	r := object.Ref{Kind: object.KindStack, Name: name}
	if _, there := x.v.Get(r); !there {
		return x.newStack(name, changes)
	}
	empty := true
	for o := range x.v.Declared(state.OfStack(name)) {
		empty = false
		if g, ok := o.(*object.Grant); ok {
			if _, more := exceeds(x.held.all, g, x.now); !more {
				return nil
			}
		} else if x.has(on(object.MayWrite, o.Ref())) || x.mayServeItself(o.Ref()) {
			return nil
		}
	}
	if empty && x.ReadsStack(name) {
		return nil
	}
	for rev := range state.All[*object.Revision](x.v, object.KindRevision) {
		if rev.Spec.Stack == name && slices.ContainsFunc(rev.Spec.Changes, func(c object.RevisionChange) bool {
			return c.Ref.Kind != object.KindGrant && x.has(on(object.MayWrite, c.Ref))
		}) {
			return nil
		}
	}
	return x.Need(r, "change", object.Right{May: object.MayWrite, Kind: object.KindStack}, "it has no object that you may write; choose another name for yours, berth { stack = \"…\" }")
}

// Own returns the missing rights for what masters and nodes normally write: statuses, kinds that no
// configuration declares, the node of a pod, the owner of an object. They need a right on the whole
// kind, as controllers for a cluster have it. stacks are those of the plan with the changes.
func (x *View) Own(changes []object.Change, stacks []string) []*Missing {
	if x.all {
		return nil
	}
	var out []*Missing
	for i := range changes {
		c := &changes[i]
		if c.Op == object.OpDelete || slices.Contains([]object.Kind{object.KindTemplate, object.KindStack, object.KindToken, object.KindOperationPlan}, c.Ref.Kind) {
			continue // the masters add these to a changeset; those of clients are refused
		}
		if !x.declares(c, stacks) {
			if m := x.Need(c.Ref, "update", object.Right{May: object.MayWrite, Kind: c.Ref.Kind}, "masters and nodes write this themselves"); m != nil {
				out = append(out, m)
			}
		}
	}
	return out
}

// declares reports whether a change writes only what a configuration could declare.
func (x *View) declares(c *object.Change, stacks []string) bool {
	info, _ := object.Info(c.Ref.Kind)
	if !info.Declared || c.Op == object.OpUpdate && c.Part == object.PartStatus {
		return false
	}
	was, there := x.v.Get(c.Ref)
	before, after := &object.Meta{}, c.Object.Head()
	if there {
		before = was.Head()
	}
	released := after.Stack == "" && slices.Contains(stacks, before.Stack)
	if before.Stack != after.Stack && !slices.Contains(stacks, after.Stack) && !released || before.Owner != after.Owner {
		return false
	}
	if status := c.Object.StatusPtr(); !there && status != nil && !reflect.ValueOf(status).Elem().IsZero() {
		return false
	}
	pod, ok := c.Object.Object.(*object.Pod)
	if !ok {
		return true
	}
	old := &object.Pod{}
	if there {
		old = was.(*object.Pod)
	}
	is := pod.Spec // without what is declared, follows from that, or stops the pod
	is.Pod, is.Template, is.CPU, is.Memory, is.Stop, is.StopWhy, is.Move = old.Spec.Pod, old.Spec.Template, old.Spec.CPU, old.Spec.Memory, old.Spec.Stop, old.Spec.StopWhy, old.Spec.Move
	return reflect.DeepEqual(is, old.Spec)
}
