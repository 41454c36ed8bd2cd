package handover

import (
	"fmt"
	"maps"
	"net"
	"os"
	"sync"
	"syscall"
)

// Name identifies a socket by the arguments with which it was opened.
type Name struct{ Network, Address string }

// Sockets has the listening sockets of a process. Its zero value has no predecessor.
type Sockets struct {
	mu          sync.Mutex
	predecessor *net.UnixConn
	inherited   map[Name]*os.File     // not in use yet
	opened      map[Name]syscall.Conn // their users may have closed them
}

// ListenTCP returns the predecessor's socket for an address, or a new one.
func (s *Sockets) ListenTCP(address string) (*net.TCPListener, error) {
	return listen[*net.TCPListener](s, Name{"tcp", address}, net.FileListener, net.Listen)
}

// ListenUDP returns the predecessor's socket for an address, or a new one.
func (s *Sockets) ListenUDP(address string) (*net.UDPConn, error) {
	return listen[*net.UDPConn](s, Name{"udp", address}, net.FilePacketConn, net.ListenPacket)
}

func listen[T syscall.Conn, L any](s *Sockets, name Name, inherit func(*os.File) (L, error), create func(network, address string) (L, error)) (socket T, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var l L
	if f := s.inherited[name]; f != nil {
		defer f.Close()
		delete(s.inherited, name)
		l, err = inherit(f)
	} else {
		l, err = create(name.Network, name.Address)
	}
	if err != nil {
		return socket, err
	}
	socket, ok := any(l).(T)
	if !ok {
		return socket, fmt.Errorf("the inherited socket for %s does not use %s", name.Address, name.Network)
	}
	if s.opened == nil {
		s.opened = map[Name]syscall.Conn{}
	}
	maps.DeleteFunc(s.opened, func(_ Name, c syscall.Conn) bool { return !ifOpen(c, func(uintptr) {}) })
	s.opened[name] = socket
	return socket, nil
}

// ifOpen calls f with the descriptor of a socket, unless that is closed, and reports whether it did.
func ifOpen(c syscall.Conn, f func(fd uintptr)) bool {
	raw, err := c.SyscallConn()
	return err == nil && raw.Control(f) == nil
}

// Inherited lists the predecessor's sockets that this process does not use yet.
func (s *Sockets) Inherited() (names []Name) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name := range s.inherited {
		names = append(names, name)
	}
	return names
}
