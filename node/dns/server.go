package dns

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/berthdev/berth/cluster/object"
)

// Config configures a Server. Listen is required.
type Config struct {
	// Listen returns the addresses to listen on, over UDP and TCP. It is called with every view and
	// every few seconds, since addresses may be added later.
	Listen func() []netip.AddrPort
	// ListenTCP and ListenUDP open the sockets, and may return those of an earlier process; optional.
	ListenTCP func(address string) (*net.TCPListener, error)
	ListenUDP func(address string) (*net.UDPConn, error)
	// ResolvConf has the machine's own name servers, which are used for names outside the cluster
	// if the network names none. Default: /etc/resolv.conf.
	ResolvConf string
	Clients    *Clients              // the node's pods, which get the aliases of their namespaces; optional
	Registerer prometheus.Registerer // for its metrics; optional
	Logger     *slog.Logger          // default: discard
}

// Server answers DNS queries. Apply and Ensure must not be called concurrently; queries are
// answered meanwhile.
type Server struct {
	cfg     Config
	log     *slog.Logger
	metrics *metrics
	timing  timing

	zone    atomic.Pointer[zone]
	forward atomic.Pointer[forwarder]
	self    atomic.Pointer[[]netip.Addr] // the addresses it listens on

	mu          sync.Mutex // guards the fields below
	sockets     map[netip.AddrPort]*socket
	closed      bool
	named       []string // name servers of the network
	machine     []string // name servers of the machine, as last read
	forwardTo   []string // name servers of the current forwarder
	lastProblem string   // the last problem that Ensure returned
}

// Open starts to answer queries: for names outside the cluster immediately, for those of the
// cluster after the first view. An address that is not available yet is no error: Ensure tries
// again and reports it.
func Open(c Config) (*Server, error) { return open(c, patient) }

func open(c Config, t timing) (*Server, error) {
	if c.Listen == nil {
		return nil, errors.New("dns: Listen must be set")
	}
	c.ResolvConf = cmp.Or(c.ResolvConf, "/etc/resolv.conf")
	s := &Server{cfg: c, log: cmp.Or(c.Logger, slog.New(slog.DiscardHandler)), timing: t, sockets: map[netip.AddrPort]*socket{}}
	var err error
	if s.metrics, err = newMetrics(c.Registerer); err != nil {
		return nil, fmt.Errorf("dns: %w", err)
	}
	s.zone.Store(emptyZone())
	s.self.Store(&[]netip.Addr{})
	s.mu.Lock()
	defer s.mu.Unlock()
	_, _ = s.listen() // Ensure reports errors
	s.refresh()
	return s, nil
}

// Shutdown answers the queries in progress, and stops the server.
func (s *Server) Shutdown() error {
	s.mu.Lock()
	s.closed = true
	for at, x := range s.sockets {
		x.drain()
		delete(s.sockets, at)
	}
	s.mu.Unlock()
	return s.Close()
}

// Close stops the server.
func (s *Server) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	if f := s.forward.Load(); f != nil {
		f.close() // first, so that no query waits for other servers
	}
	for at, x := range s.sockets {
		x.close()
		delete(s.sockets, at)
	}
	return nil
}

// Purge stops the server; there is nothing else to remove.
func (s *Server) Purge() error { return s.Close() }

