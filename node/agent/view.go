package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cenkalti/backoff/v7"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/tick"
	"github.com/berthdev/berth/cluster/timing"
	"github.com/berthdev/berth/node/internal/avoid"
	"github.com/berthdev/berth/node/internal/fitness"
)

// NamedTool is a NetworkTool with its name for logs and events.
type NamedTool struct {
	Name string
	NetworkTool
}

const (
	// ensurePeriod is how often the rules of the tools are checked, and the view is filtered again.
	ensurePeriod = fitness.ObservePeriod
	// drainTime is how long requests to a pod that has left may take before the node acknowledges
	// all the same.
	drainTime = time.Second
	viewFile  = "network.cbor"
)

// view collects the watch events of the cluster's network; applyViews takes its content.
type view struct {
	mu        sync.Mutex
	index     uint64
	network   *object.Network
	nodes     ordered[*object.Node]
	services  ordered[*object.Service]
	endpoints ordered[*object.Endpoints]
	ingresses ordered[*object.Ingress]
	policies  ordered[*object.PolicyRules]
	masters   []netip.AddrPort
	complete  object.NetworkView // the lists at the end of the last entry
	leaving   bool               // an endpoint was removed in an entry that has not arrived completely
	left      bool               // an endpoint was removed since the last take
	changed   chan struct{}      // has an element if the view has changed
	failed    chan struct{}      // has an element if a watch has ended

	applied appliedView
	health  atomic.Pointer[ingressHealth] // nil if the node has no ingress
}

// ordered has objects sorted by Ref. Lists returned by publish are never modified.
type ordered[T object.Object] struct {
	list      []T
	published bool
	listed    map[object.Ref]bool // the objects listed so far while a new list is arriving
}

func (o *ordered[T]) find(r object.Ref) (int, bool) {
	return slices.BinarySearchFunc(o.list, r, func(x T, r object.Ref) int { return x.Ref().Compare(r) })
}

func (o *ordered[T]) copyIfPublished() {
	if o.published {
		o.list, o.published = slices.Clone(o.list), false
	}
}

func (o *ordered[T]) publish() []T {
	o.published = true
	return o.list
}

func (o *ordered[T]) set(x T) (before T) {
	if o.listed != nil {
		o.listed[x.Ref()] = true
	}
	i, ok := o.find(x.Ref())
	if ok && sameVersion(o.list[i], x) {
		return o.list[i] // keep the pointer, so that tools skip the object
	}
	o.copyIfPublished()
	if ok {
		before, o.list[i] = o.list[i], x
		return before
	}
	o.list = slices.Insert(o.list, i, x)
	return before
}

// sameVersion reports whether two objects are known to be equal. Policy rules with patched peers have no version.
func sameVersion(a, b object.Object) bool {
	x, y := a.Head(), b.Head()
	return x.Version != 0 && x.Created == y.Created && x.Version == y.Version && x.StatusVersion == y.StatusVersion
}

func (o *ordered[T]) remove(r object.Ref) (before T) {
	i, ok := o.find(r)
	if !ok {
		return before
	}
	o.copyIfPublished()
	before = o.list[i]
	o.list = slices.Delete(o.list, i, i+1)
	return before
}

// removeUnlisted removes the objects that the new list does not have.
func (o *ordered[T]) removeUnlisted() {
	kept := slices.DeleteFunc(slices.Clone(o.list), func(x T) bool { return !o.listed[x.Ref()] })
	if len(kept) != len(o.list) {
		o.list, o.published = kept, false
	}
	o.listed = nil
}

func (o *ordered[T]) beginList() { o.listed = map[object.Ref]bool{} }

func newView() *view {
	return &view{changed: make(chan struct{}, 1), failed: make(chan struct{}, 1)}
}

// beginList prepares for a new complete list.
func (v *view) beginList() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.nodes.beginList()
	v.services.beginList()
	v.endpoints.beginList()
	v.ingresses.beginList()
	v.policies.beginList()
}

// resolve turns a patch into an update. It returns CodeGone if the view lacks the version that it applies to.
func (v *view) resolve(e object.WatchEvent) (object.WatchEvent, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if i, ok := v.endpoints.find(e.Ref); ok && e.Patch != nil {
		have := v.endpoints.list[i]
		if have.Version != e.Patch.Version { // a watch that resumes repeats the lines of an incomplete entry
			have = e.Patch.Apply(have)
		}
		if have != nil {
			return object.WatchEvent{Index: e.Index, Op: object.WatchUpdate, Ref: e.Ref, Object: object.Any{Object: have}}, nil
		}
	}
	return e, object.Errorf(object.CodeGone, e.Ref, "has changed from a version that this node does not have")
}

