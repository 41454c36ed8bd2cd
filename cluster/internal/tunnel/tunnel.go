// Package tunnel carries the connections of a master to a node that it cannot reach, such as one behind NAT. The node
// opens one connection to the master, and yamux multiplexes the others over it. They use mutual TLS like direct ones.
package tunnel

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/yamux"
)

// Protocol is the value of the Upgrade header that opens a tunnel.
const Protocol = "berth-tunnel"

// mostOfNode limits the tunnels of one node, which opens one for each address that it knows of a master.
const mostOfNode = 8

func config() *yamux.Config {
	c := yamux.DefaultConfig()
	c.LogOutput, c.KeepAliveInterval, c.MaxStreamWindowSize = io.Discard, 10*time.Second, 1<<20
	c.ConnectionWriteTimeout = 20 * time.Second // a keepalive waits behind a window of data on a slow line
	return c
}

// stream is a connection in a tunnel.
type stream struct{ net.Conn }

// Read returns the standard error for a deadline. After any other, TLS gives up the connection, and net/http uses a
// deadline to interrupt a read.
func (s stream) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	if errors.Is(err, yamux.ErrTimeout) {
		err = os.ErrDeadlineExceeded
	}
	return n, err
}

// Close also ends reads and writes that are waiting. In yamux, it only closes the sending half.
func (s stream) Close() error { return errors.Join(s.SetDeadline(time.Now()), s.Conn.Close()) }

// Accept is the node's end of a tunnel. It passes on the master's connections until the tunnel or ctx ends.
func Accept(ctx context.Context, conn io.ReadWriteCloser, accepted func(net.Conn)) error {
	defer conn.Close()
	session, err := yamux.Server(conn, config())
	if err != nil {
		return err
	}
	defer session.Close()
	for {
		c, err := session.AcceptStreamWithContext(ctx)
		if err != nil {
			return err
		}
		accepted(stream{c})
	}
}

// Set has the tunnels of a master. The zero value is empty, and its methods can be called concurrently.
type Set struct {
	mu     sync.Mutex
	byNode map[string][]*yamux.Session // the newest last
}

// Hold offers the tunnel of a node to Dial, until the tunnel or ctx ends.
func (s *Set) Hold(ctx context.Context, node string, conn io.ReadWriteCloser) {
	session, err := yamux.Client(conn, config())
	if err != nil {
		return
	}
	defer session.Close()
	s.mu.Lock()
	if s.byNode == nil {
		s.byNode = map[string][]*yamux.Session{}
	}
	if all := s.byNode[node]; len(all) == mostOfNode {
		go all[0].Close()
		s.byNode[node] = all[1:]
	}
	s.byNode[node] = append(s.byNode[node], session)
	s.mu.Unlock()
	_, _ = session.AcceptStreamWithContext(ctx) // nodes open no streams, so any result is the end
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byNode[node] = slices.DeleteFunc(s.byNode[node], func(x *yamux.Session) bool { return x == session }); len(s.byNode[node]) == 0 {
		delete(s.byNode, node)
	}
}

// Dial returns a connection through the newest tunnel of a node, or false if it has none that works.
func (s *Set) Dial(node string) (net.Conn, bool) {
	s.mu.Lock()
	all := slices.Clone(s.byNode[node])
	s.mu.Unlock()
	for _, session := range slices.Backward(all) {
		if c, err := session.Open(); err == nil {
			return stream{c}, true
		}
	}
	return nil, false
}