// Apply answers from a view from now on.
func (s *Server) Apply(_ context.Context, v *object.NetworkView) error {
	next, notes := s.zone.Load().next(v)
	s.zone.Store(next)
	s.metrics.services.Set(float64(len(next.services)))
	for _, n := range notes {
		s.log.Warn("invalid entry omitted from the answers", "what", n)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.named = nil
	if v.Network != nil {
		s.named = v.Network.Spec.Upstream
	}
	if len(s.sockets) == 0 {
		s.refresh() // an inherited socket has queries at once
	}
	_, _ = s.listen() // clients that cannot connect get no wrong answers; Ensure reports errors
	s.refresh()
	return nil
}

// Ensure opens missing listeners, reads changes of the machine's name servers, and starts to check
// those that failed. It returns a problem once, and again if it has changed.
func (s *Server) Ensure(context.Context) (mended []string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	mended, err = s.listen()
	s.refresh()
	f := s.forward.Load()
	outside := f.trouble()
	f.examine(false)
	err = errors.Join(err, outside)
	now := ""
	if err != nil {
		now = err.Error()
	}
	was := s.lastProblem
	s.lastProblem = now
	switch {
	case now == was:
		return mended, nil
	case now == "":
		return append(mended, "names are resolved again, inside the cluster and outside"), nil
	}
	return mended, err
}

// Addrs returns the addresses that the server listens on.
func (s *Server) Addrs() []netip.AddrPort {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []netip.AddrPort
	for _, x := range s.sockets {
		out = append(out, x.addr)
	}
	slices.SortFunc(out, netip.AddrPort.Compare)
	return out
}

// listen opens missing listeners and closes unneeded ones; s.mu is held.
func (s *Server) listen() (mended []string, err error) {
	if s.closed {
		return nil, nil
	}
	var errs []error
	want := s.cfg.Listen()
	for at, x := range s.sockets {
		if !slices.Contains(want, at) {
			x.close()
			delete(s.sockets, at)
		} else if x.ended() {
			x.close()
			delete(s.sockets, at)
			mended = append(mended, fmt.Sprintf("the name server at %s had stopped listening", at))
		}
	}
	for _, at := range want {
		if s.sockets[at] != nil || !at.Addr().IsValid() {
			continue
		}
		x, err := s.cfg.listen(at, s)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		s.sockets[at] = x
		s.log.Info("the name server is listening", "address", x.addr)
	}
	var self []netip.Addr
	for _, x := range s.sockets {
		self = append(self, x.addr.Addr())
	}
	slices.SortFunc(self, netip.Addr.Compare)
	self = slices.Compact(self)
	s.self.Store(&self)
	return mended, errors.Join(errs...)
}

// refresh creates a new forwarder if the name servers have changed; s.mu is held.
func (s *Server) refresh() {
	if s.closed {
		return
	}
	if len(s.named) == 0 {
		if c, err := dns.ClientConfigFromFile(s.cfg.ResolvConf); err == nil {
			s.machine = c.Servers
		} else { // for example because it is being replaced: keep the previous servers
			s.log.Debug("cannot read the machine's name servers", "error", err)
		}
	}
	own := s.cfg.Listen()
	for _, x := range s.sockets {
		own = append(slices.Clip(own), x.addr)
	}
	addrs := upstreamAddrs(s.named, s.machine, own)
	old := s.forward.Load()
	if old != nil && slices.Equal(addrs, s.forwardTo) {
		return
	}
	s.forwardTo = addrs
	f := newForwarder(addrs, s.timing, s.metrics, s.log)
	s.forward.Store(f)
	f.examine(true)
	if old != nil {
		// Questions in progress may still be answered by the previous servers.
		time.AfterFunc(s.timing.total, old.close)
	}
}

// ServeDNS answers one query.
func (s *Server) ServeDNS(w dns.ResponseWriter, q *dns.Msg) {
	m := new(dns.Msg)
	m.SetReply(q)
	m.RecursionAvailable = true
	size := dns.MinMsgSize
	opt := q.IsEdns0()
	if opt != nil {
		m.SetEdns0(safeSize, opt.Do())
		size = min(max(size, int(opt.UDPSize())), safeSize)
	}
	if _, tcp := w.RemoteAddr().(*net.TCPAddr); tcp {
		size = dns.MaxMsgSize
	}
	r := s.answer(q, opt, addressOf(w.RemoteAddr()))
	r.into(m)
	s.metrics.answered(r.source, r.rcode)
	m.Truncate(size)
	if err := w.WriteMsg(m); err != nil {
		s.log.Debug("cannot send an answer", "to", w.RemoteAddr(), "question", q.Question[0].String(), "error", err)
		m.Answer, m.Ns, m.Extra, m.Rcode = nil, nil, nil, dns.RcodeServerFailure
		_ = w.WriteMsg(m)
	}
}

// into adds the reply to a response message.
func (r *reply) into(m *dns.Msg) {
	opt := m.IsEdns0() // the only record so far
	m.Rcode = r.rcode
	m.Authoritative, m.AuthenticatedData = r.authoritative, r.authenticated
	m.Answer, m.Ns, m.Extra = r.answer, r.ns, r.extra
	if opt == nil {
		return
	}
	if r.why != "" {
		opt.Option = append(opt.Option, &dns.EDNS0_EDE{InfoCode: dns.ExtendedErrorCodeNoReachableAuthority, ExtraText: r.why})
	}
	m.Extra = append(m.Extra, opt)
}

// answer answers the query of the client at an address.
func (s *Server) answer(q *dns.Msg, opt *dns.OPT, from netip.Addr) reply {
	ask := q.Question[0]
	switch {
	case opt != nil && opt.Version() != 0:
		return reply{rcode: dns.RcodeBadVers, source: fromNowhere}
	case q.Opcode != dns.OpcodeQuery:
		return reply{rcode: dns.RcodeNotImplemented, source: fromNowhere}
	case ask.Qclass != dns.ClassINET, ask.Qtype == dns.TypeAXFR, ask.Qtype == dns.TypeIXFR:
		return reply{rcode: dns.RcodeRefused, source: fromNowhere}
	}
	do := opt != nil && opt.Do()
	r := s.resolve(ask, from, q.RecursionDesired, do, q.CheckingDisabled)
	r.authenticated = r.authenticated && (do || q.AuthenticatedData) // RFC 6840, 5.8
	return r
}

// resolve answers a question from one zone, and from other name servers if an alias leads outside.
func (s *Server) resolve(ask dns.Question, from netip.Addr, recurse, do, cd bool) reply {
	z, f, self := s.zone.Load(), s.forward.Load(), *s.self.Load()
	var aliases []dns.RR
	owner, namespace := ask.Name, s.cfg.Clients.namespaceOf(from)
	for range maxAliases {
		r, ok := z.lookupAlias(owner, ask.Qtype, namespace)
		if !ok {
			r, ok = z.lookup(owner, ask.Qtype, self)
		}
		if !ok {
			r, ok = z.lookupBare(owner, ask.Qtype, namespace)
		}
		if r.own[from] {
			r.answer = z.addresses(owner, ask.Qtype, movingTTL, from).answer
		}
		if !ok {
			name := strings.ToLower(owner)
			switch {
			case f.looped(name) || !recurse && len(aliases) == 0:
				return reply{rcode: dns.RcodeRefused, source: fromNowhere}
			case !recurse:
				r = reply{source: fromCluster} // only the alias was requested
			default:
				r = f.resolve(question{name, ask.Qtype, do, cd})
			}
		}
		if len(aliases) > 0 {
			r.authoritative, r.authenticated = r.rcode != dns.RcodeServerFailure, false
		}
		if r.alias == "" {
			r.answer = append(aliases, r.answer...)
			return r
		}
		aliases = append(aliases, r.answer...)
		owner = r.alias
	}
	return failure(fromCluster, "external services refer to each other in a circle, or in too long a chain")
}
