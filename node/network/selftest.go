package network

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

const (
	// testPod has an address during a test. Names of real pods have no spaces.
	testPod = "self test"
	// testWait is the timeout for a packet that does not leave the machine.
	testWait = 2 * time.Second
	// testStep is the interval for repeating a datagram that was not received.
	testStep = 100 * time.Millisecond
)

// Blocked says which packets of pods are dropped on this machine, usually by a firewall.
type Blocked struct {
	Names   bool // from pods to the DNS server of this node
	Forward bool // from the pods of other nodes to those of this one
}

// Test sends packets as pods do and returns which ones are not received. It does not read any
// rules, so it detects all kinds of firewalls. resolver is the DNS server of this node's pods; from
// is an address in another node's pod range, or not valid if there is none.
func (n *Network) Test(ctx context.Context, resolver netip.AddrPort, from netip.Addr) (Blocked, error) {
	var b Blocked
	pod, err := newNamespace()
	if err != nil {
		return b, fmt.Errorf("cannot create a network namespace for a test: %w", err)
	}
	defer pod.Close() // the kernel deletes it with its links
	addr, err := n.Attach(testPod, handlePath(pod))
	if err != nil {
		return b, fmt.Errorf("cannot test the pods' network: %w", err)
	}
	defer func() { _ = n.Detach(testPod) }() // if it fails, Retain frees the address
	if b.Names, err = silent(ctx, pod, resolver); err != nil || !from.IsValid() {
		return b, err
	}
	b.Forward, err = n.keptOut(ctx, pod, addr, from)
	return b, err
}

// silent reports whether a server cannot be reached from a namespace. A refused connection counts
// as reached.
func silent(ctx context.Context, ns netns.NsHandle, server netip.AddrPort) (bool, error) {
	err := inNamespace(ns, func() error {
		d := net.Dialer{Timeout: testWait}
		c, err := d.DialContext(ctx, "tcp4", server.String())
		if err != nil {
			return err
		}
		return c.Close()
	})
	var late net.Error
	switch {
	case ctx.Err() != nil:
		return false, ctx.Err()
	case err == nil, errors.Is(err, unix.ECONNREFUSED):
		return false, nil
	case errors.As(err, &late) && late.Timeout(), errors.Is(err, unix.EHOSTUNREACH), errors.Is(err, unix.ENETUNREACH), errors.Is(err, unix.EACCES):
		return true, nil // dropped, or rejected by a firewall
	}
	return false, err
}

// keptOut reports whether packets that arrive at this machine from outside do not reach a pod. It
// sends them from a namespace behind a link of its own, with the address of another node's pod.
func (n *Network) keptOut(ctx context.Context, pod netns.NsHandle, addr, from netip.Addr) (bool, error) {
	outside, err := newNamespace()
	if err != nil {
		return false, fmt.Errorf("cannot create a network namespace for a test: %w", err)
	}
	defer outside.Close()
	if err := n.plug(outside, from); err != nil {
		return false, fmt.Errorf("cannot create a link for a test of the pods' network: %w", err)
	}
	var in, out *net.UDPConn
	if err := inNamespace(pod, func() (err error) {
		in, err = net.ListenUDP("udp4", &net.UDPAddr{IP: addr.AsSlice()})
		return err
	}); err != nil {
		return false, err
	}
	defer in.Close()
	if err := inNamespace(outside, func() (err error) {
		out, err = net.DialUDP("udp4", nil, in.LocalAddr().(*net.UDPAddr))
		return err
	}); err != nil {
		return false, err
	}
	defer out.Close()
	for deadline := time.Now().Add(testWait); time.Now().Before(deadline) && ctx.Err() == nil; {
		_, _ = out.Write([]byte("berth")) // after a rejection the next Write fails; only what is received counts
		if err := in.SetReadDeadline(time.Now().Add(testStep)); err != nil {
			return false, err
		}
		if _, err := in.Read(make([]byte, 16)); err == nil {
			return false, nil
		} else if !errors.Is(err, os.ErrDeadlineExceeded) {
			return false, err
		}
	}
	return ctx.Err() == nil, ctx.Err()
}

// plug links a namespace with this machine, as if it were another machine. It sends all packets
// here.
func (n *Network) plug(ns netns.NsHandle, from netip.Addr) error {
	attrs := netlink.NewLinkAttrs()
	attrs.Name = "bertht-" + n.tag
	if old, err := n.h.LinkByName(attrs.Name); err == nil { // left by an earlier test
		if err := deleteLink(n.h, old); err != nil {
			return err
		}
	}
	if err := n.h.LinkAdd(&netlink.Veth{LinkAttrs: attrs, PeerName: podInterface, PeerNamespace: netlink.NsFd(ns)}); err != nil {
		return err
	}
	here, err := n.h.LinkByName(attrs.Name)
	if err != nil {
		return err
	}
	if err := disableIPv6(n.h, here); err != nil {
		return err
	}
	// The route back to that address uses another link. The kernel permits that only if the link
	// has an address of its own.
	if err := sysctl("net/ipv4/conf/"+attrs.Name+"/rp_filter", "2"); err != nil {
		return err
	}
	router := netip.MustParseAddr("169.254.0.1") // address of this end of the link
	if err := n.h.AddrAdd(here, &netlink.Addr{IPNet: ipNet(netip.PrefixFrom(router, 32))}); err != nil {
		return err
	}
	if err := n.h.LinkSetUp(here); err != nil {
		return err
	}
	h, err := netlink.NewHandleAt(ns, unix.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	defer h.Close()
	there, err := h.LinkByName(podInterface)
	if err != nil {
		return err
	}
	if err := h.AddrAdd(there, &netlink.Addr{IPNet: ipNet(netip.PrefixFrom(from, 32))}); err != nil {
		return err
	}
	if err := h.LinkSetUp(there); err != nil {
		return err
	}
	return h.RouteAdd(&netlink.Route{LinkIndex: there.Attrs().Index, Gw: router.AsSlice(), Flags: unix.RTNH_F_ONLINK})
}

// newNamespace creates a network namespace that exists as long as its handle or a link in it.
func newNamespace() (netns.NsHandle, error) {
	ns, err := netns.None(), error(nil)
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine
		ns, err = netns.New()
	}()
	<-done
	return ns, err
}

// inNamespace calls f in a network namespace. Sockets that it opens stay there.
func inNamespace(ns netns.NsHandle, f func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, as above
		err := netns.Set(ns)
		if err == nil {
			err = f()
		}
		done <- err
	}()
	return <-done
}

func handlePath(ns netns.NsHandle) string { return fmt.Sprintf("/proc/self/fd/%d", int(ns)) }
