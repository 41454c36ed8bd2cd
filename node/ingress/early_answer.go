package ingress

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"
)

// answerGrace is the longest time for which a failed write waits for the response to be read.
const answerGrace = 5 * time.Second

// answeringConn is an HTTP/1 connection that reports a failed write late. A pod that refuses an upload answers and
// closes its connection, and a transport that sees the failed write first discards that answer. The transport closes
// the connection as soon as it has read the answer, or has found none.
type answeringConn struct {
	net.Conn   // without ReadFrom, which would bypass Write
	closeWrite func() error
	closed     <-chan struct{}
	noteClosed func()
}

func newAnsweringConn(c *podConn) *answeringConn {
	open, noteClosed := context.WithCancel(context.Background())
	return &answeringConn{Conn: c, closeWrite: c.CloseWrite, closed: open.Done(), noteClosed: noteClosed}
}

func (c *answeringConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	if errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET) {
		select {
		case <-c.closed:
		case <-time.After(answerGrace):
		}
	}
	return n, err
}

// CloseWrite is for upgraded connections.
func (c *answeringConn) CloseWrite() error { return c.closeWrite() }

func (c *answeringConn) Close() error {
	c.noteClosed()
	return c.Conn.Close()
}
