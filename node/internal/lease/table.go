package lease

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"
)

// Instant is a reading of the clock of a [Host].
type Instant time.Duration

// Add returns the instant that is d later.
func (i Instant) Add(d time.Duration) Instant { return i + Instant(d) }

// Sub returns the time that has passed since an earlier instant.
func (i Instant) Sub(earlier Instant) time.Duration { return time.Duration(i - earlier) }

// Lease permits a pod to run. During an upgrade, agents and guards of different releases share its encoding.
type Lease struct {
	End        Instant       `json:"end"`
	Duration   time.Duration `json:"duration"`
	Grace      time.Duration `json:"grace"`
	Containers []Container   `json:"containers"`
	// AgentStops means that the agent sends the stop signals, so the guard only kills what outlasts the grace period.
	AgentStops bool `json:"agent_stops"`
}

// Container is one attempt of a container. PID and Signal are zero until it has started.
type Container struct {
	Name   string `json:"name"`
	Group  string `json:"group"` // its control group
	PID    int    `json:"pid"`
	Signal int    `json:"signal"`
}

// Host is the machine on which leases are enforced.
type Host interface {
	// Now reads a clock that cannot be set, and that keeps running while the machine is suspended.
	Now() Instant
	// Load returns the leases, by pod, that were last saved since the machine was booted.
	Load() (map[string]Lease, error)
	// Save replaces all leases atomically. It waits neither for a disk nor for SetGuard.
	Save(map[string]Lease) error
	// SetGuard makes sure that the guard runs, or that it does not. It is not called concurrently.
	SetGuard(runs bool) error
}

// Unguarded is the host of a runtime without real processes. Only the agent enforces its leases.
type Unguarded struct{ Booted time.Time }

func (u Unguarded) Now() Instant                  { return Instant(time.Since(u.Booted)) }
func (Unguarded) Load() (map[string]Lease, error) { return nil, nil }
func (Unguarded) Save(map[string]Lease) error     { return nil }
func (Unguarded) SetGuard(bool) error             { return nil }

// ErrEnded means that a pod has no valid lease.
var ErrEnded = errors.New("the pod's lease has ended")

// checkPeriod is how often the agent checks the guard, and the guard reads the leases.
const checkPeriod = time.Second

// Table has the leases of a node by pod. Its methods can be called concurrently.
type Table struct {
	host     Host
	granted  chan struct{} // wakes Supervise
	guarding sync.Mutex    // serializes the calls of SetGuard

	mu       sync.Mutex
	leases   map[string]Lease // as they are saved
	lastSent Instant          // of the last accepted report
	accepted bool             // there is such a report
}

// Open returns a table with the leases that an earlier agent has left.
func Open(host Host) (*Table, error) {
	leases, err := host.Load()
	if err != nil {
		return nil, err
	}
	return &Table{host: host, leases: leases, granted: make(chan struct{}, 1)}, nil
}

// Now reads the clock of the leases.
func (t *Table) Now() Instant { return t.host.Now() }

// update changes the leases, unless the result cannot be saved. The agent thus never relies on more than the guard knows.
func (t *Table) update(edit func(map[string]Lease)) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	next := make(map[string]Lease, len(t.leases))
	maps.Copy(next, t.leases)
	edit(next)
	if len(next) == 0 && len(t.leases) == 0 {
		return nil
	}
	if err := t.host.Save(next); err != nil {
		return err
	}
	t.leases = next
	return nil
}

// Renew extends all leases that have not ended, because the masters have accepted a report that was sent at an instant.
func (t *Table) Renew(sent Instant) error {
	return t.update(func(leases map[string]Lease) {
		t.lastSent, t.accepted = sent, true
		now := t.Now()
		for pod, l := range leases {
			if now < l.End {
				l.End = max(l.End, sent.Add(l.Duration))
				leases[pod] = l
			}
		}
	})
}

// LastRenewal returns the argument of the last call of Renew, or false if there was none.
func (t *Table) LastRenewal() (Instant, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.lastSent, t.accepted
}

// Grant gives a pod a lease, unless it has one, which may have ended.
func (t *Table) Grant(pod string, l Lease) error {
	err := t.update(func(leases map[string]Lease) {
		if _, exists := leases[pod]; !exists {
			leases[pod] = l
		}
	})
	select {
	case t.granted <- struct{}{}:
	default:
	}
	return err
}

// Left returns the time until a pod's lease ends, or false if it has none.
func (t *Table) Left(pod string) (time.Duration, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l, ok := t.leases[pod]
	return l.End.Sub(t.Now()), ok
}

// Cover adds a container to its pod's lease. If it returns nil, the guard runs and the container may start. Call it
// again after the start, which also drops the earlier attempts.
func (t *Table) Cover(pod string, c Container) error {
	err := t.update(func(leases map[string]Lease) {
		l, ok := leases[pod]
		if !ok {
			return
		}
		l.Containers = slices.DeleteFunc(slices.Clone(l.Containers), func(other Container) bool {
			superseded := c.PID != 0 && other.Name == c.Name
			return superseded || other.Group == c.Group
		})
		l.Containers = append(l.Containers, c)
		leases[pod] = l
	})
	if err != nil {
		return err
	}
	if err := t.syncGuard(); err != nil {
		return err
	}
	if left, ok := t.Left(pod); !ok || left <= 0 {
		return ErrEnded
	}
	return nil
}

// TakeOverStop sets AgentStops in a pod's lease.
func (t *Table) TakeOverStop(pod string) error {
	return t.update(func(leases map[string]Lease) {
		if l, ok := leases[pod]; ok {
			l.AgentStops = true
			leases[pod] = l
		}
	})
}

// Release removes the lease of a pod whose containers have ended. The guard ends with the last lease.
func (t *Table) Release(pod string) error {
	if _, ok := t.Left(pod); !ok {
		return nil
	}
	if err := t.update(func(leases map[string]Lease) { delete(leases, pod) }); err != nil {
		return err
	}
	return t.syncGuard()
}

// Pods returns the pods that have a lease.
func (t *Table) Pods() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Sorted(maps.Keys(t.leases))
}

func (t *Table) syncGuard() error {
	t.guarding.Lock()
	defer t.guarding.Unlock()
	return t.host.SetGuard(len(t.Pods()) > 0)
}

// Supervise restarts the guard if it dies. When ctx ends, the guard keeps running.
func (t *Table) Supervise(ctx context.Context, log *slog.Logger) {
	failing := false
	for {
		err := t.syncGuard()
		if err != nil && !failing {
			log.Error("stop_when_cut_off depends on the agent until the lease guard runs", "error", err)
		}
		failing = err != nil
		var check <-chan time.Time
		if len(t.Pods()) > 0 {
			check = time.After(checkPeriod)
		}
		select {
		case <-ctx.Done():
			return
		case <-t.granted:
		case <-check:
		}
	}
}
