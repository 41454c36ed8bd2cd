package proxy

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"

	"github.com/vishvananda/netlink/nl"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// abortClients aborts the sockets of clients on the node and in its pods, and returns the other connections.
// namespaces is Services.Namespaces.
func abortClients(connections []connection, namespaces string) ([]connection, error) {
	if len(connections) == 0 {
		return nil, nil
	}
	remaining, err := destroySockets(netns.None(), connections)
	errs := []error{err}
	paths, err := filepath.Glob(namespaces)
	errs = append(errs, err)
	for _, path := range paths {
		ns, err := netns.GetFromPath(path)
		if err != nil {
			continue // the pod has just been removed
		}
		remaining, err = destroySockets(ns, remaining)
		errs = append(errs, err, ns.Close())
	}
	return remaining, errors.Join(errs...)
}

// destroySockets aborts the clients' sockets in a network namespace, like `ss --kill`, and returns the other
// connections. On a kernel without CONFIG_INET_DIAG_DESTROY, it returns all of them.
func destroySockets(ns netns.NsHandle, connections []connection) ([]connection, error) {
	socket, err := nl.GetNetlinkSocketAt(ns, netns.None(), unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return connections, fmt.Errorf("cannot reach the sockets of a network namespace: %w", err)
	}
	defer socket.Close()
	sockets := map[int]*nl.SocketHandle{unix.NETLINK_SOCK_DIAG: {Socket: socket}}
	execute := func(kind, flags int, payload []byte) ([][]byte, error) {
		r := nl.NewNetlinkRequest(kind, flags)
		r.Sockets = sockets
		r.AddRawData(payload)
		return r.Execute(unix.NETLINK_SOCK_DIAG, 0)
	}
	// The sockets are listed first, because the kernel would take a listener for a connection that it does not find.
	open := map[[2]netip.AddrPort][]byte{}
	for _, family := range []byte{unix.AF_INET, unix.AF_INET6} { // Java, for example, uses IPv6 sockets for IPv4
		messages, err := execute(nl.SOCK_DIAG_BY_FAMILY, unix.NLM_F_DUMP, diagRequest(family, make([]byte, socketIDSize)))
		if err != nil && !errors.Is(err, nl.ErrDumpInterrupted) {
			return connections, fmt.Errorf("cannot list sockets: %w", err)
		}
		for _, m := range messages {
			id := m[socketIDOffset:][:socketIDSize]
			open[socketEnds(family, id)] = diagRequest(family, id)
		}
	}
	var remaining []connection
	for _, c := range connections {
		if request := open[[2]netip.AddrPort{c.from, c.to}]; request != nil {
			if _, err := execute(nl.SOCK_DESTROY, unix.NLM_F_ACK, request); err == nil {
				continue
			}
		}
		remaining = append(remaining, c)
	}
	return remaining, nil
}

// The place of struct inet_diag_sockid in struct inet_diag_msg; see sock_diag(7).
const (
	socketIDOffset = 4
	socketIDSize   = 48
)

// diagRequest returns a struct inet_diag_req_v2 for open TCP connections.
func diagRequest(family byte, id []byte) []byte {
	const states = ^uint32(1<<unix.BPF_TCP_LISTEN | 1<<unix.BPF_TCP_TIME_WAIT)
	head := binary.NativeEndian.AppendUint32([]byte{family, unix.IPPROTO_TCP, 0, 0}, states)
	return append(head, id...)
}

// socketEnds returns the local and the remote end of a struct inet_diag_sockid.
func socketEnds(family byte, id []byte) [2]netip.AddrPort {
	end := func(port, address []byte) netip.AddrPort {
		a := netip.AddrFrom4([4]byte(address))
		if family == unix.AF_INET6 {
			a = netip.AddrFrom16([16]byte(address)).Unmap()
		}
		return netip.AddrPortFrom(a, binary.BigEndian.Uint16(port))
	}
	return [2]netip.AddrPort{end(id[0:], id[4:]), end(id[2:], id[20:])}
}

// tickle resets clients of services whose sockets are out of reach, such as those on other machines. A reset needs
// the connection's sequence number, which only the client knows. So the node sends an acknowledgement with a wrong
// number (a "tickle ACK"), and the client answers with the right one (RFC 9293, section 3.10.7.4). That answer is no
// longer translated, so the node refuses it with a valid reset.
func tickle(connections []connection) error {
	if len(connections) == 0 {
		return nil
	}
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.IPPROTO_RAW)
	if err != nil {
		return fmt.Errorf("cannot open a raw socket: %w", err)
	}
	defer unix.Close(fd)
	var failure error
	for _, c := range connections {
		if !c.translated() || c.state == tcpSynSent { // a client that is still connecting would not give up
			continue
		}
		if err := unix.Sendto(fd, emptyACK(c.to, c.from), 0, &unix.SockaddrInet4{Addr: c.from.Addr().As4()}); err != nil {
			failure = fmt.Errorf("cannot send to %s: %w", c.from, err)
		}
	}
	return failure
}

// emptyACK returns an IPv4 packet with a TCP acknowledgement whose sequence numbers are zero.
func emptyACK(from, to netip.AddrPort) []byte {
	const headerSize, flagACK, window, ttl = 20, 0x10, 1024, 64
	addresses := slices.Concat(from.Addr().AsSlice(), to.Addr().AsSlice())

	tcp := make([]byte, headerSize)
	binary.BigEndian.PutUint16(tcp[0:], from.Port())
	binary.BigEndian.PutUint16(tcp[2:], to.Port())
	tcp[12] = headerSize / 4 << 4
	tcp[13] = flagACK
	binary.BigEndian.PutUint16(tcp[14:], window)
	binary.BigEndian.PutUint16(tcp[16:], checksum(slices.Concat(addresses, []byte{0, unix.IPPROTO_TCP, 0, headerSize}, tcp)))

	ip := make([]byte, headerSize) // the kernel fills in the length and the checksum
	ip[0] = 4<<4 | headerSize/4
	ip[8] = ttl
	ip[9] = unix.IPPROTO_TCP
	copy(ip[12:], addresses)
	return slices.Concat(ip, tcp)
}

// checksum returns the Internet checksum of an even number of bytes.
func checksum(b []byte) uint16 {
	var sum uint32
	for word := range slices.Chunk(b, 2) {
		sum += uint32(binary.BigEndian.Uint16(word))
		sum = sum&0xffff + sum>>16
	}
	return ^uint16(sum)
}
