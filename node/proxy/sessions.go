package proxy

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/node/internal/lostpods"
)

// Values of the kernel's state of a tracked TCP connection.
const (
	tcpSynSent     = 1
	tcpEstablished = 3
	tcpTimeWait    = 7
)

const (
	// answerTime is how long a pod may take to answer the first packet of a connection. It answers
	// at once unless a packet was lost.
	answerTime = 100 * time.Millisecond
	// goneTime is how long a pod must have been removed before its connections are deleted: a
	// change may be reverted, and last packets may be in transit.
	goneTime = 3 * time.Second
)

// sessions deletes tracked TCP connections to pods that have left a service.
//
// The kernel sends all packets of a connection to the same pod, and identifies a connection by the
// client's address and port. If a connection was not closed properly, or has had no answer yet, it
// is tracked for up to two minutes; a client that reuses the port in that time reaches the removed
// pod. So connections are deleted as soon as they are not needed:
//
//   - when a pod leaves, those that it has not answered: the clients try again and
//     reach another pod. All others stay: an answered one is about to be established,
//     and one that either side has closed may still carry data or repeated packets.
//   - when a connection is reset, that one: by the kernel itself, see sysctlReset.
//   - when a pod has stopped or is lost, all except those that were closed properly, of which there
//     may be tens of thousands: the kernel forgets these itself when the port is reused.
//     Their clients are reset.
//
// A pod that leaves the endpoints without stopping, as after a change of the selector, keeps its connections,
// unless it was the service's primary.
type sessions struct {
	fresh map[way]uint64    // pods that left, by the turn in which they did; their unanswered connections are to be deleted
	gone  map[way]time.Time // pods that have stopped, and since when
	seen  map[caller]bool   // unanswered connections that the last pass has found
	turn  uint64            // number of calls of note
	began time.Time         // time of the first call of note
	begun bool              // whether connections of an earlier process have been checked
}

// way is how clients reach a pod: by an address and port of a service or, without an address, by a
// node port.
type way struct{ by, pod netip.AddrPort }

// caller is a client whose connection a pod has not answered.
type caller struct {
	from netip.AddrPort
	way  way
}

// ways returns the addresses of a TCP port.
func (f *flow) ways() []netip.AddrPort {
	switch {
	case f.protocol != unix.IPPROTO_TCP:
		return nil
	case f.nodePort == 0:
		return []netip.AddrPort{netip.AddrPortFrom(f.addr, f.port)}
	}
	return []netip.AddrPort{netip.AddrPortFrom(f.addr, f.port), netip.AddrPortFrom(netip.Addr{}, f.nodePort)}
}

// stopping returns the addresses of the service's pods that are stopping.
func (f *flow) stopping() map[netip.Addr]bool {
	if f.eps == nil {
		return nil
	}
	pods := map[netip.Addr]bool{}
	for _, e := range f.eps.Spec.Leaving {
		if a, err := netip.ParseAddr(e.Address); err == nil {
			pods[a] = true
		}
	}
	return pods
}

// recordLeft records the pods that left because of applied changes. Repeating it does no harm.
func (s *sessions) recordLeft(changes []change, now time.Time) {
	if s.fresh == nil {
		s.fresh, s.gone, s.began = map[way]uint64{}, map[way]time.Time{}, now
	}
	s.turn++
	after := map[netip.AddrPort]map[netip.AddrPort]bool{} // an address may move from one service to another
	each := func(p *part, do func(by netip.AddrPort, f *flow)) {
		if p == nil {
			return
		}
		for i := range p.flows {
			for _, by := range p.flows[i].ways() {
				do(by, &p.flows[i])
			}
		}
	}
	for _, c := range changes {
		each(c.before, func(by netip.AddrPort, _ *flow) { after[by] = nil })
	}
	for _, c := range changes {
		each(c.after, func(by netip.AddrPort, f *flow) {
			if other, ok := after[by]; ok && other == nil { // if two services have it, the first one keeps it
				after[by] = f.pods()
			}
		})
	}
	for _, c := range changes {
		each(c.before, func(by netip.AddrPort, f *flow) {
			stopping := f.stopping()
			for pod, led := range f.pods() {
				w := way{by, pod}
				_, known := after[by][pod]
				switch {
				case after[by] == nil: // without a service it is unknown whether the pod exists
					delete(s.gone, w)
				case !known && stopping[pod.Addr()] && s.gone[w].IsZero():
					s.gone[w] = now
				}
				if led {
					s.fresh[w] = s.turn
				}
			}
		})
	}
	for by, pods := range after {
		for pod, led := range pods {
			delete(s.gone, way{by, pod})
			if led {
				delete(s.fresh, way{by, pod})
			}
		}
	}
}

