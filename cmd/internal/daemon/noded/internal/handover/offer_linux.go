package handover

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// checkInterval is how often an offer without a successor is checked.
const checkInterval = 25 * time.Millisecond

// Offer is a Unix socket at which a successor can take the sockets.
type Offer struct {
	sockets  *Sockets
	listener *net.UnixListener
}

// Offer listens at a path, in a directory that it creates for this user alone. The caller must call Wait or Close.
func (s *Sockets) Offer(path string) (*Offer, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, err
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) { // a killed process leaves it behind
		return nil, err
	}
	l, err := net.ListenUnix(network, &net.UnixAddr{Name: path})
	if err != nil {
		return nil, err
	}
	return &Offer{s, l}, nil
}

// Close withdraws the offer.
func (o *Offer) Close() { o.listener.Close() }

// Wait returns nil when a successor has released this process. While none is connected, it calls check
// regularly, and gives up with its error. In each case it withdraws the offer.
func (o *Offer) Wait(ctx context.Context, check func() error) error {
	defer o.Close()
	for ctx.Err() == nil {
		_ = o.listener.SetDeadline(time.Now().Add(checkInterval)) // AcceptUnix fails, too, if this does
		c, err := o.listener.AcceptUnix()
		if errors.Is(err, os.ErrDeadlineExceeded) {
			err = check()
		} else if err == nil && o.give(ctx, c) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

// give sends the sockets to a successor, and reports whether that has released this process.
func (o *Offer) give(ctx context.Context, c *net.UnixConn) bool {
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	if o.sockets.send(c) != nil {
		return false
	}
	answer := make([]byte, 64)
	if n, err := c.Read(answer); err != nil || string(answer[:n]) != releaseMessage {
		return false
	}
	o.Close()
	return true
}

func (s *Sockets) send(to *net.UnixConn) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, c := range s.opened {
		ifOpen(c, func(fd uintptr) {
			_, _, err = to.WriteMsgUnix([]byte(name.Network+" "+name.Address), unix.UnixRights(int(fd)), nil)
		})
		if err != nil {
			return err
		}
	}
	_, err = to.Write([]byte(endMessage))
	return err
}
