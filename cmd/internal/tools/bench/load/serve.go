package load

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"runtime/debug"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/berthdev/berth/cluster/client"
)

// atOnce is how many nodes or clients connect at the same time.
const atOnce = 16

// Each calls do for the numbers from 0 to n-1, for a few of them at a time, and returns the first error.
func Each(ctx context.Context, n int, do func(i int) error) error {
	g, running := errgroup.WithContext(ctx)
	g.SetLimit(atOnce)
	for i := 0; i < n && running.Err() == nil; i++ {
		g.Go(func() error { return do(i) })
	}
	return errors.Join(g.Wait(), ctx.Err())
}

// host has the nodes of one child process.
type host struct {
	mu        sync.Mutex
	nodes     []*node
	unvisited int
}

// ServeNodes is the child process of a Fleet. It reads its Nodes, and then answers requests until the input
// ends. After a node has failed, the next request ends it with that error.
func ServeNodes(in io.Reader, out io.Writer) error {
	debug.SetGCPercent(200) // the nodes share the processors with the masters
	requests, answers := json.NewDecoder(in), json.NewEncoder(out)
	var config Nodes
	if err := requests.Decode(&config); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var h host
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return h.join(ctx, config) })
	for ctx.Err() == nil {
		var r request
		if err := requests.Decode(&r); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if r.Visit {
			nodes := h.beginVisit()
			g.Go(func() error { return h.visit(ctx, nodes) })
		}
		if err := answers.Encode(h.counts()); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

func (h *host) join(ctx context.Context, config Nodes) error {
	guest, err := client.New(client.Config{Addrs: config.Masters, Token: config.Token})
	if err != nil {
		return err
	}
	defer guest.Close()
	return Each(ctx, config.Count, func(i int) error {
		n, err := join(ctx, guest, config, config.First+i)
		if err != nil {
			return err
		}
		n.start(ctx, config.Mode)
		h.mu.Lock()
		defer h.mu.Unlock()
		h.nodes = append(h.nodes, n)
		return nil
	})
}

func (h *host) beginVisit() []*node {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.unvisited += len(h.nodes)
	return h.nodes
}

func (h *host) visit(ctx context.Context, nodes []*node) error {
	return Each(ctx, len(nodes), func(i int) error {
		nodes[i].visit(ctx)
		h.mu.Lock()
		defer h.mu.Unlock()
		h.unvisited--
		return nil
	})
}

func (h *host) counts() Counts {
	h.mu.Lock()
	defer h.mu.Unlock()
	sum := Counts{Joined: len(h.nodes), Unvisited: h.unvisited}
	for _, n := range h.nodes {
		n.addTo(&sum)
	}
	return sum
}
