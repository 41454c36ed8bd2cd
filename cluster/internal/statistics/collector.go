package statistics

import (
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/monitor"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

const (
	// currentAge is the age up to which a sample describes the present, and is not the backlog of a returning node.
	currentAge = 90 * time.Second
	// mostChanges keeps a changeset small.
	mostChanges = 256
)

// Collector receives the samples of the nodes on the leader. It stores them, and notices the ingresses that answer with
// errors. Its methods may be called concurrently.
type Collector struct {
	*Store

	mu       sync.Mutex
	received map[string]time.Time // Statistics.Until of each node's last list
	sites    map[object.Ref]*monitor.Responses
}

// NewCollector returns a collector with a new store.
func NewCollector(dir string) *Collector {
	return &Collector{Store: NewStore(dir), received: map[string]time.Time{}, sites: map[object.Ref]*monitor.Responses{}}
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
		if subject.Kind == object.KindIngress && age <= currentAge {
			c.site(subject).Add(s, now)
		}
	}
}

func (c *Collector) site(ref object.Ref) *monitor.Responses {
	if c.sites[ref] == nil {
		c.sites[ref] = &monitor.Responses{}
	}
	return c.sites[ref]
}

// Reconcile returns the changes that record in the status of ingresses whether they answer with errors. This master has
// received the nodes' reports since leading.
func (c *Collector) Reconcile(v *state.Snapshot, leading, now time.Time) object.Changeset {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forgetDeleted(v)
	changes := object.Changeset{Author: "master", Reason: "the responses of ingresses", Time: now}
	for in := range state.All[*object.Ingress](v, object.KindIngress) {
		status := in.Status
		status.Errors = c.site(in.Ref()).Errors(in.Status.Errors, leading, now)
		if status.Errors != in.Status.Errors && len(changes.Changes) < mostChanges {
			changes.SetStatus(in, &status)
			state.Tell(v, &changes, in.Ref(), eventFor(status.Errors, now))
		}
	}
	return changes
}

func (c *Collector) forgetDeleted(v *state.Snapshot) {
	isDeleted := func(ref object.Ref) bool {
		_, exists := v.Get(ref)
		return !exists
	}
	maps.DeleteFunc(c.sites, func(ref object.Ref, _ *monitor.Responses) bool { return isDeleted(ref) })
	maps.DeleteFunc(c.received, func(node string, _ time.Time) bool { return isDeleted(object.Ref{Kind: object.KindNode, Name: node}) })
}

func eventFor(errors object.IngressErrors, now time.Time) object.EventSpec {
	if errors.Since.IsZero() {
		return object.EventSpec{Level: "info", Reason: "errors_ended", Message: "it no longer answers with errors", Source: "master", Last: now}
	}
	message := fmt.Sprintf("%d of %d requests got a 5xx status or no answer", errors.Failed, errors.Requests)
	return object.EventSpec{Level: "warning", Reason: "errors_began", Message: message, Source: "master", Last: now}
}
