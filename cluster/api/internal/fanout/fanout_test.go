package fanout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"pgregory.net/rapid"

	_ "github.com/berthdev/berth/cluster/clustertest/seeds"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

var errGone = errors.New("gone")

// memoryLog has one entry for each index from 1.
type memoryLog struct {
	mu      sync.Mutex
	entries [][]state.Event
	oldest  uint64 // the entries up to it are gone
	grown   chan struct{}
	reads   int // entries that cursors have returned
}

func newLog() *memoryLog { return &memoryLog{grown: make(chan struct{})} }

func (l *memoryLog) change(do func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	do()
	close(l.grown)
	l.grown = make(chan struct{})
}

func (l *memoryLog) write(events ...state.Event) {
	l.change(func() {
		for i := range events {
			events[i].Index = uint64(len(l.entries) + 1)
		}
		l.entries = append(l.entries, events)
	})
}

func (l *memoryLog) forget(index uint64) { l.change(func() { l.oldest = index }) }

func (l *memoryLog) Index() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return uint64(len(l.entries))
}

func (l *memoryLog) Watch(since uint64) (Cursor, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if since < l.oldest {
		return nil, errGone
	}
	return &memoryCursor{l, since}, nil
}

type memoryCursor struct {
	log *memoryLog
	at  uint64
}

func (c *memoryCursor) Close() {}

func (c *memoryCursor) Next(ctx context.Context) ([]state.Event, error) {
	for {
		events, grown, err := c.poll()
		if events != nil || err != nil {
			return events, err
		}
		select {
		case <-grown:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

func (c *memoryCursor) poll() ([]state.Event, <-chan struct{}, error) {
	l := c.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if c.at < l.oldest {
		return nil, nil, errGone
	}
	for c.at < uint64(len(l.entries)) {
		if c.at++; len(l.entries[c.at-1]) > 0 {
			l.reads++
			return l.entries[c.at-1], nil, nil
		}
	}
	return nil, l.grown, nil
}

// moved returns the event of a pod that goes from one node to another.
func moved(name, from, to string) state.Event {
	on := func(node string) *object.Pod {
		return &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "default", Name: name, Stack: "s" + node}, Spec: object.PodSpec{Node: node}}
	}
	return state.Event{Op: object.OpUpdate, Ref: on(to).Ref(), Before: on(from), After: on(to)}
}

func onNode(node string) []Topic { return []Topic{{object.KindPod, Node, node}} }

// drain returns the events that a subscription has now. It runs in a synctest bubble.
func drain(s *Subscription) (all []*state.Event, err error) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for err == nil {
			var events []*state.Event
			events, err = s.Next(ctx)
			all = append(all, events...)
		}
	}()
	synctest.Wait()
	cancel()
	if <-done; errors.Is(err, context.Canceled) {
		err = nil
	}
	return all, err
}

func subscribe(t rapid.TB, h *Hub, since uint64, topics []Topic) *Subscription {
	s, err := h.Subscribe(since, topics)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestWriteWakesOnlyItsSubscriptions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := newLog()
		hub := New(log)
		all := make([]*Subscription, 1000)
		for i := range all {
			all[i] = subscribe(t, hub, 0, onNode(fmt.Sprint("n", i)))
			defer all[i].Close()
		}
		log.write(moved("a", "n3", "n7"))
		synctest.Wait()
		for i, s := range all {
			if woken := len(s.wake) > 0; woken != (i == 3 || i == 7) {
				t.Errorf("the subscription of n%d: woken is %t", i, woken)
			}
		}
		if log.reads != 1 {
			t.Errorf("the entry was read %d times", log.reads)
		}
	})
}

// A subscription that was quiet while the log moved on can resume, and survives a burst that overflows its queue.
func TestQuietSubscription(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := newLog()
		s := subscribe(t, New(log), 0, onNode("quiet"))
		defer s.Close()
		passBy := func() {
			log.write(moved("a", "", "busy"))
			synctest.Wait()
			log.forget(log.Index())
		}
		passBy()
		if events, err := drain(s); len(events) > 0 || err != nil || s.Index() != 1 {
			t.Fatalf("got %d events up to index %d, and the error %v", len(events), s.Index(), err)
		}
		passBy()
		for range 3 {
			log.write(slices.Repeat([]state.Event{moved("b", "", "quiet")}, maxQueued)...)
		}
		synctest.Wait()
		if events, err := drain(s); len(events) != 3*maxQueued || err != nil {
			t.Fatalf("got %d events and the error %v", len(events), err)
		}
	})
}

func TestEndOfTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := newLog()
		hub := New(log)
		s := subscribe(t, hub, 0, onNode("n"))
		defer s.Close()
		log.write(moved("a", "", "n"))
		synctest.Wait()
		log.change(func() { log.entries, log.oldest = append(log.entries, nil), 2 })
		if events, err := drain(s); len(events) != 1 || !errors.Is(err, errGone) {
			t.Fatalf("got %d events and the error %v", len(events), err)
		}
		if _, err := hub.Subscribe(1, onNode("n")); !errors.Is(err, errGone) {
			t.Fatalf("a subscription from before the gap: %v", err)
		}
		s = subscribe(t, hub, 2, onNode("n"))
		defer s.Close()
		log.write(moved("a", "n", ""))
		if events, err := drain(s); len(events) != 1 || err != nil {
			t.Fatalf("after the gap, got %d events and the error %v", len(events), err)
		}
	})
}

// Each subscription gets exactly its events after its index, whenever it begins and however seldom it reads.
func TestEveryEventOnce(t *testing.T) {
	type reader struct {
		*Subscription
		since uint64
		node  string
		got   []*state.Event
	}
	nodes := rapid.SampledFrom([]string{"", "a", "b", "c"})
	rapid.Check(t, func(t *rapid.T) {
		rapid.SyncTest(t, func(t *rapid.T) {
			log := newLog()
			hub := New(log)
			var readers []*reader
			read := func(r *reader) {
				events, err := drain(r.Subscription)
				if r.got = append(r.got, events...); err != nil {
					t.Fatal(err)
				}
			}
			for range 30 {
				switch step := rapid.IntRange(0, 3).Draw(t, "step"); {
				case step == 0:
					r := &reader{since: rapid.Uint64Range(0, log.Index()+2).Draw(t, "since"), node: nodes.Draw(t, "node")}
					r.Subscription = subscribe(t, hub, r.since, append(onNode(r.node), Topic{object.KindPod, Stack, "s" + r.node}))
					defer r.Close()
					readers = append(readers, r)
				case step == 1 && len(readers) > 0:
					read(rapid.SampledFrom(readers).Draw(t, "reader"))
				default:
					size := rapid.SampledFrom([]int{1, 0, 2, 3, 1, 1, 1, maxQueued/2 + 1}).Draw(t, "size")
					log.write(slices.Repeat([]state.Event{moved("p", nodes.Draw(t, "from"), nodes.Draw(t, "to"))}, size)...)
				}
			}
			for _, r := range readers {
				var want []*state.Event
				for _, entry := range log.entries {
					for i, e := range entry {
						if e.Index > r.since && (e.Before.(*object.Pod).Spec.Node == r.node || e.After.(*object.Pod).Spec.Node == r.node) {
							want = append(want, &entry[i])
						}
					}
				}
				if read(r); !slices.Equal(r.got, want) {
					t.Fatalf("the subscription of %q since %d got %d events, want %d", r.node, r.since, len(r.got), len(want))
				}
			}
		})
	})
}
