package consensus

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/berthdev/berth/cluster/object"
)

// Masters call one another for a few things that Raft's own messages do not carry. The calls go
// over the Raft port, which only masters can connect to: after a first byte that no Raft message
// begins with come JSON values, a request and a reply in turn.
const callByte = 'B'

// callSize is the maximum size of a request or reply.
const callSize = 64 << 10

// callRequest is a request from another master.
type callRequest struct {
	From  string `json:"from"`            // the calling master
	Term  uint64 `json:"term"`            // its term
	State uint64 `json:"state,omitempty"` // requests the hash of the state at this index

	// Replace is sent to a follower whose state at State differs from this hash, which the majority
	// has: it has to take over the leader's state.
	Replace string `json:"replace,omitempty"`
	// Index requests the index up to which everything is committed.
	Index bool `json:"index,omitempty"`
}

// callReply is the reply to a callRequest.
type callReply struct {
	Format  int    `json:"format"`            // the newest format that the master knows
	Problem string `json:"problem,omitempty"` // see object.Master
	Hash    string `json:"hash,omitempty"`    // of the state at callRequest.State; empty: not known
	Index   uint64 `json:"index,omitempty"`   // everything up to it was committed before the question
	Error   string `json:"error,omitempty"`

	Storage object.MasterStorage `json:"storage,omitzero"` // see SetStorage
	Version string               `json:"version,omitempty"`
}

func (r callReply) err() error {
	if r.Error == "" {
		return nil
	}
	return errors.New(r.Error)
}

// errCallsUnsupported is returned for masters of the first release.
var errCallsUnsupported = errors.New("the master runs a release that does not answer such calls")

// acceptCalls accepts connections and passes those of Raft to its transport.
func (s *streams) acceptCalls() {
	for {
		conn, err := s.listener.Accept()
		if err != nil {
			select {
			case s.accepted <- accepted{err: err}:
				continue // Raft's transport waits and tries again, or ends
			case <-s.life.Done():
				return
			}
		}
		go s.route(conn)
	}
}

type accepted struct {
	conn net.Conn
	err  error
}

// firstByteTime is how long a new connection may take to send its first byte.
const firstByteTime = 30 * time.Second

// route passes a connection on by its first byte, which differs between calls and Raft's messages.
func (s *streams) route(conn net.Conn) {
	stop := context.AfterFunc(s.life, func() { conn.Close() })
	defer stop()
	first := make([]byte, 1)
	_ = conn.SetReadDeadline(time.Now().Add(firstByteTime))
	if _, err := io.ReadFull(conn, first); err != nil {
		conn.Close()
		return
	}
	_ = conn.SetReadDeadline(time.Time{})
	if first[0] == callByte {
		s.serveCalls(conn)
		return
	}
	select {
	case s.accepted <- accepted{conn: &startedConn{Conn: conn, first: first}}:
	case <-s.life.Done():
		conn.Close()
	}
}

// startedConn is a connection of which the first byte has been read.
type startedConn struct {
	net.Conn
	first []byte
}

func (c *startedConn) Read(b []byte) (int, error) {
	if len(c.first) > 0 && len(b) > 0 {
		n := copy(b, c.first)
		c.first = c.first[n:]
		return n, nil
	}
	return c.Conn.Read(b)
}

// serveCalls answers the calls of one connection until it ends.
func (s *streams) serveCalls(conn net.Conn) {
	stop := context.AfterFunc(s.life, func() { conn.Close() })
	defer stop()
	defer conn.Close()
	in := bufio.NewReaderSize(conn, callSize)
	for {
		var q callRequest
		if err := readCall(in, &q); err != nil {
			return
		}
		if err := writeCall(conn, s.answer(q)); err != nil {
			return
		}
	}
}

func readCall(in *bufio.Reader, v any) error {
	line, err := in.ReadSlice('\n')
	if err != nil {
		return err // a longer line is no call
	}
	return json.Unmarshal(line, v)
}

func writeCall(to io.Writer, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	_, err = to.Write(append(b, '\n'))
	return err
}

// callers keeps a connection to each master for calls.
type callers struct {
	mu    sync.Mutex
	conns map[raft.ServerAddress]*caller
}

type caller struct {
	lock chan struct{} // holds a value during a call
	conn net.Conn
	in   *bufio.Reader
}

// call calls another master. It ends with ctx.
func (n *Node) call(ctx context.Context, m raft.Server, q callRequest) (callReply, error) {
	q.From, q.Term = n.config.ID, n.raft.CurrentTerm()
	if n.config.Network != nil {
		return n.config.Network.call(ctx, n.config.ID, string(m.ID), q)
	}
	n.callers.mu.Lock()
	c := n.callers.conns[m.Address]
	if c == nil {
		c = &caller{lock: make(chan struct{}, 1)}
		if n.callers.conns == nil {
			n.callers.conns = map[raft.ServerAddress]*caller{}
		}
		n.callers.conns[m.Address] = c
	}
	n.callers.mu.Unlock()
	select {
	case c.lock <- struct{}{}:
		defer func() { <-c.lock }()
	case <-ctx.Done():
		return callReply{}, context.Cause(ctx)
	}
	fresh := c.conn == nil
	r, err := c.call(ctx, n.streams, m.Address, q)
	if err != nil && !fresh && ctx.Err() == nil {
		r, err = c.call(ctx, n.streams, m.Address, q) // the old connection had ended
	}
	if err == nil {
		err = r.err()
	}
	return r, err
}

func (c *caller) call(ctx context.Context, s *streams, address raft.ServerAddress, q callRequest) (r callReply, err error) {
	if c.conn == nil {
		if c.conn, err = s.connect(ctx, address); err != nil {
			c.conn = nil
			return r, err
		}
		if _, err = c.conn.Write([]byte{callByte}); err != nil {
			c.close()
			return r, err
		}
		c.in = bufio.NewReaderSize(c.conn, callSize)
	}
	conn := c.conn
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	if err = writeCall(c.conn, q); err == nil {
		err = readCall(c.in, &r)
	}
	if err != nil {
		c.close()
		if errors.Is(err, io.EOF) {
			err = errCallsUnsupported
		}
	}
	return r, err
}

func (c *caller) close() {
	c.conn.Close()
	c.conn = nil
}

func (c *callers) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, one := range c.conns {
		one.lock <- struct{}{}
		if one.conn != nil {
			one.close()
		}
		<-one.lock
	}
}

// handleCall answers a call of another master.
func (n *Node) handleCall(q callRequest) callReply {
	if !n.running.Load() {
		return callReply{Error: "master " + n.config.ID + " is starting"}
	}
	r := callReply{Format: object.Format, Version: n.config.Version, Problem: n.Problem(), Storage: n.storageOf(n.config.ID)}
	ctx, cancel := context.WithTimeout(n.life, n.leaderTimeout()/2)
	defer cancel()
	var err error
	switch {
	case q.Replace != "":
		err = n.replaceState(ctx, q)
	case q.State > 0:
		r.Hash, err = n.hashes.wait(ctx, q.State)
	case q.Index:
		if err = n.Barrier(ctx); err == nil {
			r.Index = n.fsm.applied.get()
		}
	}
	if err != nil {
		r.Error = fmt.Sprintf("master %s: %v", n.config.ID, err)
	}
	return r
}
