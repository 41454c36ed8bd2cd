package ui

import (
	"cmp"
	"context"
	"maps"
	"runtime/debug"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/view/dashboard"
	"github.com/berthdev/berth/cmd/internal/view/problem"
)

const (
	// loginTime is how long a watch uses one login. The next watch uses a renewed one.
	loginTime = time.Hour
	// loginPause is the pause between attempts to follow the cluster, for example with an expired
	// login.
	loginPause = 3 * time.Second
	// measurePause is the shortest pause between requests for the usage of all nodes. After slow
	// answers the pause is measureShare times as long as the answer took.
	measurePause, measureShare = 15 * time.Second, 50
	// asleep is how far the clock must be ahead of the timers to conclude that the machine has
	// slept.
	asleep = 10 * time.Second
)

// feed keeps the data of the page up to date with a watch, for all browsers.
type feed struct {
	session *cli.Session
	name    string // of the cluster
	opened  func() // called when a page starts to read: its browser knows the secret

	patience time.Duration // how long a new page waits for the usage of the nodes

	mu      sync.Mutex
	client  *client.Client
	again   context.CancelFunc // ends the watch, so that it starts again
	mirror  client.Mirror
	synced  bool          // the mirror has had a complete list
	changed chan struct{} // closed and replaced at each change
	fault   error         // why the watch ended, until the next one is complete
	since   time.Time     // of fault
	limited bool          // the login may not read nodes
	status  object.ClusterStatus
	heard   time.Time // time of the last answer from a master
	led     time.Time // time of the last answer that had a leader
	usage   dashboard.Measured
	due     time.Time                       // of the next measurement
	uptime  *object.Uptime                  // nil if no outage is known
	pages   int                             // open pages
	whole   map[object.Ref]*object.Revision // with the objects before and after, which never change
	images  map[object.Ref][]string         // of the workloads, see watchImages
	missed  map[object.Ref]time.Time        // revisions that could not be read, with the time
}

func newFeed(s *cli.Session, cl *client.Client) *feed {
	return &feed{session: s, client: cl, name: clusterName(s), opened: func() {}, patience: 2 * time.Second, heard: time.Now(), led: time.Now(), again: func() {},
		changed: make(chan struct{}), whole: map[object.Ref]*object.Revision{}, missed: map[object.Ref]time.Time{}, images: map[object.Ref][]string{}}
}

// clusterName returns the name of the cluster in the client configuration, or its address.
func clusterName(s *cli.Session) string {
	if a := s.Environ("BERTH_ADDR"); a != "" {
		return a
	}
	f, _ := client.ReadFile(client.ConfigPath(s.Environ)) // connect has already read it without an error
	return cmp.Or(s.Flags.Cluster, s.Env("BERTH_CLUSTER"), f.Current)
}

// run follows the cluster until ctx ends. The page shows unavailable masters and expired logins,
// and run continues when they are back.
func (d *feed) run(ctx context.Context) error {
	defer debug.SetGCPercent(debug.SetGCPercent(50)) // it is long-lived, and each change leaves garbage
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return d.follow(ctx) })
	g.Go(func() error { return d.askMasters(ctx) })
	g.Go(func() error { return d.measure(ctx) })
	return g.Wait()
}

// connection returns the client in use.
func (d *feed) connection() *client.Client {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.client
}

// follow keeps the objects up to date, with the current login.
func (d *feed) follow(ctx context.Context) error {
	for {
		err := d.watch(ctx)
		for {
			if err != nil {
				d.failed(err)
				if !wait(ctx, loginPause) {
					return ctx.Err()
				}
			}
			if err = d.login(ctx); err == nil {
				break
			}
		}
	}
}

