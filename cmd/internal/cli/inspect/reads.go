package inspect

import (
	"context"
	"slices"
	"sync"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
)

// A read is a request that is sent at most once. Calling it returns the response.
type read[T any] func() (T, error)

func newRead[T any](request func() (T, error)) read[T] { return sync.OnceValues(request) }

// start sends the request in the background, so that several requests take one round trip together.
func (r read[T]) start() read[T] {
	go func() { _, _ = r() }() // a later call returns the result
	return r
}

func listRead[T object.Object](ctx context.Context, cl *client.Client, kind object.Kind, o client.ListOptions) read[[]T] {
	return newRead(func() ([]T, error) { return client.List[T](ctx, cl, kind, o) })
}

// surroundings are the lists that several parts of an explanation share.
type surroundings struct {
	events read[[]*object.Event]
	nodes  read[[]*object.Node]
}

// surroundingsOf returns the reads for a namespace, or for all if that is "". It starts none of them.
func surroundingsOf(ctx context.Context, cl *client.Client, namespace string) surroundings {
	return surroundings{
		events: listRead[*object.Event](ctx, cl, object.KindEvent, client.ListOptions{Namespace: namespace}),
		nodes:  listRead[*object.Node](ctx, cl, object.KindNode, client.ListOptions{}),
	}
}

// preemptions returns the events about preempted pods, oldest first.
func (s surroundings) preemptions() []*object.Event {
	events, _ := s.events() // they only add detail
	events = slices.DeleteFunc(slices.Clone(events), func(e *object.Event) bool { return e.Spec.Reason != object.EventPreempted })
	slices.SortStableFunc(events, func(a, b *object.Event) int { return a.Spec.Last.Compare(b.Spec.Last) })
	return events
}
