package pki

import (
	"crypto/x509"
	"maps"
	"net"
	"sync"
	"syscall"
	"time"
)

// peers are the connections that other masters have opened. They last indefinitely and are verified
// only once, so they have to be closed when the CA of their certificate is retired.
type peers struct {
	mu   sync.Mutex
	open map[net.Conn]*x509.Certificate
}

func (p *peers) add(conn net.Conn, leaf *x509.Certificate) {
	if _, ok := conn.(syscall.Conn); !ok {
		return // it would never be known to be closed
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open == nil {
		p.open = map[net.Conn]*x509.Certificate{}
	}
	maps.DeleteFunc(p.open, func(c net.Conn, _ *x509.Certificate) bool {
		raw, err := c.(syscall.Conn).SyscallConn()
		return err != nil || raw.Control(func(uintptr) {}) != nil
	})
	p.open[conn] = leaf
}

// closeWithin is the time over which closeRetired spreads its work. Each closed connection fails
// one Raft message, and several failures in a row could cause an election.
const closeWithin = 5 * time.Second

// closeRetired closes the connections whose certificates are no longer trusted.
func (p *peers) closeRetired(t trust) {
	p.mu.Lock()
	defer p.mu.Unlock()
	step, delay := closeWithin/time.Duration(len(p.open)+1), time.Duration(0)
	for conn, leaf := range p.open {
		if t.retired(leaf) {
			delete(p.open, conn)
			delay += step
			time.AfterFunc(delay, func() { _ = conn.Close() }) // it may be closed already
		}
	}
}