// pass is one pass over all tracked connections.
type pass struct {
	fresh   map[way]uint64
	gone    map[way]bool
	seen    map[caller]bool
	all     map[netip.AddrPort]map[netip.AddrPort]bool // the pods behind each address: others have left
	pods    netip.Prefix                               // the pods of all nodes
	own     map[netip.Addr]bool                        // this node's addresses
	waiting map[caller]bool                            // unanswered connections that it has found for the first time
	lost    []lostpods.Loss
	moved   primaries
	doomed  [][]byte     // the kernel's messages about the connections to delete
	reset   []connection // those of them whose clients may still be waiting
}

// next returns the next pass, or nil if none is needed. Connections to removed pods are included
// only if whole is set; the first time, so are those that an earlier process may have left.
func (s *sessions) next(now time.Time, whole bool, l layout, memo []remembered) *pass {
	k := &pass{fresh: maps.Clone(s.fresh), seen: s.seen, gone: map[way]bool{}, pods: l.pods, waiting: map[caller]bool{}}
	if whole {
		for w, since := range s.gone {
			if now.Sub(since) >= goneTime {
				k.gone[w] = true
			}
		}
		if s.fresh != nil && !s.begun && now.Sub(s.began) >= goneTime && l.pods.IsValid() {
			k.all = map[netip.AddrPort]map[netip.AddrPort]bool{}
			for _, m := range memo {
				for i := range m.part.flows {
					for _, by := range m.part.flows[i].ways() {
						if k.all[by] == nil { // if two services have it, the first one keeps it
							k.all[by] = m.part.flows[i].pods()
						}
					}
				}
			}
		}
	}
	if len(k.fresh)+len(k.gone) == 0 && k.all == nil {
		return nil
	}
	return k
}

// finish records the results of a pass.
func (s *sessions) finish(k *pass) {
	for w := range k.gone {
		delete(s.gone, w)
	}
	again := map[way]bool{}
	for who := range k.waiting {
		again[who.way] = true
	}
	for w, turn := range k.fresh {
		if s.fresh[w] == turn && !again[w] { // otherwise it has left again meanwhile
			delete(s.fresh, w)
		}
	}
	s.seen, s.begun = k.waiting, s.begun || k.all != nil
}

// ends reports whether to delete a connection.
func (k *pass) ends(c *connection) bool {
	if c.protocol != unix.IPPROTO_TCP || c.state == tcpTimeWait {
		return false
	}
	if k.isLost(c) || k.leadsToFormerPrimary(c) {
		return true
	}
	if !c.translated() {
		return false
	}
	by := k.entrance(c)
	return k.endsOn(way{by, c.pod}, c) || by.Port() == c.pod.Port() && k.endsOn(way{anyPort(by), anyPort(c.pod)}, c)
}

// entrance returns the address of the service that a connection has used, in the form of flow.ways.
func (k *pass) entrance(c *connection) netip.AddrPort {
	if k.own[c.to.Addr()] {
		return netip.AddrPortFrom(netip.Addr{}, c.to.Port())
	}
	return c.to
}

// isLost reports whether a connection leads to a lost pod.
func (k *pass) isLost(c *connection) bool {
	return slices.ContainsFunc(k.lost, func(l lostpods.Loss) bool { return l.Has(c.pod.Addr()) })
}

