package agent

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// listedTime is how long the containers of a new pod wait at most for its DNS records.
const listedTime = 5 * time.Second

// appliedView is the view that the node's tools have applied last.
type appliedView struct {
	mu   sync.Mutex
	view *object.NetworkView // nil before the first view from the masters
	next chan struct{}       // closed when another one is applied; nil if nothing waits
}

func (a *appliedView) set(v *object.NetworkView) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.view = v
	if a.next != nil {
		close(a.next)
		a.next = nil
	}
}

// get returns the view, and a channel that is closed when it is replaced.
func (a *appliedView) get() (*object.NetworkView, <-chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.next == nil {
		a.next = make(chan struct{})
	}
	return a.view, a.next
}

// awaitListed waits until the services with include_unready that select the pod lead to it on this node,
// so that its first process can resolve their names. The pod starts without that if the masters take too
// long. awaitListed returns false if ctx ends first.
func (w *worker) awaitListed(ctx context.Context) bool {
	limit := time.NewTimer(listedTime)
	defer limit.Stop()
	for {
		v, next := w.a.view.applied.get()
		service := missingFrom(v, w.pod, w.address)
		if service == "" {
			return true
		}
		select {
		case <-next:
		case <-limit.C:
			w.log.Warn("starting a pod before it is among the endpoints of its service", "service", service)
			return true
		case <-ctx.Done():
			return false
		}
	}
}

// missingFrom returns a service with include_unready that selects a pod but does not lead to it yet, or "".
func missingFrom(v *object.NetworkView, p *object.Pod, address string) string {
	if v == nil {
		return ""
	}
	for _, s := range v.Services {
		listsAllPods := !s.Spec.Preview && s.Spec.Role == ""
		if !includesUnready(s, p) || !listsAllPods {
			continue
		}
		all := ordered[*object.Endpoints]{list: v.Endpoints}
		i, ok := all.find(object.Ref{Kind: object.KindEndpoints, Namespace: s.Namespace, Name: s.Name})
		if !ok || !slices.ContainsFunc(v.Endpoints[i].Spec.Ready, func(e object.Endpoint) bool { return e.Pod == p.Name && e.Address == address }) {
			return s.Name
		}
	}
	return ""
}

// servesUnready reports whether the pod gets traffic even if it is not ready, so that it has to be drained
// before it stops.
func (w *worker) servesUnready() bool {
	v, _ := w.a.view.applied.get()
	return v != nil && slices.ContainsFunc(v.Services, func(s *object.Service) bool { return includesUnready(s, w.pod) })
}

func includesUnready(s *object.Service, p *object.Pod) bool {
	return s.Spec.IncludeUnready && s.Namespace == p.Namespace && object.HasLabels(p.Labels, s.Spec.Selector) && !object.IsOneOff(p)
}
