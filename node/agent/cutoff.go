package agent

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/timing"
	"github.com/berthdev/berth/node/internal/lease"
	"github.com/berthdev/berth/node/runtime/container"
)

// A pod with stop_when_cut_off runs only while it has a lease; see package lease.

// leasePeriod is how often a worker checks its lease, or tries to get one.
const leasePeriod = time.Second

var errCutOff = errors.New("the masters have not answered for too long") // stop the containers, then report it

// leasingRuntime is a Runtime whose containers can be stopped without the agent.
type leasingRuntime interface {
	LeaseHost() lease.Host
	LeasedContainer(pod container.Pod, name string, attempt int) lease.Container
}

func openLeases(r Runtime) (*lease.Table, error) {
	if r, ok := r.(leasingRuntime); ok {
		return lease.Open(r.LeaseHost())
	}
	return lease.Open(lease.Unguarded{Booted: time.Now()})
}

func (a *Agent) superviseLeases(ctx context.Context) { a.leases.Supervise(ctx, a.log) }

// renewingMasters renews the leases with each report that the masters accept.
type renewingMasters struct {
	Masters
	leases *lease.Table
	log    *slog.Logger
}

func (m renewingMasters) Report(ctx context.Context, r object.Report) (object.ReportAnswer, error) {
	sent := m.leases.Now()
	answer, err := m.Masters.Report(ctx, r)
	if err != nil {
		return answer, err
	}
	if err := m.leases.Renew(sent); err != nil {
		m.log.Error("cannot renew the leases of pods with stop_when_cut_off", "error", err)
	}
	return answer, nil
}

func (w *worker) needsLease() bool {
	return w.pod.Spec.Pod != nil && w.pod.Spec.Pod.StopWhenCutOff != 0
}

func (w *worker) leaseDuration() time.Duration {
	return max(w.pod.Spec.Pod.StopWhenCutOff.D(), timing.ShortestLease)
}

func (w *worker) grantLease(end lease.Instant) error {
	return w.a.leases.Grant(w.id, lease.Lease{End: end, Duration: w.leaseDuration(), Grace: w.pod.Spec.Pod.Grace.D()})
}

// adoptLease puts the running containers of an earlier agent under the pod's lease. An agent before format 5 has left
// no lease, but only the approximate time of its last report, so this agent gets time for its first one.
func (w *worker) adoptLease(found []container.Status) {
	left := max(w.leaseDuration()-time.Since(w.a.reports.lastAnswer()), timing.ShortestLease)
	for _, s := range found {
		if s.State != container.Running {
			continue
		}
		if err := w.grantLease(w.a.leases.Now().Add(left)); err != nil {
			w.cutOff("its lease could not be recorded: " + err.Error())
			return
		}
		w.coverRunning(s.Name, s.Attempt)
	}
}

// awaitLease waits until the pod has a lease, if it needs one. It returns false if ctx ends first.
func (w *worker) awaitLease(ctx context.Context) bool {
	if _, has := w.a.leases.Left(w.id); has || !w.needsLease() {
		return true
	}
	for {
		err := w.acquireLease(ctx)
		if err == nil {
			w.clearTrouble("lease")
			return true
		}
		w.setTrouble("lease", "masters_away", "waits for the lease of stop_when_cut_off: "+err.Error())
		if !sleep(ctx, leasePeriod) {
			return false
		}
	}
}

// acquireLease grants a lease that counts from the last accepted report. The masters may have replaced the pod before
// that report, and the agent's watch may lag, so it asks them for the pod afterwards.
func (w *worker) acquireLease(ctx context.Context) error {
	sent, accepted := w.a.leases.LastRenewal()
	if err := w.confirmAssignment(ctx); err != nil {
		return err
	}
	if !accepted || w.a.leases.Now().Sub(sent) > timing.Suspicion {
		return errors.New("the masters have accepted no recent report of its node")
	}
	return w.grantLease(sent.Add(w.leaseDuration()))
}

// confirmAssignment returns nil if a new list of the node's pods has this one, without a request to stop.
func (w *worker) confirmAssignment(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, masterTimeout)
	defer cancel()
	assigned := false
	unassigned := errors.New("the masters do not assign the pod to this node")
	err := w.a.cfg.Masters.WatchPods(ctx, w.a.cfg.Node, 0, func(e object.WatchEvent) error {
		if e.Op == object.WatchSynced {
			return unassigned
		}
		if p, ok := e.Object.Object.(*object.Pod); ok && keyOf(p) == w.key && !p.Spec.Stop {
			assigned = true
			cancel()
		}
		return nil
	})
	if assigned {
		return nil
	}
	return cmp.Or(err, unassigned)
}

// cover puts an attempt of a container under the pod's lease. The attempt must not start if that fails.
func (w *worker) cover(name string, attempt int) error {
	if !w.needsLease() {
		return nil
	}
	c := lease.Container{Name: name}
	if r, ok := w.a.cfg.Runtime.(leasingRuntime); ok {
		c = r.LeasedContainer(w.key, name, attempt)
	}
	return w.a.leases.Cover(w.id, c)
}

// coverRunning is cover for an attempt that has started.
func (w *worker) coverRunning(name string, attempt int) {
	if err := w.cover(name, attempt); err != nil && !errors.Is(err, lease.ErrEnded) {
		w.log.Error("cannot pass a container to the lease guard", "container", name, "error", err)
	}
}

// watchLease stops the worker when its lease ends, unless ctx ends or the pod finishes first.
func (w *worker) watchLease(ctx context.Context) {
	for !w.ended() && w.checkLease() {
		wait := leasePeriod
		if left, has := w.a.leases.Left(w.id); has {
			wait = min(wait, left)
		}
		if !sleep(ctx, wait) {
			return
		}
	}
}

// checkLease stops the worker and returns false if its lease has ended.
func (w *worker) checkLease() bool {
	if left, has := w.a.leases.Left(w.id); !has || left > 0 {
		return true
	}
	w.cutOff("its node could not reach the masters for " + object.Duration(w.leaseDuration()).String())
	return false
}

// cutOff stops the pod because it has no valid lease.
func (w *worker) cutOff(why string) {
	w.mu.Lock()
	first := !w.cut
	w.cut, w.stopReason = true, why
	w.mu.Unlock()
	w.stop(errCutOff)
	if first {
		w.log.Warn("stopping a pod with stop_when_cut_off", "why", why)
	}
}

func (w *worker) isCutOff() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.cut
}

// resumes reports whether the pod is still assigned to this node after the masters have learned
// that it was stopped by cutOff: it was not replaced.
func (w *worker) resumes(p *object.Pod) bool {
	return w.isCutOff() && p.Status.Phase == object.PodStopped && p.Returns()
}

// RenewLeases sends heartbeats until ctx ends, if the node has pods with stop_when_cut_off. Call it after Run has left
// the pods running, so that the time which the process takes to end does not use up their leases.
func (a *Agent) RenewLeases(ctx context.Context) {
	for len(a.leases.Pods()) > 0 && sleep(ctx, leasePeriod) {
		_, _ = a.reports.send(ctx) // it logs its errors
	}
}
