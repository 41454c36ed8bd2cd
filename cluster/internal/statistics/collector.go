package statistics

import (
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/internal/sitehealth"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

const (
	// currentAge is the age up to which a sample describes the present, and is not the backlog of a returning node.
	currentAge = 90 * time.Second
	// mostChanges keeps a changeset small.
	mostChanges = 256
	// The ingresses share mostPaths equally, within the limits for one site.
	mostPaths                      = 100_000
	fewestSitePaths, mostSitePaths = 20, 1000
)

// Collector receives the samples of the nodes on the leader. It stores them, and notices the ingresses that answer with
// errors. Its methods may be called concurrently.
type Collector struct {
	*Store

	mu       sync.Mutex
	received map[string]time.Time // Statistics.Until of each node's last list
	sites    map[object.Ref]*site
}

type site struct {
	sitehealth.Site
	created uint64 // of its ingress, so that a later one of that name does not inherit its paths
}

// NewCollector returns a collector with a new store.
func NewCollector(dir string) *Collector {
	return &Collector{Store: NewStore(dir), received: map[string]time.Time{}, sites: map[object.Ref]*site{}}
}

// Receive counts the samples in a node's report.
func (c *Collector) Receive(v *state.Snapshot, node string, r *object.Report, now time.Time) {
	if r.Statistics == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.received[node].Equal(r.Statistics.Until) {
		return
	}
	c.received[node] = r.Statistics.Until
	clockError := r.Time.Sub(now).Round(time.Minute)
	for _, s := range r.Statistics.Samples {
		subject, exists := subjectOf(v, s.Of)
		s.Of, s.Time = subject, s.Time.Add(-clockError)
		age := now.Sub(s.Time)
		if !exists || age < -time.Minute || age > Retention {
			continue
		}
		c.Add(s)
		in, isIngress := state.Find[*object.Ingress](v, subject)
		if isIngress && age <= currentAge && !r.Statistics.CountsPaths {
			c.site(in).Add(s, now)
		}
	}
	if r.Time.Sub(r.Statistics.Until) > currentAge {
		return
	}
	for _, x := range r.Statistics.Paths {
		if in, ok := state.Find[*object.Ingress](v, x.Of); ok {
			c.site(in).AddPath(x, now)
		}
	}
}

func (c *Collector) site(ingress object.Object) *site {
	ref, created := ingress.Ref(), ingress.Head().Created
	if c.sites[ref] == nil || c.sites[ref].created != created {
		c.sites[ref] = &site{created: created}
	}
	return c.sites[ref]
}

// Paths returns the recent requests for each path of an ingress.
func (c *Collector) Paths(ingress object.Object, now time.Time) object.PathStatistics {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.site(ingress).Paths(now)
}

// Resolve forgets the errors of an ingress.
func (c *Collector) Resolve(ingress object.Object) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.site(ingress).Resolve()
}

// Reconcile returns the changes that record in the status of ingresses whether they answer with errors. This master has
// received the nodes' reports since leading.
func (c *Collector) Reconcile(v *state.Snapshot, leading, now time.Time) object.Changeset {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forgetDeleted(v)
	changes := object.Changeset{Author: "master", Reason: "the responses of ingresses", Time: now}
	for in := range state.All[*object.Ingress](v, object.KindIngress) {
		site := c.site(in)
		site.Trim(min(max(mostPaths/len(c.sites), fewestSitePaths), mostSitePaths))
		if len(changes.Changes) < mostChanges {
			SetErrors(v, &changes, in, site.Errors(in.Status.Errors, leading, now), now)
		}
	}
	return changes
}

// SetErrors adds a change of an ingress's errors to a changeset, with an event if they begin or end.
func SetErrors(v *state.Snapshot, c *object.Changeset, in *object.Ingress, errors object.IngressErrors, now time.Time) {
	if errors == in.Status.Errors {
		return
	}
	status := in.Status
	status.Errors = errors
	c.SetStatus(in, &status)
	if errors.Since.IsZero() != in.Status.Errors.Since.IsZero() {
		state.Tell(v, c, in.Ref(), eventFor(errors, now))
	}
}

func (c *Collector) forgetDeleted(v *state.Snapshot) {
	isDeleted := func(ref object.Ref) bool {
		_, exists := v.Get(ref)
		return !exists
	}
	maps.DeleteFunc(c.sites, func(ref object.Ref, _ *site) bool { return isDeleted(ref) })
	maps.DeleteFunc(c.received, func(node string, _ time.Time) bool { return isDeleted(object.Ref{Kind: object.KindNode, Name: node}) })
}

func eventFor(errors object.IngressErrors, now time.Time) object.EventSpec {
	if errors.Since.IsZero() {
		return object.EventSpec{Level: "info", Reason: "errors_ended", Message: "it no longer answers with errors", Source: "master", Last: now}
	}
	message := fmt.Sprintf("%d of %d requests got a 5xx status or no timely answer", errors.Failed, errors.Requests)
	return object.EventSpec{Level: "warning", Reason: "errors_began", Message: message, Source: "master", Last: now}
}