// watch follows the objects until an error. It returns nil if the watch only has to start again.
func (d *feed) watch(ctx context.Context) error {
	own, cancel := context.WithTimeout(ctx, loginTime)
	defer cancel()
	d.mu.Lock()
	d.again = cancel
	d.mirror.Apply(object.WatchEvent{Op: object.WatchReset})
	cl := d.client
	d.mu.Unlock()
	var outages sync.WaitGroup
	outages.Go(func() {
		lookup.WatchOutages(own, cl, func(e object.WatchEvent) error {
			if up, ok := e.Object.Object.(*object.Uptime); ok {
				d.update(func() { d.uptime = up })
			}
			return nil
		})
	})
	outages.Go(func() {
		if me, err := cl.Rights(own, object.Right{May: object.MayRead, Kind: object.KindNode}); err == nil { // older masters have no grants
			d.update(func() { d.limited = !me.Allowed })
		}
	})
	outages.Go(func() { d.watchImages(own, cl) })
	var err error
	for format := object.Format; format > 0; format-- { // older masters know fewer kinds
		if err = cl.Watch(own, client.WatchOptions{Kinds: problem.Kinds(format), Rows: true}, d.event); !object.IsCode(err, object.CodeInvalid) {
			break
		}
	}
	if own.Err() != nil && ctx.Err() == nil {
		err = nil
	}
	cancel()
	outages.Wait()
	return err
}

// wait waits for a time. It returns false if ctx ends first.
func wait(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
		return true
	}
}

// failed records why the cluster cannot be followed.
func (d *feed) failed(err error) {
	d.update(func() {
		if d.fault == nil {
			d.since = time.Now()
		}
		d.fault = err
	})
}

// login uses the current login of the client configuration, and renews it if that is due.
func (d *feed) login(ctx context.Context) error {
	config, err := client.Load(d.session.Flags.Cluster, d.session.Environ)
	if err != nil {
		return err
	}
	if c := config.Certificate; c != nil && c.Due(time.Now()) && c.Renew(ctx, config) == nil { // after an error it is valid until it expires
		if config, err = client.Load(d.session.Flags.Cluster, d.session.Environ); err != nil {
			return err
		}
	}
	cl, err := client.New(config)
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.client.Close()
	d.client = cl
	return nil
}

// askMasters reads the status of the masters, who are not objects and not in the watch. It also
// restarts the watch when its connection may be broken unnoticed.
func (d *feed) askMasters(ctx context.Context) error {
	const pause = 2 * time.Second
	for {
		asked := time.Now()
		patient, cancel := context.WithTimeout(ctx, 3*time.Second)
		st, err := d.connection().Status(patient)
		cancel()
		switch {
		case err == nil:
			d.update(func() {
				if d.status, d.heard = st, time.Now(); st.Leader != "" {
					d.led = d.heard
				}
			})
		case object.IsCode(err, object.CodeUnauthorized):
			d.restart() // it gets the same error, and shows it
		}
		if !wait(ctx, pause) {
			return ctx.Err()
		}
		// The clock continues while a machine sleeps; timers and connections do not.
		if now := time.Now(); now.Round(0).Sub(asked.Round(0))-now.Sub(asked) > asleep {
			d.restart()
		}
	}
}

// restart restarts the watch, unless it already waits to start.
func (d *feed) restart() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.again()
}

// measure requests the usage of the nodes while a page is open.
func (d *feed) measure(ctx context.Context) error {
	for {
		if !d.await(ctx, d.watched) {
			return ctx.Err()
		}
		began := time.Now()
		u, err := d.connection().Usage(ctx, client.ListOptions{}, false)
		pause := max(measurePause, measureShare*time.Since(began))
		d.update(func() {
			d.due = time.Now().Add(pause)
			if d.usage.Error = err; err == nil {
				d.usage.Nodes, d.usage.Time = u.Nodes, time.Now()
			}
		})
		if !wait(ctx, pause) {
			return ctx.Err()
		}
	}
}

// await waits for a condition, which it calls with d.mu held. It returns false if ctx ends first.
func (d *feed) await(ctx context.Context, met func() bool) bool {
	for {
		d.mu.Lock()
		ok, changed := met(), d.changed
		d.mu.Unlock()
		if ok {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-changed:
		}
	}
}