// resets reports whether the client of a deleted connection needs an error.
func (k *pass) resets(c *connection) bool {
	if k.leadsToFormerPrimary(c) {
		return true
	}
	if c.state == tcpSynSent {
		return !c.translated() // otherwise its next attempt reaches another pod
	}
	return c.state == tcpEstablished || k.isLost(c)
}

// endsOn reports whether to delete a connection that has taken a way.
func (k *pass) endsOn(w way, c *connection) bool {
	if k.gone[w] {
		return true
	}
	if c.state != tcpSynSent {
		return false
	}
	if pods, ours := k.all[w.by]; ours && k.pods.Contains(c.pod.Addr()) {
		if _, known := pods[w.pod]; !known {
			return true
		}
	}
	if k.fresh[w] == 0 {
		return false
	}
	who := caller{c.from, w}
	if k.seen[who] {
		return true
	}
	k.waiting[who] = true
	return false
}

func conntrackRequest(kind, flags int) *nl.NetlinkRequest {
	r := nl.NewNetlinkRequest(netlink.ConntrackTable<<8|kind, flags)
	r.AddData(&nl.Nfgenmsg{NfgenFamily: unix.AF_INET, Version: nl.NFNETLINK_V0})
	return r
}

// find checks all connections and records those that are not needed.
func (k *pass) find() (err error) {
	if k.own, err = ownAddresses(); err != nil {
		return err
	}
	// The library allocates an object for each connection, which takes seven times as long.
	err = conntrackRequest(nl.IPCTNL_MSG_CT_GET, unix.NLM_F_DUMP).ExecuteIter(unix.NETLINK_NETFILTER, 0, func(b []byte) bool {
		var c connection
		if c.read(b) && k.ends(&c) {
			k.doomed = append(k.doomed, b[nl.SizeofNfgenmsg:])
			if k.resets(&c) {
				k.reset = append(k.reset, c)
			}
		}
		return true
	})
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) { // an interrupted dump has all connections that existed before
		return fmt.Errorf("cannot delete connections to pods that left a service: %w", err)
	}
	return nil
}

// delete makes the kernel forget the connections that find has recorded.
func (k *pass) delete() error {
	for _, b := range k.doomed {
		r := conntrackRequest(nl.IPCTNL_MSG_CT_DELETE, unix.NLM_F_ACK)
		r.AddRawData(b) // with its id, so that a new connection in its place is not deleted
		if _, err := r.Execute(unix.NETLINK_NETFILTER, 0); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("cannot delete a connection to a pod that left a service: %w", err)
		}
	}
	return nil
}

// connection has the needed parts of a message about a tracked connection.
type connection struct {
	protocol, state uint8
	from, to        netip.AddrPort // as the client sees it
	pod             netip.AddrPort // source of the answers
}

// translated reports whether the client has connected to a service instead of the pod's own address.
func (c *connection) translated() bool { return c.to != c.pod }

// read parses a message; it returns false if it is not about IPv4.
func (c *connection) read(b []byte) bool {
	if len(b) < nl.SizeofNfgenmsg {
		return false
	}
	attributes(b[nl.SizeofNfgenmsg:], func(kind uint16, v []byte) {
		switch kind {
		case nl.CTA_TUPLE_ORIG:
			c.from, c.to, c.protocol = tuple(v)
		case nl.CTA_TUPLE_REPLY:
			c.pod, _, _ = tuple(v)
		case nl.CTA_PROTOINFO:
			attributes(v, func(kind uint16, v []byte) {
				if kind != nl.CTA_PROTOINFO_TCP {
					return
				}
				attributes(v, func(kind uint16, v []byte) {
					if kind == nl.CTA_PROTOINFO_TCP_STATE && len(v) > 0 {
						c.state = v[0]
					}
				})
			})
		}
	})
	return c.to.IsValid() && c.pod.IsValid()
}

