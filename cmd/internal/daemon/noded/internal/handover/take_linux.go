package handover

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	network        = "unixpacket"
	endMessage     = "end"
	releaseMessage = "release"
	// answerTime limits the wait for a predecessor that hangs.
	answerTime = 10 * time.Second
)

// Take receives the sockets that are offered at a path. It is no error if there is no offer.
func (s *Sockets) Take(path string) error {
	c, err := net.DialUnix(network, nil, &net.UnixAddr{Name: path})
	if errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ECONNREFUSED) {
		return nil
	}
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.predecessor, s.inherited = c, map[Name]*os.File{}
	_ = c.SetDeadline(time.Now().Add(answerTime)) // the connection is open
	text, control := make([]byte, 1024), make([]byte, unix.CmsgSpace(4))
	for {
		n, m, _, _, err := c.ReadMsgUnix(text, control) // child processes do not inherit the descriptor
		if err != nil || string(text[:n]) == endMessage {
			return err
		}
		messages, err := unix.ParseSocketControlMessage(control[:m])
		var fds []int
		if err == nil && len(messages) == 1 {
			fds, err = unix.ParseUnixRights(&messages[0])
		}
		if err != nil || len(fds) != 1 {
			return fmt.Errorf("the message %q has no socket", text[:n])
		}
		var name Name
		name.Network, name.Address, _ = strings.Cut(string(text[:n]), " ")
		s.inherited[name] = os.NewFile(uintptr(fds[0]), name.Address)
	}
}

// Release lets the predecessor stop, if there is one, and then calls Close. Its path is free afterwards.
func (s *Sockets) Release() {
	s.mu.Lock()
	if c := s.predecessor; c != nil { // errors mean that it has ended already
		_ = c.SetDeadline(time.Now().Add(answerTime))
		_, _ = c.Write([]byte(releaseMessage))
		_, _ = c.Read(make([]byte, 1))
	}
	s.mu.Unlock()
	s.Close()
}

// Close closes the inherited sockets that are not in use. A predecessor that was not released goes on serving.
func (s *Sockets) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.inherited {
		f.Close()
	}
	if s.predecessor != nil {
		s.predecessor.Close()
	}
	s.predecessor, s.inherited = nil, nil
}
