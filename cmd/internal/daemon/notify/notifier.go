// Package notify posts the problems of a cluster to the receivers of its notification blocks. It runs on the leader. Each
// receiver and each heartbeat has its own goroutine, so a slow one delays nothing else.
package notify

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/api"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cmd/internal/view/problem"
)

const (
	// period is how often the problems are listed. In a large cluster it grows to costFactor times the time that this takes.
	period, costFactor = 5 * time.Second, 50
	// usagePeriod is how often the nodes are asked how full their disks are.
	usagePeriod = time.Minute
)

// Notifier implements api.Notifier.
type Notifier struct {
	Log       *slog.Logger
	Transport http.RoundTripper // default: http.DefaultTransport, which obeys HTTPS_PROXY
}

// Run implements api.Notifier.
func (n Notifier) Run(ctx context.Context, cluster api.NotifierSource) {
	l := &leadership{Notifier: n, cluster: cluster, channels: map[object.Ref]*channel{}}
	defer l.requests.Wait()
	for {
		cost := l.round(ctx)
		select {
		case <-ctx.Done():
			return
		case <-time.After(min(max(period, costFactor*cost), heartbeatPeriod/2)):
		}
	}
}

// Test implements api.Notifier.
func (n Notifier) Test(ctx context.Context, cluster api.NotifierSource, o *object.Notification) error {
	r := n.receiverOf(cluster, o)
	heartbeat := make(chan error, 1)
	go func() { heartbeat <- r.beat(ctx) }()
	err := cmp.Or(r.post(ctx, message{Notification: o.Name, Test: true}), <-heartbeat)
	if err != nil {
		return &object.Error{Code: object.CodeInvalid, Ref: o.Ref(), Message: err.Error(), Hint: "Check the format and the secret " + o.Spec.Secret + ", and that the masters can reach its URLs."}
	}
	return nil
}

// leadership is the state of the notifier while this master leads.
type leadership struct {
	Notifier
	cluster  api.NotifierSource
	channels map[object.Ref]*channel
	requests sync.WaitGroup

	usage    map[string]object.NodeUsage // the last answer of each node
	measured time.Time
}

// round lists the problems once, starts the requests that are due, and returns how long the list took.
func (l *leadership) round(ctx context.Context) (cost time.Duration) {
	defer func() {
		if v := recover(); v != nil { // an odd object must not end one leader after another
			l.Log.Error("notifications have failed because of a bug in Berth", "panic", fmt.Sprint(v), "stack", string(debug.Stack()))
		}
	}()
	if l.cluster.Snapshot().Count(object.KindNotification) == 0 {
		clear(l.channels)
		return 0
	}
	l.measure(ctx)
	if l.cluster.Barrier(ctx) != nil { // without a quorum the state may be outdated, and the heartbeats must stop
		return 0
	}
	v, now := l.cluster.Snapshot(), time.Now()
	found := l.problems(v, now)
	cost = time.Since(now)

	former := l.channels
	l.channels = map[object.Ref]*channel{}
	for o := range state.All[*object.Notification](v, object.KindNotification) {
		c := former[o.Ref()]
		if c == nil || c.created != o.Created {
			c = newChannel(o)
		}
		l.channels[o.Ref()] = c
		isOwnFailure := func(p problem.Problem) bool { return p.Key == o.Ref().String() } // it is over when a message arrives
		wanted := problem.ExceptNamespaces(problem.InNamespaces(found, o.Spec.Namespaces), o.Spec.Except)
		selected := slices.DeleteFunc(wanted, isOwnFailure)
		l.serve(ctx, c, o, selected)
	}
	return cost
}

func (l *leadership) measure(ctx context.Context) {
	if time.Since(l.measured) < usagePeriod {
		return
	}
	earlier := l.usage
	l.usage, l.measured = map[string]object.NodeUsage{}, time.Now()
	for _, u := range l.cluster.Usage(ctx) {
		u.Disk = cmp.Or(u.Disk, earlier[u.Node].Disk)
		if u.Time.IsZero() { // it has not answered
			u.RebootNeeded = earlier[u.Node].RebootNeeded
		}
		l.usage[u.Node] = u
	}
}

// problems lists the problems of a snapshot.
func (l *leadership) problems(v *state.Snapshot, now time.Time) []problem.Problem {
	c := problem.Cluster{Now: now, Status: l.cluster.Status(), Usage: slices.Collect(maps.Values(l.usage))}
	c.Whole = func(revision object.Ref) *object.Revision {
		r, _ := state.Find[*object.Revision](v, revision)
		return r
	}
	for _, kind := range problem.Kinds(object.Format) {
		c.Objects = slices.AppendSeq(c.Objects, v.List(kind))
	}
	return problem.Find(&c)
}

func (l *leadership) serve(ctx context.Context, c *channel, o *object.Notification, problems []problem.Problem) {
	r := l.receiverOf(l.cluster, o)
	c.observe(r, problems, time.Now())
	if m, due := c.takeMessage(time.Now()); due {
		m.Notification = o.Name
		l.requests.Go(func() {
			err := r.post(ctx, m)
			if err != nil && ctx.Err() == nil {
				l.Log.Warn("cannot deliver a notification", "notification", o.Ref().String(), "error", err)
			}
			c.endMessage(m, err, time.Now())
			l.record(ctx, c, o.Ref())
		})
	}
	if c.takeHeartbeat(time.Now()) {
		l.requests.Go(func() { c.endHeartbeat(r.beat(ctx)) })
	}
	l.record(ctx, c, o.Ref())
}

// record stores the status of a notification if it has changed. After an error, the next round tries again. Messages do not
// depend on it, so masters with full disks can still report that.
func (l *leadership) record(ctx context.Context, c *channel, ref object.Ref) {
	o, exists := state.Find[*object.Notification](l.cluster.Snapshot(), ref)
	status := c.status()
	if !exists || ctx.Err() != nil || object.Digest(status) == object.Digest(o.Status) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, period)
	defer cancel()
	changes := object.Changeset{Author: "master", Reason: "the deliveries of a notification", Time: time.Now().UTC()}
	changes.SetStatus(o, &status)
	if _, err := l.cluster.Propose(ctx, changes); err != nil {
		l.Log.Debug("cannot record the status of a notification", "notification", ref.String(), "error", err)
	}
}