// awaitUsage waits briefly for a current measurement. Without one, a page would omit the problems of the
// nodes' disks.
func (d *feed) awaitUsage(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, d.patience)
	defer cancel()
	d.await(ctx, func() bool { return d.fault != nil || time.Now().Before(d.due) })
}

// watched reports whether a page is open and the nodes are known; d.mu is held.
func (d *feed) watched() bool {
	return d.pages > 0 && d.synced && d.fault == nil
}

// update changes the data with a function, and updates the pages.
func (d *feed) update(change func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	change()
	d.wake()
}

func (d *feed) wake() {
	close(d.changed)
	d.changed = make(chan struct{})
}

// event processes an event of the watch. During a new list of all objects the page shows the
// previous ones.
func (d *feed) event(e object.WatchEvent) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.heard = time.Now()
	if d.mirror.Apply(e); d.mirror.Synced() {
		d.synced, d.fault = true, nil
		d.wake()
	}
	return nil
}

// Cards calls each with the cards of a selection: at most four times a second, and at least once,
// since ages grow.
func (d *feed) Cards(ctx context.Context, selected dashboard.Selection, each func(map[string]any) error) error {
	d.opened()
	d.open(1)
	defer d.open(-1)
	d.awaitUsage(ctx)
	for {
		now, changed := d.now()
		if now != nil {
			if err := each(now.Select(selected)); err != nil {
				return err
			}
			d.complete(ctx, now.Lacks)
		}
		if !wait(ctx, 250*time.Millisecond) {
			return ctx.Err()
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		case <-time.After(750 * time.Millisecond):
		}
	}
}

// open adds n to the number of open pages.
func (d *feed) open(n int) {
	d.update(func() { d.pages += n })
}

// now returns the data to show, and a channel that is closed at the next change. It returns nil
// while the first list of objects may still arrive.
func (d *feed) now() (*dashboard.Dashboard, <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.synced && d.fault == nil && time.Since(d.heard) < 10*time.Second {
		return nil, d.changed
	}
	out := &dashboard.Dashboard{Name: d.name, Command: d.session.Flags.Command(), Led: d.led, Status: d.status, Heard: d.heard, Now: time.Now(), Whole: d.whole, Images: maps.Clone(d.images), Usage: d.usage,
		Fault: d.fault, FaultSince: d.since, Waiting: !d.synced, Limited: d.limited, Objects: make([]object.Object, 0, len(d.mirror.Objects)+1)}
	unread := map[string]bool{}
	for _, o := range d.mirror.Objects {
		out.Objects = append(out.Objects, o)
		if p, ok := o.(*object.Pod); ok && d.limited && p.Spec.Node != "" {
			unread[p.Spec.Node] = true
		}
	}
	for name := range unread {
		out.Objects = append(out.Objects, &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: name}, Status: object.NodeStatus{Condition: object.NodeReady}})
	}
	if d.uptime != nil {
		out.Objects = append(out.Objects, d.uptime)
	}
	return out, d.changed
}

// podsOf returns the pods of a workload.
func (d *feed) podsOf(workload object.Ref) (out []*object.Pod) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, o := range d.mirror.Objects {
		p, ok := o.(*object.Pod)
		if !ok {
			continue
		}
		if set := d.mirror.Objects[p.Owner]; p.Owner == workload || set != nil && set.Head().Owner == workload {
			out = append(out, p)
		}
	}
	return out
}

// complete reads whole revisions, since the watch has only rows. After an error it tries again a
// minute later.
func (d *feed) complete(ctx context.Context, missing []object.Ref) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second) // the page waits
	defer cancel()
	for _, ref := range missing {
		d.mu.Lock()
		late := time.Since(d.missed[ref]) < time.Minute
		d.mu.Unlock()
		if late {
			continue
		}
		r, err := client.Get[*object.Revision](ctx, d.connection(), ref)
		d.update(func() {
			if err != nil {
				d.missed[ref] = time.Now()
				return
			}
			d.whole = maps.Clone(d.whole) // pages that are being rendered read the old map
			d.whole[ref] = r
		})
	}
}
