package machines

import (
	"net/netip"
	"slices"
)

func (w *world) addressOf(s *server) netip.Addr {
	return netip.AddrFrom4([4]byte{10, 0, 0, byte(1 + slices.Index(w.rented, s))})
}

// addNetworkFacts does nothing unless the configuration guards its ports.
func (w *world) addNetworkFacts(s *server, f *Facts) {
	if w.config.APIFrom == nil {
		return
	}
	f.Address, f.Sources = w.addressOf(s).String(), []netip.Addr{w.addressOf(s)}
	f.Ports, f.Guard = Ports{API: 7400, Raft: 7401, Agent: 7410}, s.guard
}

// admits reports whether the rules of one server let another one in.
func (w *world) admits(s, other *server) bool {
	return s.guard == nil || slices.ContainsFunc(s.guard.Sources(7410), func(r netip.Prefix) bool { return r.Contains(w.addressOf(other)) })
}

func (w *world) memberServers() (list []*server) {
	for _, members := range []map[string]*member{w.masters, w.nodes} {
		for _, name := range sorted(members) {
			list = append(list, members[name].server)
		}
	}
	return list
}

func (e *execution) guard() {
	e.do(func() {
		admitted := slices.DeleteFunc(e.memberServers(), func(s *server) bool { return s.off || e.server.guard == nil || !e.admits(e.server, s) })
		e.server.guard = e.step.Guard
		for _, s := range admitted {
			e.require(e.admits(e.server, s), "the running member at %s was shut out", e.addressOf(s))
		}
	})
}

// requireAdmission checks the rules before a machine gets a role.
func (e *execution) requireAdmission() {
	if e.config.APIFrom == nil || e.stopped {
		return
	}
	e.require(e.server.guard != nil, "a service started with open ports")
	for _, block := range e.config.Machines {
		other := e.servers[block.Name]
		if !other.off && slices.Contains(e.memberServers(), other) {
			e.require(e.admits(other, e.server) && e.admits(e.server, other), "the rules separate it from %s", block.Name)
		}
	}
}

// requireOnlyMembers checks the rules of a server after the last apply.
func (w *world) requireOnlyMembers(s *server) {
	if w.config.APIFrom == nil || !slices.Contains(w.memberServers(), s) {
		w.require(s.guard == nil, "%s keeps its rules", w.addressOf(s))
		return
	}
	for _, other := range w.rented {
		w.require(w.admits(s, other) == slices.Contains(w.memberServers(), other), "%s has the wrong rule for %s", w.addressOf(s), w.addressOf(other))
	}
}
