package logs

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
)

// searchPeriod is how often Follow looks for new pods or nodes, and opens the logs again that have ended.
const searchPeriod = 2 * time.Second

func (h *History) positionOf(source string) *position {
	if h.positions == nil {
		h.positions = map[string]*position{}
	}
	if h.positions[source] == nil {
		h.positions[source] = &position{}
	}
	return h.positions[source]
}

// Follow continues after Read with the lines that are written from now on, also by new pods. It returns when ctx ends,
// or if the object or the permission to read it is gone.
func (h *History) Follow(ctx context.Context) error {
	f := follower{History: h, open: map[string]bool{}, interrupted: map[string]bool{}}
	defer f.readers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for {
		sources, err := h.currentSources(ctx)
		if isFinal(err) {
			return err
		}
		for name, open := range sources {
			f.start(ctx, name, open)
		}
		if !pause(ctx, searchPeriod) {
			return nil
		}
	}
}

func (h *History) currentSources(ctx context.Context) (map[string]Opener, error) {
	sources := map[string]Opener{}
	if h.Of.Kind == object.KindIngress {
		nodes, err := h.ingressNodes(ctx)
		for _, n := range nodes {
			sources[n.Name] = func(o client.LogOptions) (io.ReadCloser, error) { return h.Client.AccessLog(ctx, h.Of, n.Name, o) }
		}
		return sources, err
	}
	pods, err := h.currentPods(ctx)
	for _, p := range pods {
		sources[p.Name] = func(o client.LogOptions) (io.ReadCloser, error) { return h.Client.Logs(ctx, p.Ref(), o) }
	}
	return sources, err
}

type follower struct {
	*History
	readers sync.WaitGroup

	mu          sync.Mutex // also serializes Line and Note
	open        map[string]bool
	interrupted map[string]bool // a note has said so, and no line has arrived since
}

// start follows a source, unless it is open.
func (f *follower) start(ctx context.Context, source string, open Opener) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.open[source] {
		return
	}
	f.open[source] = true
	at, o := f.positionOf(source), f.Options
	o.Note = func(text string) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.Note(source, text)
	}
	f.readers.Go(func() {
		err := at.follow(open, o, func(l Line) { f.emit(source, l) })
		if ctx.Err() == nil {
			f.end(source, err)
		}
	})
}

func (f *follower) emit(source string, l Line) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.interrupted, source)
	f.Line(source, l)
}

func (f *follower) end(source string, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.open, source)
	if err != nil && !object.IsCode(err, object.CodeNotFound) && !f.interrupted[source] {
		f.interrupted[source] = true
		f.Note(source, "The log continues when it is available again: "+err.Error())
	}
}