// patchPeers applies a patch to policy rules. It returns CodeGone if the view lacks the addresses that it applies to.
func (v *view) patchPeers(p *object.PeersPatch) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	patched, err := p.Apply(func(r object.Ref) *object.PolicyRules {
		if i, ok := v.policies.find(r); ok {
			return v.policies.list[i]
		}
		return nil
	})
	for _, rules := range patched {
		v.policies.set(rules)
	}
	return err
}

// event handles an event of the watch.
func (v *view) event(e object.WatchEvent) {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch e.Op {
	case object.WatchCreate, object.WatchUpdate:
		v.put(e.Object.Object)
	case object.WatchDelete:
		v.drop(e.Ref)
	case object.WatchSynced:
		before := len(v.endpoints.list)
		v.nodes.removeUnlisted()
		v.services.removeUnlisted()
		v.endpoints.removeUnlisted()
		v.ingresses.removeUnlisted()
		v.policies.removeUnlisted()
		v.leaving = v.leaving || len(v.endpoints.list) != before
		v.index = e.Index // it may be lower after a recovery
		v.advance(e.Index)
	case object.WatchBookmark:
		v.advance(e.Index)
	}
}

func (v *view) put(o object.Object) {
	switch x := o.(type) {
	case *object.Network:
		v.network = x
	case *object.Node:
		v.nodes.set(x)
	case *object.Service:
		v.services.set(x)
	case *object.Endpoints:
		if before := v.endpoints.set(x); before != nil && before != x && x.Spec.Lacks(&before.Spec) {
			v.leaving = true
		}
	case *object.Ingress:
		v.ingresses.set(x)
	case *object.PolicyRules:
		v.policies.set(x)
	}
}

func (v *view) drop(r object.Ref) {
	switch r.Kind {
	case object.KindNetwork:
		v.network = nil
	case object.KindNode:
		v.nodes.remove(r)
	case object.KindService:
		v.services.remove(r)
	case object.KindEndpoints:
		v.leaving = v.endpoints.remove(r) != nil || v.leaving
	case object.KindIngress:
		v.ingresses.remove(r)
	case object.KindPolicyRules:
		v.policies.remove(r)
	}
}

// advance notes that all events up to an index have arrived.
func (v *view) advance(index uint64) {
	v.index = max(v.index, index)
	// Only now: no pod waits for the index of a view with half an entry.
	v.left, v.leaving = v.left || v.leaving, false
	v.publish()
	v.signal()
}

// publish offers the lists to take. Half an entry, such as a renamed service without its endpoints, is never applied.
func (v *view) publish() {
	v.complete = object.NetworkView{
		Index: v.index, Network: v.network, Nodes: v.nodes.publish(), Services: v.services.publish(), Endpoints: v.endpoints.publish(),
		Ingresses: v.ingresses.publish(), Policies: v.policies.publish(),
	}
}

// signal wakes the reader of the view.
func (v *view) signal() {
	select {
	case v.changed <- struct{}{}:
	default:
	}
}

// take returns the last complete view, and whether an endpoint was removed since the last take.
func (v *view) take() (*object.NetworkView, bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	out, left := v.complete, v.left
	out.Masters, v.left = v.masters, false
	return &out, left
}

// restore loads the view that an earlier process saved.
func (v *view) restore(s *object.NetworkView) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.network = s.Network
	v.nodes.list, v.services.list, v.endpoints.list = s.Nodes, s.Services, s.Endpoints
	v.ingresses.list, v.policies.list = s.Ingresses, s.Policies
	v.publish()
	v.masters = s.Masters
}

// setMasters sets the masters' addresses.
func (v *view) setMasters(masters []netip.AddrPort) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if slices.Equal(v.masters, masters) {
		return
	}
	v.masters = masters
	if v.index > 0 && v.nodes.listed == nil { // otherwise the end of the list that is arriving signals
		v.signal()
	}
}

// sameParts reports whether two views are equal except for the index.
func sameParts(a, b *object.NetworkView) bool {
	return a != nil && a.Network == b.Network && slices.Equal(a.Nodes, b.Nodes) && slices.Equal(a.Services, b.Services) &&
		slices.Equal(a.Endpoints, b.Endpoints) && slices.Equal(a.Ingresses, b.Ingresses) && slices.Equal(a.Policies, b.Policies) && slices.Equal(a.Masters, b.Masters) &&
		slices.Equal(a.Abandoned, b.Abandoned)
}

