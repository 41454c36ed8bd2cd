package state

import (
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// AvailableFrom returns when a ready pod becomes available, or the zero time if it is. Of two pods that became
// ready in the past, the later one must not become available first. Nothing is assumed about a time in the
// future, which may be due to a clock that was set back.
type AvailableFrom func(*object.Pod) time.Time

// Available returns how many ready pods are available now, and when the next one will be, or the zero time
// if none is waiting.
func (s PodSet) Available(now time.Time, from AvailableFrom) (n int, next time.Time) {
	a := availability{now: now, from: from}
	if s.root != nil {
		n = a.count(s.root)
	}
	return n, a.next
}

// availability narrows down the time that separates the available pods from those that wait, so that it has
// to ask about only a few.
type availability struct {
	now, next                   time.Time
	from                        AvailableFrom
	lastAvailable, firstWaiting *object.Pod // of the pods that became ready in the past
}

func (a *availability) count(x *podNode) (n int) {
	switch {
	case x.newestReady == nil:
		return 0
	case x.newestReady.Status.ReadySince.After(a.now):
	case !a.has(x.oldestReady):
		return 0
	case a.has(x.newestReady):
		return x.count(PodReady)
	}
	for _, c := range x.children {
		n += a.count(c)
	}
	for _, e := range x.entries {
		if e.flags&PodReady != 0 && a.has(e.pod) {
			n++
		}
	}
	return n
}

// has reports whether a ready pod is available.
func (a *availability) has(p *object.Pod) bool {
	since := p.Status.ReadySince
	if a.lastAvailable != nil && !since.After(a.lastAvailable.Status.ReadySince) {
		return true
	}
	past := !since.After(a.now)
	if past && a.firstWaiting != nil && !since.Before(a.firstWaiting.Status.ReadySince) {
		return false
	}
	at := a.from(p)
	switch {
	case past && at.IsZero():
		a.lastAvailable = p
	case past:
		a.firstWaiting = p
	}
	if !at.IsZero() && (a.next.IsZero() || at.Before(a.next)) {
		a.next = at
	}
	return at.IsZero()
}

// AnyAvailable reports whether a ready pod that matches is available now. match is as for Like.
func (s PodSet) AnyAvailable(now time.Time, from AvailableFrom, match func(*object.Pod) bool) bool {
	return s.root != nil && (&availability{now: now, from: from}).exists(s.root, match)
}

func (a *availability) exists(x *podNode, match func(*object.Pod) bool) bool {
	if x.newestReady == nil {
		return false
	}
	if match != nil && !x.mixed {
		if !match(x.firstPod) {
			return false
		}
		match = nil
	}
	if match == nil && a.has(x.oldestReady) {
		return true
	}
	if match == nil && !x.newestReady.Status.ReadySince.After(a.now) {
		return false
	}
	for _, c := range x.children {
		if a.exists(c, match) {
			return true
		}
	}
	for _, e := range x.entries {
		if e.flags&PodReady != 0 && (match == nil || match(e.pod)) && a.has(e.pod) {
			return true
		}
	}
	return false
}
