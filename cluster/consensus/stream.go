package consensus

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	"github.com/hashicorp/raft"
)

// streams carries Raft between masters over mutual TLS. It implements raft.StreamLayer.
type streams struct {
	listener  net.Listener
	accepted  chan accepted
	life      context.Context // ends with Close
	end       context.CancelFunc
	answer    func(callRequest) callReply
	self      raft.ServerAddress
	clientTLS *tls.Config
	dial      func(ctx context.Context, network, address string) (net.Conn, error)
	node      *Node
}

func newStreams(c *Config, answer func(callRequest) callReply, n *Node) *streams {
	s := &streams{node: n, listener: c.Listener, accepted: make(chan accepted), answer: answer, self: joinAddress(c.RaftAddress, c.APIAddress), clientTLS: c.ClientTLS, dial: c.Dial}
	if c.ServerTLS != nil {
		s.listener = tls.NewListener(c.Listener, c.ServerTLS)
	}
	s.listener = greetedListener{s.listener, n}
	if s.dial == nil {
		s.dial = (&net.Dialer{}).DialContext
	}
	s.life, s.end = context.WithCancel(context.Background())
	go s.acceptCalls()
	return s
}

// Accept returns the next connection with Raft's messages.
func (s *streams) Accept() (net.Conn, error) {
	select {
	case a := <-s.accepted:
		return a.conn, a.err
	case <-s.life.Done():
		return nil, net.ErrClosed
	}
}

// Close closes the listener and the connections with calls.
func (s *streams) Close() error {
	s.end()
	return s.listener.Close()
}

type memberAddress raft.ServerAddress

func (a memberAddress) Network() string { return "tcp" }
func (a memberAddress) String() string  { return string(a) }

// Addr returns the address that the other masters have for this one.
func (s *streams) Addr() net.Addr { return memberAddress(s.self) }

// Dial implements raft.StreamLayer.
func (s *streams) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return s.connect(ctx, address)
}

// connect returns a connection to the member that has an address in the membership, wherever it is now. Raft
// counts responses by address, so connect makes sure that no other master responds in its place.
func (s *streams) connect(ctx context.Context, address raft.ServerAddress) (net.Conn, error) {
	name, current := s.node.locate(address)
	conn, err := s.open(ctx, current)
	if err != nil {
		return nil, err
	}
	if err = checkPeerName(conn, name); err == nil && s.node.group.ID != "" {
		err = s.node.greet(ctx, conn)
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	if current != address {
		conn = &redirectedConn{Conn: conn, node: s.node, address: address, name: name}
	}
	return conn, nil
}

// open returns a connection to whichever master listens at an address.
func (s *streams) open(ctx context.Context, address raft.ServerAddress) (net.Conn, error) {
	host, _ := splitAddress(address)
	conn, err := s.dial(ctx, "tcp", host)
	if err != nil || s.clientTLS == nil {
		return conn, err
	}
	cfg := s.clientTLS
	if cfg.ServerName == "" && !cfg.InsecureSkipVerify {
		cfg = cfg.Clone()
		cfg.ServerName, _, _ = net.SplitHostPort(host)
	}
	secured := tls.Client(conn, cfg)
	if err := secured.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, err
	}
	return secured, nil
}
