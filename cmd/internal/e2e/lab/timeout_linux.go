package lab

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// LimitWaits makes plain HTTP requests fail if their connection or their response takes longer than a limit.
//
// The kernel measures both waits. A timer in the test would also count the time for which a busy host does not run the
// client, and would blame the site for it.
func (c *Client) LimitWaits(limit time.Duration) {
	c.HTTP = &http.Client{Transport: limitedTransport{client: c, limit: limit}}
}

type limitedTransport struct {
	client *Client
	limit  time.Duration
}

const (
	// lateRequest is the time after a handshake from which a request counts as held up by the host.
	lateRequest = time.Second
	attempts    = 5
)

// RoundTrip sends a request over a new connection. It repeats a failed read only if the host has held up the client
// before it could send it, because servers close connections that stay idle.
func (t limitedTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	for attempt := 1; ; attempt++ {
		response, sentLate, err := t.exchange(request)
		repeatable := sentLate && request.Method == http.MethodGet && attempt < attempts
		if err == nil || !repeatable {
			return response, err
		}
	}
}

func (t limitedTransport) exchange(request *http.Request) (response *http.Response, sentLate bool, err error) {
	address := net.JoinHostPort(request.URL.Hostname(), cmp.Or(request.URL.Port(), "80"))
	conn, err := t.dial(request.Context(), address)
	if err != nil {
		return nil, false, err
	}
	defer conn.Close()
	handshake := time.Now().Add(-ageOf(conn.(*net.TCPConn)))

	request = request.Clone(request.Context())
	request.Close = true
	err = request.Write(conn)
	sentLate = time.Since(handshake) >= lateRequest
	if err == nil {
		response, err = t.readResponse(conn, request)
	}
	return response, sentLate, err
}

func (t limitedTransport) readResponse(conn net.Conn, request *http.Request) (*http.Response, error) {
	response, err := http.ReadResponse(bufio.NewReader(limitedReader{conn.(*net.TCPConn), t.limit}), request)
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, err
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	return response, nil
}

// dial returns a connection that was established just now. If the host has not run the client since, it connects again,
// because a pod that has stopped in the meantime does not owe an answer to a request that was never sent.
func (t limitedTransport) dial(ctx context.Context, address string) (net.Conn, error) {
	for attempt := 1; ; attempt++ {
		conn, err := t.client.dialWith(ctx, &net.Dialer{Control: t.limitRetransmissions}, "tcp", address)
		if err != nil || attempt == attempts || ageOf(conn.(*net.TCPConn)) < lateRequest {
			return conn, err
		}
		conn.Close()
	}
}

// ageOf returns the time since the handshake of a connection that has received no data, or 0 if it is unknown.
func ageOf(conn *net.TCPConn) (age time.Duration) {
	socket, err := conn.SyscallConn()
	if err != nil {
		return 0
	}
	_ = socket.Control(func(fd uintptr) { // it fails only for a closed connection
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			age = time.Duration(info.Last_data_recv) * time.Millisecond
		}
	})
	return age
}

func (t limitedTransport) limitRetransmissions(_, _ string, socket syscall.RawConn) error {
	var optionErr error
	err := socket.Control(func(fd uintptr) {
		optionErr = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(t.limit.Milliseconds()))
	})
	return errors.Join(err, optionErr)
}

// limitedReader fails only if the socket is still empty after the limit.
type limitedReader struct {
	conn  *net.TCPConn
	limit time.Duration
}

func (r limitedReader) Read(p []byte) (int, error) {
	socket, err := r.conn.SyscallConn()
	if err != nil {
		return 0, err
	}
	readable := false
	if err := socket.Control(func(fd uintptr) { readable = awaitData(fd, r.limit) }); err != nil {
		return 0, err
	}
	if !readable {
		return 0, fmt.Errorf("read tcp %s->%s: no response within %s", r.conn.LocalAddr(), r.conn.RemoteAddr(), r.limit)
	}
	return r.conn.Read(p)
}

func awaitData(fd uintptr, limit time.Duration) bool {
	remaining := unix.NsecToTimespec(limit.Nanoseconds()) // the kernel counts it down
	for {
		ready, err := unix.Ppoll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, &remaining, nil)
		if !errors.Is(err, unix.EINTR) {
			return ready > 0
		}
	}
}