// watchNetwork follows the masters' network objects until ctx ends.
func (a *Agent) watchNetwork(ctx context.Context) {
	var since uint64
	resumable := false // A list or a patch of peers cannot be repeated, so its end must have arrived.
	retry := doubling(250*time.Millisecond, timing.SecondTry)
	watch := a.cfg.Masters.WatchNetwork
	if m, ok := a.cfg.Masters.(patchingMasters); ok {
		watch = m.WatchNetworkChanges
	}
	for ctx.Err() == nil {
		if since == 0 {
			resumable = false
			a.view.beginList()
		}
		err := watch(ctx, since, func(e object.WatchEvent) (err error) {
			switch {
			case e.Op == object.WatchPatch:
				e, err = a.view.resolve(e)
			case e.Peers != nil:
				resumable, err = false, a.view.patchPeers(e.Peers)
			}
			if err != nil {
				return err
			}
			retry.Reset()
			a.view.event(e)
			if e.Op == object.WatchSynced || e.Op == object.WatchBookmark {
				resumable = true
			}
			since = max(since, e.Index)
			return nil
		})
		if ctx.Err() != nil {
			return
		}
		a.log.Debug("the watch of the network ended", "error", err)
		wakeUp(a.view.failed)
		if !resumable || object.IsCode(err, object.CodeGone) {
			since = 0
		}
		if !sleep(ctx, retry.NextBackOff()) {
			return
		}
	}
}

// restoreView loads and returns the saved view, or nil. It must run before the watch starts, because it
// would overwrite newer objects.
func (a *Agent) restoreView() *object.NetworkView {
	kept, err := a.loadView()
	if err != nil {
		a.log.Warn("the saved network state cannot be loaded; waiting for the masters", "error", err)
	} else if kept != nil {
		a.view.restore(kept)
	}
	return kept
}

// applyViews applies each new view with the tools, or the saved one until there is any, and lets them restore missing
// rules periodically, until ctx ends.
func (a *Agent) applyViews(ctx context.Context, kept *object.NetworkView) {
	ensure := tick.Next(ensurePeriod)
	a.startIngressHealth()
	trouble := map[string]string{}
	p := applier{a: a, tracker: avoid.Tracker{Self: a.cfg.Node}, retry: doubling(500*time.Millisecond, 10*time.Second)}
	p.beginOpening()
	if kept != nil && a.needsSavedView(ctx) {
		p.newest = kept
		p.refresh(ctx)
	}
	acknowledged := closed() // closed when all views so far are acknowledged
	var saved *object.NetworkView
	var pending, left bool // the newest view awaits its acknowledgement; an endpoint has left since the last one
	for published := (object.NodeNetwork{}); ; published = a.publishNetwork(published) {
		select {
		case <-ctx.Done():
			return
		case <-ensure:
			ensure = tick.Next(ensurePeriod)
			a.ensureTools(ctx, trouble)
		case <-a.cfg.Disturbed:
			p.refresh(ctx) // a failed path must not wait for the checks of all rules
			a.ensureRules()
			a.ensureTools(ctx, trouble)
		case <-a.view.changed:
			v, removed := a.view.take()
			p.newest, p.again, p.received = v, nil, true
			pending, left = true, left || removed
		case <-p.again:
			p.again = nil
		case <-p.opening.check:
		}
		if applied := p.refresh(ctx); !applied || !pending {
			continue
		}
		if !sameParts(saved, p.newest) {
			saved = p.newest
			a.view.applied.set(saved)
			a.touchView(saved)
		}
		acknowledged = a.acknowledge(ctx, p.newest.Index, left, acknowledged)
		pending, left = false, false
	}
}

// applier gives the tools the newest view, without the endpoints that the node avoids.
type applier struct {
	a       *Agent
	tracker avoid.Tracker
	retry   backoff.BackOff
	newest  *object.NetworkView // as the masters have sent it; nil if there is none yet
	applied *object.NetworkView // as the tools have it; nil after a failure
	again   <-chan time.Time    // ends the pause after a failure; otherwise nil

	received bool // newest is not the saved view
	opening  opening
}

