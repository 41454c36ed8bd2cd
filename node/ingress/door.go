package ingress

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/procfs"

	"github.com/berthdev/berth/cluster/object"
)

// door is an address to listen on.
type door struct {
	address  string
	secure   bool
	server   *http.Server
	listener net.Listener // nil if it is not open
	port     int          // of the last listener; a closing server still redirects to it
	failed   bool         // the last attempt has failed
}

// openDoors opens the missing listeners.
func (s *Server) openDoors() (mended []string, err error) {
	s.doorsMu.Lock()
	defer s.doorsMu.Unlock()
	if s.closed {
		return nil, nil
	}
	var all []error
	for _, d := range s.doors {
		if d.listener != nil {
			continue
		}
		l, err := s.listenTCP(d.address)
		if err != nil {
			d.failed = true
			all = append(all, explain("tcp", d.address, err))
			continue
		}
		if d.failed {
			d.failed = false
			mended = append(mended, "the ingress listens on "+d.address+" now")
		}
		d.listener, d.server, d.port = l, s.newServer(d.secure), l.Addr().(*net.TCPAddr).Port
		s.serving.Go(func() { s.serveDoor(d, d.server, l) })
	}
	return mended, errors.Join(all...)
}

func (s *Server) serveDoor(d *door, server *http.Server, l net.Listener) {
	var err error
	if d.secure {
		err = server.ServeTLS(balancedListener{l, s}, "", "")
	} else {
		err = server.Serve(balancedListener{l, s})
	}
	s.doorsMu.Lock()
	defer s.doorsMu.Unlock()
	if d.listener == l {
		d.listener = nil // Ensure opens it again, unless the server is closed
	}
	if !s.closed {
		d.failed = true
		s.log.Warn("the ingress stopped listening", "address", d.address, "error", err)
	}
}

func (s *Server) newServer(secure bool) *http.Server {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	h := &http.Server{
		Handler: s, Protocols: protocols, ErrorLog: s.quiet, ConnState: s.clients.track,
		// Bodies and answers may take long, but clients have to send the header soon.
		ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 64 << 10,
	}
	if secure {
		protocols.SetHTTP2(true)
		h.TLSConfig = &tls.Config{GetCertificate: s.certificate, NextProtos: []string{"h2", "http/1.1"}}
	} else {
		protocols.SetUnencryptedHTTP2(true)
	}
	return h
}

func (s *Server) closeDoors(ctx context.Context) error {
	s.doorsMu.Lock()
	s.closed = true
	var servers []*http.Server
	for _, d := range s.doors {
		if d.server != nil {
			servers = append(servers, d.server)
		}
		if d.listener != nil {
			_ = d.listener.Close() // serveDoor may have closed it
		}
	}
	s.doorsMu.Unlock()
	s.serving.Wait()
	s.stopAccepting()
	waitWhile(ctx, s.clients.expected)
	var all []error
	for _, h := range servers {
		if err := h.Shutdown(ctx); err != nil {
			all = append(all, err, h.Close())
		}
	}
	return errors.Join(all...)
}

// Addresses returns the addresses on which the server listens now.
func (s *Server) Addresses() (plain, secure []net.Addr) {
	s.doorsMu.Lock()
	defer s.doorsMu.Unlock()
	for _, d := range s.doors {
		switch {
		case d.listener == nil:
		case d.secure:
			secure = append(secure, d.listener.Addr())
		default:
			plain = append(plain, d.listener.Addr())
		}
	}
	return plain, secure
}

// securePort returns the port to which plain requests are redirected.
func (s *Server) securePort() int {
	s.doorsMu.Lock()
	defer s.doorsMu.Unlock()
	for _, d := range s.doors {
		if d.secure && d.port != 0 {
			return d.port
		}
	}
	return 443
}

// certificate returns the certificate for a TLS handshake.
func (s *Server) certificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	t, host := s.table.Load(), cleanHost(hello.ServerName)
	if c := s.awaitCertificate(hello.Context(), host); c != nil {
		return c, nil
	}
	for _, name := range t.certifiers(host) {
		if r := s.acme.renewalOf(name); r != nil {
			return r.placeholder()
		}
	}
	if host == "" { // without a name there is only one choice if there is one certificate
		var only *tls.Certificate
		for _, s := range t.sites {
			c := cmp.Or(s.cert, s.interim.former)
			if c != nil && only != nil {
				return nil, errors.New("the client sent no host name, and there are several certificates")
			}
			only = cmp.Or(c, only)
		}
		if only != nil {
			return only, nil
		}
	}
	return nil, fmt.Errorf("no certificate for host %q", host)
}

// explain returns an error that names the process that uses a port, with a hint.
func explain(protocol, address string, err error) error {
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		e := object.Errorf(object.CodeUnavailable, object.Ref{}, "the ingress cannot listen on %s: it is in use by %s", address, holder(protocol, address))
		e.Hint = "Stop the program that listens there, or choose other addresses for the ingress; it retries automatically."
		return e
	case errors.Is(err, fs.ErrPermission):
		e := object.Errorf(object.CodeForbidden, object.Ref{}, "the ingress cannot listen on %s: %w", address, err)
		e.Hint = "Ports below 1024 need root, or the capability CAP_NET_BIND_SERVICE."
		return e
	}
	return fmt.Errorf("the ingress cannot listen on %s: %w", address, err)
}

// holder returns the name of the process that listens on the port of an address.
func holder(protocol, address string) string {
	const unknown = "another process"
	_, text, err := net.SplitHostPort(address)
	if err != nil {
		return unknown
	}
	port, err := net.LookupPort(protocol, text)
	if err != nil {
		return unknown
	}
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return unknown
	}
	sockets := map[string]bool{}
	add := func(local, inode uint64) {
		if local == uint64(port) {
			sockets[fmt.Sprintf("socket:[%d]", inode)] = true
		}
	}
	if protocol == "udp" {
		four, _ := proc.NetUDP()
		six, _ := proc.NetUDP6()
		for _, l := range append(four, six...) {
			add(l.LocalPort, l.Inode)
		}
	} else {
		const listening = 10     // TCP_LISTEN
		four, _ := proc.NetTCP() //nolint:staticcheck // its successor needs a netlink of its own, and /proc is read for the processes all the same
		six, _ := proc.NetTCP6() //nolint:staticcheck // as above
		for _, l := range append(four, six...) {
			if l.St == listening {
				add(l.LocalPort, l.Inode)
			}
		}
	}
	all, _ := proc.AllProcs()
	for _, p := range all {
		files, err := p.FileDescriptorTargets()
		if err != nil {
			continue // it belongs to another user, or has ended
		}
		for _, f := range files {
			if sockets[f] {
				name, _ := p.Comm()
				return strings.TrimSpace(fmt.Sprintf("%s (process %d)", name, p.PID))
			}
		}
	}
	return unknown
}
