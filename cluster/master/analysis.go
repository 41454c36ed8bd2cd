package master

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/analysis"
	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

const (
	dutyCheck = "analysis"
	// maxRunning is how many measurements may run at once.
	maxRunning = 64
	// idleAfter is the time without requests after which a check expects no visitor. Nodes report the next one at once.
	idleAfter = 5 * time.Minute
)

// sourceChecks takes the measurements that need the network while this master leads. It is used by
// the leader loop; only the requests to sources run in goroutines of their own.
type sourceChecks struct {
	sources *analysis.Sources
	traffic *analysis.Traffic
	since   time.Time           // when this master began to receive that traffic
	open    map[object.Ref]bool // deployments with such checks
	running map[measurementID]bool
	started map[measurementID]trafficStart // traffic at the start of each measurement
	next    time.Time                      // when the next measurement is due
	pending sync.WaitGroup

	mu      sync.Mutex
	results map[measurementID]object.Measurement // to be written
}

// trafficStart is the traffic of a replica set when a measurement started.
type trafficStart struct {
	object.SetTraffic
	at time.Time
}

// measurementID identifies one measurement: the check, its run, and the number of earlier
// measurements. It prevents counting a measurement twice, also across leaders.
type measurementID struct {
	deployment object.Ref
	set        string
	step, name string
	since      int64
	runs       int
}

func newChecks(m *Master) *sourceChecks {
	var services analysis.Services
	if m.api != nil {
		services = m.api
	}
	m.traffic.Reset()
	return &sourceChecks{sources: analysis.NewClusterSources(services), traffic: &m.traffic, since: m.config.Now(), open: map[object.Ref]bool{}, running: map[measurementID]bool{}, started: map[measurementID]trafficStart{}, results: map[measurementID]object.Measurement{}}
}

// close waits for running measurements, whose context has ended.
func (c *sourceChecks) close() {
	c.pending.Wait()
	c.sources.Close()
}

// trackDeployment records whether a deployment has checks to be measured here.
func (c *sourceChecks) trackDeployment(o object.Object, ref object.Ref) {
	if ref.Kind != object.KindDeployment {
		return
	}
	delete(c.open, ref)
	if d, ok := o.(*object.Deployment); ok {
		for _, p := range d.Pending() {
			if p.Check.Networked() {
				c.open[ref] = true
			}
		}
	}
}

// measureChecks starts the measurements that are due, and writes their results. A result is only
// written to the status that it was taken for: if that has changed, the write conflicts and is
// repeated if the measurement is still the next one.
func (l *leader) measureChecks(ctx context.Context, v *state.Snapshot, now time.Time) {
	c := l.checks
	c.next = time.Time{}
	wanted := map[measurementID]bool{}
	record := controller.Uptime(v)
	if record.Down() {
		clear(c.started) // results from an outage say nothing about a version
	}
	for ref := range c.open {
		d, ok := state.Find[*object.Deployment](v, ref)
		if !ok {
			delete(c.open, ref)
			continue
		}
		_, under := l.underWay[task{dutyCheck, ref}]
		status, some := d.Status, false
		for _, p := range d.Pending() {
			if !p.Check.Networked() {
				continue
			}
			a := measurementID{ref, d.Status.Set, p.Step, p.Name, p.Since.UnixNano(), p.Runs}
			wanted[a] = true
			p.Check = c.paced(p.Check, d, now)
			due := record.Due(&p.CheckStatus, p.Check, now)
			if p.Check.Traffic() {
				if from := c.startOfTraffic(a, d, &p, now).Add(p.Check.Interval.D()); from.After(due) {
					due = from // this master has received traffic reports for less than that
				}
			}
			m, done := c.takeResult(a)
			switch {
			case done && under:
			case done:
				next := d.Clone().(*object.Deployment)
				next.Status = status
				status, some = *next.Measured(p, m), true
			case c.running[a]:
			case now.Before(due):
				c.wakeAt(due)
			case p.Check.Traffic():
				c.storeResult(a, c.measureTraffic(a, d, &p, now))
				c.wakeAt(now)
			case len(c.running) < maxRunning:
				l.startMeasurement(ctx, a, p.Check, d.Subject(), l.secretReader(v, d.Namespace))
			default:
				c.wakeAt(now.Add(watchRetryDelay))
			}
		}
		if some && !under {
			cs := object.Changeset{Author: "master", Reason: "checks of " + d.Name, Time: now}
			cs.SetStatus(d, &status)
			l.propose(task{dutyCheck, ref}, cs, "master", now)
		}
	}
	c.dropOutdated(wanted)
}

// paced returns a check with the interval that applies now. Waiting for visitors gains nothing if a site has none.
func (c *sourceChecks) paced(check *object.Check, d *object.Deployment, now time.Time) *object.Check {
	if !check.Traffic() || check.Signal.IdleInterval == 0 {
		return check
	}
	quietSince := now.Add(-idleAfter)
	knowsTraffic := c.since.Before(quietSince) || c.since.Before(d.CreatedAt)
	oldPodsServe := d.Status.Ready > d.Status.Updated // requests that reach no pod are not counted
	if !knowsTraffic || !oldPodsServe || c.traffic.VisitedSince(d.Namespace, quietSince) {
		return check
	}
	idle := *check
	idle.Interval = check.Signal.IdleInterval
	return &idle
}

