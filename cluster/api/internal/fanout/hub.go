package fanout

import (
	"context"
	"sync"

	"github.com/berthdev/berth/cluster/state"
)

// Cursor reads the log of events.
type Cursor interface {
	// Next waits for events after the cursor, and returns those of whole entries in order.
	Next(ctx context.Context) ([]state.Event, error)
	Close()
}

// Log is the log of events.
type Log interface {
	// Index returns the index of the current state.
	Index() uint64
	// Watch returns a cursor after an index, or an error if the log no longer has the events since then.
	Watch(since uint64) (Cursor, error)
}

// Hub distributes the events of a log among subscriptions. It reads the log only while it has some. It is
// safe for concurrent use.
type Hub struct {
	log Log

	mu   sync.Mutex // also guards feeds, and the queues of subscriptions
	feed *feed      // nil while there is no subscription
}

// New returns a hub for a log.
func New(log Log) *Hub { return &Hub{log: log} }

// feed is one pass of the hub over the log.
type feed struct {
	at      uint64 // all events up to this index are distributed
	err     error  // why it has ended
	stop    context.CancelFunc
	members map[*Subscription]struct{}
	topics  map[Topic]map[*Subscription]struct{}
}

// Subscribe returns a subscription to the events after an index that belong to any of the topics. It
// returns the error of the log if that cannot be read from there.
func (h *Hub) Subscribe(since uint64, topics []Topic) (*Subscription, error) {
	s := &Subscription{hub: h, topics: topics, at: since, wake: make(chan struct{}, 1)}
	if err := h.join(s); err != nil {
		return nil, err
	}
	// In this order: if the state is replaced in between, the feed ends, and the subscription with it.
	var err error
	if s.backlog, err = h.log.Watch(since); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// join adds a subscription to the feed, which it starts if necessary.
func (h *Hub) join(s *Subscription) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.feed == nil {
		at := h.log.Index()
		cursor, err := h.log.Watch(at)
		if err != nil {
			return err
		}
		ctx, stop := context.WithCancel(context.Background())
		h.feed = &feed{at: at, stop: stop, members: map[*Subscription]struct{}{}, topics: map[Topic]map[*Subscription]struct{}{}}
		go h.follow(ctx, h.feed, cursor)
	}
	f := h.feed
	s.feed, s.queuedAfter = f, f.at
	f.members[s] = struct{}{}
	for _, t := range s.topics {
		if f.topics[t] == nil {
			f.topics[t] = map[*Subscription]struct{}{}
		}
		f.topics[t][s] = struct{}{}
	}
	return nil
}

// leave removes a subscription from its feed. The last one ends it.
func (h *Hub) leave(s *Subscription) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f := s.feed
	for _, t := range s.topics {
		if delete(f.topics[t], s); len(f.topics[t]) == 0 {
			delete(f.topics, t)
		}
	}
	if delete(f.members, s); len(f.members) == 0 {
		h.end(f, context.Canceled)
	}
}

// end ends a feed, and its subscriptions once they have read their queues.
func (h *Hub) end(f *feed, err error) {
	if h.feed != f {
		return
	}
	h.feed, f.err = nil, err
	f.stop()
	for s := range f.members {
		s.signal()
	}
}

// follow distributes the events of a cursor until that fails.
func (h *Hub) follow(ctx context.Context, f *feed, cursor Cursor) {
	defer cursor.Close()
	for ended := false; !ended; {
		events, err := cursor.Next(ctx)
		h.mu.Lock()
		if f.distribute(events); err != nil {
			h.end(f, err)
		}
		ended = f.err != nil
		h.mu.Unlock()
	}
}

// distribute queues the events of whole entries.
func (f *feed) distribute(events []state.Event) {
	var topics []Topic
	for i := range events {
		e := &events[i]
		topics = topicsOf(topics[:0], e)
		for _, t := range topics {
			for s := range f.topics[t] {
				s.add(e)
			}
		}
		f.at = e.Index
	}
}
