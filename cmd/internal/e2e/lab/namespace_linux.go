package lab

import (
	"context"
	"errors"
	"fmt"
	"net"
	"runtime"
	"sync"
	"syscall"

	"github.com/vishvananda/netns"
)

// enter moves the calling goroutine to the network namespace of a host, until it first calls leave.
func (l *Lab) enter(host string) (leave func(), _ error) {
	target, err := netns.GetFromPath(l.namespace(host))
	if err != nil {
		return nil, err
	}
	defer target.Close()

	runtime.LockOSThread()
	origin, err := netns.Get()
	if err != nil {
		runtime.UnlockOSThread()
		return nil, err
	}
	leave = sync.OnceFunc(func() {
		defer origin.Close()
		if err := netns.Set(origin); err != nil { // no other code may run on this thread
			panic(fmt.Sprintf("cannot leave the network namespace of %s: %v", host, err))
		}
		runtime.UnlockOSThread()
	})
	if err := netns.Set(target); err != nil {
		leave()
		return nil, err
	}
	return leave, nil
}

// inNamespace calls a function in the network namespace of a host.
func (l *Lab) inNamespace(host string, do func() error) error {
	leave, err := l.enter(host)
	if err != nil {
		return err
	}
	defer leave()
	return do()
}

// dialFrom connects from the network namespace of a host to an IP address and port. It leaves the namespace as soon as
// the socket exists. If each handshake kept a thread, the clients of a busy host would fall behind and never catch up.
func (l *Lab) dialFrom(ctx context.Context, host string, dialer net.Dialer, network, address string) (net.Conn, error) {
	leave, err := l.enter(host)
	if err != nil {
		return nil, err
	}
	defer leave()

	configure := dialer.Control
	hasLeft := false
	dialer.Control = func(network, address string, socket syscall.RawConn) error {
		if hasLeft { // package net tries again with a new socket, which is outside the lab
			return errors.New("the first socket has no usable local address")
		}
		hasLeft = true
		leave()
		if configure == nil {
			return nil
		}
		return configure(network, address, socket)
	}
	return dialer.DialContext(ctx, network, address)
}