// refresh gives the tools the newest view, and reports whether they have it.
func (p *applier) refresh(ctx context.Context) bool {
	if p.newest == nil {
		return false
	}
	if applied := p.applyNewest(ctx); p.opening.done {
		return applied
	}
	return p.openIngress(ctx)
}

// applyNewest filters the newest view, and applies the result if it has changed. It reports whether the tools have it.
func (p *applier) applyNewest(ctx context.Context) bool {
	v := p.a.filterView(&p.tracker, p.newest)
	if p.again != nil {
		return false
	}
	if sameParts(p.applied, v) {
		return true
	}
	if err := applyView(ctx, p.tools(), v); err != nil {
		if ctx.Err() == nil {
			p.a.log.Error("cannot apply the network state", "error", err)
			p.a.reports.addEvent(object.NodeEvent{Reason: "network_failed", Warning: true, Message: err.Error()})
		}
		p.applied, p.again = nil, time.After(p.retry.NextBackOff())
		return false
	}
	p.retry.Reset()
	p.applied = v
	return true
}

// applyView applies a view with some tools concurrently.
func applyView(ctx context.Context, tools []NamedTool, v *object.NetworkView) error {
	errs := make([]error, len(tools))
	var wg sync.WaitGroup
	for i, t := range tools {
		wg.Go(func() {
			if err := t.Apply(ctx, v); err != nil {
				errs[i] = fmt.Errorf("%s: %w", t.Name, err)
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// ensureTools lets each tool restore what is missing. trouble has the last error of each tool: an
// error that persists is logged once, not every few seconds, and stays in the node's status.
func (a *Agent) ensureTools(ctx context.Context, trouble map[string]string) {
	disturbed := false
	for _, t := range a.cfg.Tools { // one at a time, since the rules of the tools depend on each other's order
		mended, err := t.Ensure(ctx)
		if ctx.Err() != nil {
			return
		}
		disturbed = disturbed || len(mended) > 0
		for _, m := range mended {
			a.log.Warn("mended", "tool", t.Name, "what", m)
			a.reports.addEvent(object.NodeEvent{Reason: "network_mended", Warning: true, Message: t.Name + ": " + m})
		}
		text := ""
		if err != nil {
			text = t.Name + ": " + err.Error()
		}
		if text != "" && text != trouble[t.Name] {
			a.log.Error("cannot maintain the network state", "tool", t.Name, "error", err)
			a.reports.addEvent(object.NodeEvent{Reason: "network_failed", Warning: true, Message: text})
		}
		trouble[t.Name] = text
	}
	if disturbed { // what has removed the rules of a tool has probably removed those of host ports too
		a.ensureRules()
	}
	var problems []string
	for _, t := range a.cfg.Tools {
		if text := trouble[t.Name]; text != "" {
			problems = append(problems, text)
		}
	}
	a.mu.Lock()
	a.networkTrouble = strings.Join(problems, "; ")
	a.mu.Unlock()
}

// acknowledge reports an index as applied once requests to removed endpoints have ended and earlier
// indexes are acknowledged; acknowledging an index includes all earlier ones. The returned channel
// is closed then.
func (a *Agent) acknowledge(ctx context.Context, index uint64, left bool, before <-chan struct{}) <-chan struct{} {
	var drains []Drainer
	for _, t := range a.cfg.Tools {
		if d, ok := t.NetworkTool.(Drainer); ok && left {
			drains = append(drains, d)
		}
	}
	if len(drains) == 0 {
		select {
		case <-before: // the usual case: nothing to wait for
			a.reports.setApplied(index, left)
			return before
		default:
		}
	}
	done := make(chan struct{})
	a.wg.Go(func() {
		defer close(done)
		bound, cancel := context.WithTimeout(ctx, drainTime)
		defer cancel()
		var wg sync.WaitGroup
		for _, d := range drains {
			wg.Go(func() {
				if err := d.Drain(bound); err != nil {
					a.log.Debug("requests to a pod that leaves are still in progress", "error", err)
				}
			})
		}
		wg.Wait()
		<-before // as limited as this wait
		a.reports.setApplied(index, true)
	})
	return done
}

// closed returns a closed channel.
func closed() <-chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}

// purgeTools removes what the tools created, in reverse order.
func (a *Agent) purgeTools() error {
	var errs []error
	for _, t := range slices.Backward(a.cfg.Tools) {
		if err := t.Purge(); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", cmp.Or(t.Name, "network"), err))
		}
	}
	return errors.Join(append(errs, removeFile(a.viewPath()))...)
}
