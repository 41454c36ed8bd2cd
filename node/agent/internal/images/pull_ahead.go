package images

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/agent/internal/wait"
	"github.com/berthdev/berth/node/runtime/container"
)

// PullWatcher is a client of masters that can ask a node for images before they bind the pods.
type PullWatcher interface {
	// WatchImagePulls follows the image pulls of the node.
	WatchImagePulls(ctx context.Context, node string, since uint64, each func(object.WatchEvent) error) error
}

const (
	// pullAheadRetry is the longest pause between attempts. A rollout waits meanwhile, and has a deadline.
	pullAheadRetry = 15 * time.Second
	// pullAheadTouch is how often images are marked as used while their pods have yet to come.
	pullAheadTouch = time.Minute
)

// WatchPulls carries out the node's image pulls until ctx ends. Downloads outlast a connection to the masters.
func (m *Manager) WatchPulls(ctx context.Context) {
	if m.cfg.Pulls == nil {
		return
	}
	pulls := pullsAhead{m: m, running: map[object.Ref]runningPull{}}
	defer pulls.work.Wait()
	for retry := wait.Doubling(100*time.Millisecond, 5*time.Second); wait.Sleep(ctx, retry.NextBackOff()); {
		if !m.cfg.Reporter.MastersKnow(object.KindImagePull.Since()) {
			continue
		}
		unlisted := maps.Clone(pulls.running)
		err := m.cfg.Pulls.WatchImagePulls(ctx, m.cfg.Node, 0, func(e object.WatchEvent) error {
			retry.Reset()
			switch x, ok := e.Object.Object.(*object.ImagePull); {
			case ok:
				delete(unlisted, e.Ref)
				pulls.start(ctx, x)
			case e.Op == object.WatchDelete:
				pulls.cancel(e.Ref)
			case e.Op == object.WatchSynced:
				for ref := range unlisted {
					pulls.cancel(ref)
				}
			}
			return nil
		})
		m.cfg.Log.Debug("the watch of image pulls ended", "error", err)
	}
}

// pullsAhead are the image pulls that the node knows. Only the goroutine of the watch uses it.
type pullsAhead struct {
	m       *Manager
	running map[object.Ref]runningPull
	work    sync.WaitGroup
}

type runningPull struct {
	created uint64
	cancel  context.CancelFunc
}

func (p *pullsAhead) start(ctx context.Context, x *object.ImagePull) {
	if p.running[x.Ref()].created == x.Created {
		return
	}
	p.cancel(x.Ref())
	ctx, cancel := context.WithCancel(ctx)
	p.running[x.Ref()] = runningPull{x.Created, cancel}
	p.work.Go(func() { p.m.pullAhead(ctx, x) })
}

func (p *pullsAhead) cancel(ref object.Ref) {
	if x, ok := p.running[ref]; ok {
		x.cancel()
		delete(p.running, ref)
	}
}

// pullAhead gets the images of a pull, and then keeps them from being collected as unused until ctx ends.
func (m *Manager) pullAhead(ctx context.Context, x *object.ImagePull) {
	t, status, furthest := x.Spec.Pod.Template(), x.Status, FurthestDownloads{}
	report := func(next object.ImagePullStatus) {
		if status = next; ctx.Err() == nil {
			m.cfg.Reporter.ReportPull(object.ImagePullReport{Ref: x.Ref(), Created: x.Created, Status: status})
		}
	}
	progress := func(d object.Download) {
		if furthest.Advances(&d) || status.Reason == "" {
			report(object.ImagePullStatus{Message: d.String()})
		}
	}
	for _, c := range t.Containers {
		for retry := wait.Doubling(time.Second, pullAheadRetry); !status.Done; {
			err := m.Ensure(ctx, x.Namespace, t, c.Image, c.Pull, progress)
			if err == nil {
				break
			}
			reason, message := m.cfg.Reporter.Explain(err)
			if reason != object.ReasonImageNotFound {
				reason = object.ReasonImagePull // a rollout resumes by itself after some of the others
			}
			if report(object.ImagePullStatus{Reason: reason, Message: message}); !wait.Sleep(ctx, retry.NextBackOff()) {
				return
			}
		}
	}
	for {
		report(object.ImagePullStatus{Done: true}) // repeated, because a restored state may lack it
		if !wait.Sleep(ctx, pullAheadTouch) {
			return
		}
		for _, c := range t.Containers {
			_ = m.Ensure(ctx, x.Namespace, t, c.Image, container.PullNever, nil) // the pod pulls what has been removed
		}
	}
}

// FurthestDownloads has the fewest bytes that each image has lacked.
type FurthestDownloads map[string]object.Bytes

// Advances records the state of a download, which may be nil, and reports whether no earlier attempt has come as far.
func (f FurthestDownloads) Advances(d *object.Download) bool {
	if d == nil || d.Done == 0 {
		return false
	}
	if least, ok := f[d.Image]; ok && d.Total-d.Done >= least {
		return false
	}
	f[d.Image] = d.Total - d.Done
	return true
}