// startMeasurement runs a measurement in a goroutine of its own.
func (l *leader) startMeasurement(ctx context.Context, a measurementID, check *object.Check, about object.Subject, open analysis.Open) {
	c := l.checks
	c.running[a] = true
	c.pending.Go(func() {
		var m object.Measurement
		if defect := catchPanic(func() { m = c.sources.Measure(ctx, check, about, open) }); defect != nil {
			l.m.log.Error("a measurement panicked: a defect of Berth", "deployment", a.deployment.String(), "check", a.name, "error", defect)
			m = object.Inconclusive("the master failed on this measurement; its log has the details")
		}
		if ctx.Err() != nil {
			return // the next leader measures again
		}
		m.At = l.m.config.Now()
		c.storeResult(a, m)
		l.results.wakeLoop()
	})
}

// secretReader returns a function that decrypts the secrets of a namespace, in their versions in v:
// the current ones, whichever the pods run with.
func (l *leader) secretReader(v *state.Snapshot, namespace string) analysis.Open {
	return func(k object.SecretKey) (string, error) {
		r := object.Ref{Kind: object.KindSecret, Namespace: namespace, Name: k.Name}
		secret, ok := state.Find[*object.Secret](v, r)
		if !ok {
			return "", fmt.Errorf("secret/%s does not exist in namespace %s", k.Name, namespace)
		}
		if lacks := object.LacksText(secret, k.Key); lacks != "" {
			return "", fmt.Errorf("secret/%s %s", k.Name, lacks)
		}
		if l.m.config.Keys == nil {
			return "", fmt.Errorf("secret/%s cannot be opened: this master has no keys", k.Name)
		}
		plain, err := l.m.config.Keys.Reveal(r, k.Key, secret.Spec.Data[k.Key])
		if err != nil {
			l.m.log.Error("a secret cannot be opened", "for", "a check or query", "secret", r.String(), "key", k.Key, "error", err)
			return "", fmt.Errorf("secret/%s cannot be opened by this master; its log says more", k.Name)
		}
		return plain, nil
	}
}

// startOfTraffic records the traffic at the start of a measurement, and returns when that was.
// After an inconclusive measurement the next one continues from its start, so that few requests add
// up. A measurement that another leader has started restarts when this master becomes leader.
func (c *sourceChecks) startOfTraffic(a measurementID, d *object.Deployment, p *object.Pending, now time.Time) time.Time {
	b, ok := c.started[a]
	if !ok {
		before := a
		before.runs--
		if b, ok = c.started[before]; !ok || p.Inconclusive == 0 {
			b = trafficStart{c.traffic.Of(d.Namespace, d.Status.Set), now}
		}
		c.started[a] = b
	}
	return b.at
}

// measureTraffic returns a measurement of the traffic that the ingresses have counted.
func (c *sourceChecks) measureTraffic(a measurementID, d *object.Deployment, p *object.Pending, now time.Time) object.Measurement {
	m := evaluateTraffic(p.Check, c.traffic.Of(d.Namespace, d.Status.Set).Since(c.started[a].SetTraffic))
	m.At = now
	return m
}

// evaluateTraffic returns the result of a check for the requests of one measurement.
func evaluateTraffic(check *object.Check, traffic object.SetTraffic) object.Measurement {
	idle := traffic.Requests < uint64(max(check.Signal.MinRequests, 1))
	if idle && check.Signal.AllowIdle {
		return object.Measurement{Result: object.ResultPassed, Value: "too few requests to measure"}
	}
	reading, err := traffic.Signal(check.Signal)
	if err != nil {
		return object.Inconclusive("%v", err)
	}
	return check.Judge(reading)
}

func (c *sourceChecks) storeResult(a measurementID, m object.Measurement) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.results[a] = m
}

func (c *sourceChecks) takeResult(a measurementID) (object.Measurement, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	m, ok := c.results[a]
	return m, ok
}

// dropOutdated drops everything that belongs to no pending measurement. The start of the previous
// one is kept for startOfTraffic.
func (c *sourceChecks) dropOutdated(wanted map[measurementID]bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for a := range c.results {
		if !wanted[a] {
			delete(c.results, a)
		}
	}
	for a := range c.running {
		if _, done := c.results[a]; done || !wanted[a] {
			delete(c.running, a)
		}
	}
	for a := range c.started {
		after := a
		after.runs++
		if !wanted[a] && !wanted[after] {
			delete(c.started, a)
		}
	}
}

func (c *sourceChecks) wakeAt(at time.Time) {
	if c.next.IsZero() || at.Before(c.next) {
		c.next = at
	}
}
