package openssh

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// Only its log shows whether ssh -W has connected. The messages differ with and without a master process.
var (
	channelOpened = regexp.MustCompile(`master session id|channel \d+: open confirm`)
	channelFailed = regexp.MustCompile(`open failed: (.*)\n`)
)

// Dial opens a TCP connection from the host to addr. It returns only when that is established, so the time that SSH
// needs does not count toward the caller's TLS handshake.
func (c *Conn) Dial(ctx context.Context, _, addr string) (net.Conn, error) {
	if host, _, err := net.SplitHostPort(addr); err != nil || !isHostName(host) {
		return nil, object.Errorf(object.CodeInvalid, object.Ref{}, "%q is not an address of the form HOST:PORT", addr)
	}
	logged := c.logSize()
	near, far := net.Pipe() // Unlike the pipes of a process, it has deadlines on all systems.
	output, outputEnd, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	s, err := c.start(outputEnd, []string{"-o", "LogLevel=DEBUG2", "-W", addr})
	outputEnd.Close()
	if err != nil {
		output.Close()
		return nil, err
	}
	opened := make(chan error, 1)
	go func() {
		defer output.Close()
		if s.Stderr.await(channelOpened, s.done) == nil {
			opened <- c.forwardError(s, addr, logged)
			return
		}
		opened <- nil
		s.relay(far, output)
	}()
	select {
	case err = <-opened:
	case <-ctx.Done():
		err = object.Errorf(object.CodeUnavailable, object.Ref{}, "%s does not answer through %s: %w", addr, c.host.Destination, ctx.Err())
	}
	if err != nil {
		near.Close()
		return nil, err
	}
	return near, nil
}

// relay copies between a connection and the process until one of them ends. An error of a copy is such an end.
func (s *Session) relay(conn net.Conn, output io.Reader) {
	go func() {
		_, _ = io.Copy(s.Stdin, conn)
		s.Stdin.Close()
		time.AfterFunc(s.cmd.WaitDelay, s.Kill) // It first gets time to send the last bytes.
	}()
	_, _ = io.Copy(conn, output)
	conn.Close()
}

// forwardError explains why a process has ended without a connection to addr. With a master process, the reason is in
// the master's log after the offset logged.
func (c *Conn) forwardError(s *Session, addr string, logged int64) error {
	failed := channelFailed.FindStringSubmatch(s.Stderr.String())
	if strings.Contains(s.Stderr.String(), "refused by peer") {
		failed = channelFailed.FindStringSubmatch(c.logSince(logged)) // The master logs before it answers.
	}
	if failed == nil {
		return s.lost()
	}
	reason := errors.New(Printable(failed[1]))
	switch {
	case strings.HasPrefix(failed[1], "administratively prohibited"):
		c.EndSharing()
		return c.host.Failure(object.CodeForbidden, fmt.Errorf("%w to %s", ErrNoForwarding, addr), "", forwardingHint)
	case strings.HasSuffix(failed[1], "Connection refused"):
		reason = errPortClosed
	}
	return object.Errorf(object.CodeUnavailable, object.Ref{}, "%s cannot be reached from %s: %w", addr, c.host.Destination, reason)
}