// tuple parses one direction of a connection.
func tuple(b []byte) (from, to netip.AddrPort, protocol uint8) {
	var src, dst netip.Addr
	var sport, dport uint16
	attributes(b, func(kind uint16, v []byte) {
		switch kind {
		case nl.CTA_TUPLE_IP:
			attributes(v, func(kind uint16, v []byte) {
				switch {
				case kind == nl.CTA_IP_V4_SRC && len(v) == 4:
					src = netip.AddrFrom4([4]byte(v))
				case kind == nl.CTA_IP_V4_DST && len(v) == 4:
					dst = netip.AddrFrom4([4]byte(v))
				}
			})
		case nl.CTA_TUPLE_PROTO:
			attributes(v, func(kind uint16, v []byte) {
				switch {
				case kind == nl.CTA_PROTO_NUM && len(v) == 1:
					protocol = v[0]
				case kind == nl.CTA_PROTO_SRC_PORT && len(v) == 2:
					sport = binary.BigEndian.Uint16(v)
				case kind == nl.CTA_PROTO_DST_PORT && len(v) == 2:
					dport = binary.BigEndian.Uint16(v)
				}
			})
		}
	})
	return netip.AddrPortFrom(src, sport), netip.AddrPortFrom(dst, dport), protocol
}

// attributes calls do for netlink's attributes: length, kind and value, each aligned to four bytes.
func attributes(b []byte, do func(kind uint16, value []byte)) {
	for len(b) >= unix.SizeofNlAttr {
		n := int(binary.NativeEndian.Uint16(b))
		if n < unix.SizeofNlAttr || n > len(b) {
			return
		}
		do(binary.NativeEndian.Uint16(b[2:])&nl.NLA_TYPE_MASK, b[unix.SizeofNlAttr:n])
		b = b[min((n+3)&^3, len(b)):]
	}
}

// Drain deletes connections that a pod had not answered when it left: the clients try again after a
// second and reach another pod, while this one may have stopped.
//
// Apply must be fast and does not do this, since a pass over a large table takes time. It cannot be
// done later either: the acknowledgement waits for Drain, for a second at most, and then the pod
// gets its stop signal. What fails here is repeated by Ensure.
func (s *Services) Drain(ctx context.Context) error {
	for ctx.Err() == nil {
		s.mu.Lock()
		k := s.sessions.next(time.Time{}, false, s.builder.layout, nil)
		s.mu.Unlock()
		if k == nil {
			return nil
		}
		// The lock is free meanwhile, so that the next change need not wait. If that makes a pod
		// ready again, it does no harm that its unanswered clients are sent to another pod.
		if err := s.runPass(k); err != nil {
			return err
		}
		if len(k.waiting) == 0 {
			continue // others may have left meanwhile
		}
		select {
		case <-ctx.Done():
		case <-time.After(answerTime):
		}
	}
	return ctx.Err()
}

// endLost ends the connections to the pods that were lost or replaced as primaries since its last success; s.mu is held.
func (s *Services) endLost() error {
	k := &pass{lost: s.losses, moved: movedPrimaries(s.pending)}
	if len(k.lost)+len(k.moved) == 0 {
		return nil
	}
	if err := s.endConnections(k); err != nil {
		return err
	}
	s.losses = nil
	return nil
}

// endConnections deletes the connections that a pass finds, and makes their clients fail at once, even if they only
// wait for an answer. Sockets are aborted while their packets are still translated, so that a living pod gets the reset.
func (s *Services) endConnections(k *pass) error {
	if err := k.find(); err != nil {
		return err
	}
	remote, abortErr := abortClients(k.reset, s.Namespaces)
	if err := k.delete(); err != nil {
		return err
	}
	if err := errors.Join(abortErr, tickle(remote)); err != nil { // this must not hold back the view
		s.log().Warn("cannot reset all connections to lost or stopped pods", "error", err)
	}
	return nil
}

// runPass runs a pass and records its results.
func (s *Services) runPass(k *pass) error {
	if err := s.endConnections(k); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sessions.finish(k)
	if n := len(k.doomed); n > 0 {
		s.log().Debug("deleted connections to pods that left", "ended", n)
	}
	return nil
}
