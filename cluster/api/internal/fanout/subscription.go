package fanout

import (
	"context"
	"slices"

	"github.com/berthdev/berth/cluster/state"
)

// maxQueued limits the events that wait for a slow reader, because they keep their objects in memory. The
// reader gets those of a longer queue from the log.
const maxQueued = 4096

// Subscription receives the events of some topics. One goroutine at a time may use it.
type Subscription struct {
	hub    *Hub
	feed   *feed
	topics []Topic
	wake   chan struct{} // has an element if the queue or the feed may have changed

	at      uint64 // see Index
	backlog Cursor // reads from at to queuedAfter; nil if it is not open

	// Guarded by the hub's mutex.
	queue       []*state.Event
	queuedAfter uint64 // the queue has no events up to this index
	current     bool   // the queue has all events that the reader lacks
	dropped     uint64 // if not 0, the first index of the events that were dropped from the queue
}

// Index returns the index up to which Next has returned all events. It also advances while Next waits, so a
// watch that has been quiet for long can still resume from it.
func (s *Subscription) Index() uint64 { return s.at }

// Next waits for events, and returns those of whole entries in order. The caller must not change them. The
// error is that of the log or the cause of ctx; after the latter, Next may be called again.
func (s *Subscription) Next(ctx context.Context) ([]*state.Event, error) {
	for {
		events, behind, err := s.take()
		switch {
		case len(events) > 0 || err != nil:
			return events, err
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		case behind:
			if events, err = s.readBacklog(ctx); len(events) > 0 || err != nil {
				return events, err
			}
			continue
		}
		select {
		case <-s.wake:
		case <-ctx.Done():
		}
	}
}

// take empties the queue, unless the subscription is behind and has to read the log first.
func (s *Subscription) take() (events []*state.Event, behind bool, err error) {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	if s.dropped != 0 { // it may have been quiet for longer than the log reaches back
		s.at, s.dropped = max(s.at, s.dropped-1), 0
	}
	if s.at < s.queuedAfter {
		return nil, true, s.feed.err
	}
	s.current = true
	s.closeBacklog()
	events, s.queue = slices.DeleteFunc(s.queue, func(e *state.Event) bool { return e.Index <= s.at }), nil
	if s.at = max(s.at, s.feed.at); len(events) == 0 {
		err = s.feed.err
	}
	return events, false, err
}

// readBacklog returns the next events from the log that belong to the subscription, which may be none.
func (s *Subscription) readBacklog(ctx context.Context) (out []*state.Event, err error) {
	if s.backlog == nil {
		if s.backlog, err = s.hub.log.Watch(s.at); err != nil {
			return nil, err
		}
	}
	events, err := s.backlog.Next(ctx)
	if len(events) == 0 {
		return nil, err
	}
	out = selectEvents(events, s.at, s.topics)
	s.at = max(s.at, events[len(events)-1].Index)
	return out, nil
}

func (s *Subscription) closeBacklog() {
	if s.backlog != nil {
		s.backlog.Close()
		s.backlog = nil
	}
}

// add queues an event. It ignores one that it has just queued for another topic.
func (s *Subscription) add(e *state.Event) {
	switch n := len(s.queue); {
	case e.Index <= s.queuedAfter, n > 0 && s.queue[n-1] == e:
	case n < maxQueued:
		s.queue = append(s.queue, e)
		s.signal()
	default:
		if s.current {
			s.current, s.dropped = false, s.queue[0].Index
		}
		s.queue, s.queuedAfter = nil, e.Index
	}
}

func (s *Subscription) signal() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// Close ends the subscription.
func (s *Subscription) Close() {
	s.closeBacklog()
	s.hub.leave(s)
}
