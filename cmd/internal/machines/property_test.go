package machines

import (
	"encoding/json"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"github.com/berthdev/berth/cluster/clustertest/seeds"
)

// TestRandomHistories edits the configuration, breaks machines and interrupts applies. The world checks its invariants
// after each effect of a step. In the end, the machines have to converge to the configuration.
func TestRandomHistories(t *testing.T) { runHistories(t, func(*world) {}) }

// TestGuardedHistories also checks the firewall rules of the machines.
func TestGuardedHistories(t *testing.T) {
	runHistories(t, func(w *world) {
		w.setVersion("0.3.0")
		w.config.APIFrom = []netip.Prefix{}
	})
}

func runHistories(t *testing.T, prepare func(*world)) {
	runs, converged := 0, 0
	for seed := range seeds.Each(t, 600) {
		random := rand.New(rand.NewPCG(seed, 0))
		h := history{world: newWorld(t, serverNames[:1+random.IntN(5)]...), random: random}
		prepare(h.world)
		for range 12 {
			h.command()
			for range 1 + random.IntN(2) {
				h.event()
				h.raiseFormat()
			}
		}
		runs++
		if h.converge() {
			converged++
		}
	}
	if seeds.Standard() && converged < runs*2/3 {
		t.Errorf("faults left only %d of %d clusters with a majority", converged, runs)
	}
}

var serverNames = []string{"a", "b", "c", "d", "e", "f"}

type history struct {
	*world
	random *rand.Rand
}

func (h *history) oneIn(n int) bool { return h.random.IntN(n) == 0 }

func pick[T any](h *history, list ...T) T { return list[h.random.IntN(len(list))] }

// event is an edit of the configuration, a fault or the action of another person.
func (h *history) event() {
	name := pick(h, sorted(h.servers)...)
	s, node := h.servers[name], h.nodes[name]
	switch h.random.IntN(20) {
	case 0, 1, 2, 3, 4, 5:
		block := h.block(pick(h, serverNames...))
		block.Roles = pick(h, allRoles, allRoles, masterRole, nodeRole, Roles{Master: true, Node: true}, Roles{}, Roles{})
		h.logf("roles of %s: %s", block.Name, block.Roles)
	case 6, 7:
		h.setVersion(pick(h, "0.2.0", "0.2.1", "0.3.0", "0.10.0"))
		if h.oneIn(3) {
			h.config.Format = 0
		}
		h.logf("version %s, format %d", h.config.Version, h.config.Format)
	case 8:
		h.logf("flags of %s", name)
		h.block(name).NodeFlags = pick(h, nil, []string{}, []string{"--cpu=2"})
		h.block(name).MasterFlags = pick(h, nil, []string{}, []string{"--snapshot-keep=3"})
	case 9:
		if h.config.ClusterID != "" {
			h.logf("delete the block of %s", name)
			h.deleteBlock(name)
		}
	case 10:
		h.logf("power off %s", name)
		s.off = true
	case 11:
		if h.oneIn(3) {
			h.logf("point %s at a new server", name)
			h.rent(name)
		} else {
			h.logf("reinstall %s", name)
			h.reinstall(name)
		}
		if h.config.ClusterID == "" && !h.leadsToMaster() {
			// A creation was killed before it bound the directory, and no trace of that empty cluster is left.
			clear(h.masters)
			h.founded = false
		}
	case 12:
		h.logf("stop a service of %s", name)
		pick(h, &s.master, &s.agent).running = ""
	case 13, 14:
		if node.agentRuns() && node.scheduling == Schedulable {
			h.logf("volume on %s", name)
			h.addVolume(name, pick(h, "", "a backup"))
		}
	case 15:
		if node != nil && (node.server.mark == nil || node.server.mark.Restore == "") {
			node.byUser = pick(h, Schedulable, Cordoned, Drained)
			node.scheduling = node.byUser
			h.logf("a person makes %s %s", name, node.byUser)
		}
	case 16:
		h.logf("a pod breaks, and %s needs a reboot", name)
		h.ready--
		s.rebootNeeded = true
	default:
		h.heal()
	}
}

// heal ends the faults that no apply can end.
func (h *history) heal() {
	h.logf("heal")
	for _, name := range sorted(h.servers) {
		for _, m := range []*member{h.masters[name], h.nodes[name]} {
			if m != nil && m.server != h.servers[name] {
				m.server.off = true
			}
		}
		if s := h.servers[name]; s.off {
			h.powerOn(s)
		}
	}
	h.raiseFormat()
	if h.damaged {
		h.ready, h.damaged = desiredPods, false
	}
	if formatOf[h.config.Version] < h.format {
		h.setVersion("0.10.0")
	}
}

func (h *history) options() Options {
	o := Options{DestroyData: h.oneIn(3), AllowDegraded: h.oneIn(10)}
	if h.oneIn(3) {
		o.Reboot = []string{pick(h, RebootAll, RebootAll, RebootNeeded, RebootNone, "a")}
	}
	for _, name := range sorted(h.servers) {
		s := h.servers[name]
		if s.off && h.oneIn(2) || h.oneIn(60) {
			o.Lost = append(o.Lost, name)
		} else if h.founded && s.installed == "" && h.oneIn(2) || h.oneIn(60) {
			o.Replace = append(o.Replace, name)
		}
	}
	return o
}

// command runs one command, with or without a saved plan, and may repeat it after it was killed.
func (h *history) command() {
	if id := h.config.ClusterID; id != "" && h.leadsToMaster() && h.oneIn(2) {
		h.logf("use a checkout that is not bound to the cluster")
		h.config.ClusterID = ""
		defer func() { h.config.ClusterID = id }()
	}
	o := h.options()
	var saved *Saved
	if in := h.input(o); h.oneIn(2) {
		saved = save(h.t, in)
	}
	undisturbed := true
	h.rebooted = map[string]int{}
	h.breaksPod = func() bool { return h.oneIn(25) }
	h.beforeStep = func() {
		if name := pick(h, sorted(h.servers)...); h.oneIn(150) {
			h.logf("  %s fails", name)
			h.servers[name].off, undisturbed = true, false
		}
	}
	for range 1 + h.random.IntN(4) {
		h.effects = pick(h, -1, h.random.IntN(8), h.random.IntN(40))
		h.leader = pick(h, serverNames...)
		h.logf("apply %+v, saved: %t, killed after %d", o, saved != nil, h.effects)
		in := h.input(o)
		p := Make(in)
		if saved != nil {
			p = saved.Resume(in.Facts, in.Cluster)
			if err := saved.Check(p); err != nil {
				whole := !saved.Plan.Partial && len(saved.Plan.Unreachable) == 0
				h.require(!undisturbed || !whole, "the plan's own steps made it stale: %v", err)
				return
			}
		}
		h.damaged = h.damaged && !o.AllowDegraded && !h.marksOutOfReach(in)
		if !h.apply(p, o) {
			continue
		}
		if in = h.input(o); saved != nil && undisturbed && in.Cluster != nil && !saved.Plan.Partial {
			again := saved.Resume(in.Facts, in.Cluster)
			h.require(len(again.Steps) == 0, "a finished plan has more steps: %s", outline(again.Steps))
		}
		return
	}
}

// marksOutOfReach reports whether only servers that are gone or have no block remember an unfinished apply.
func (h *history) marksOutOfReach(in Input) bool {
	for name, f := range in.Facts {
		if f.Mark != nil && (h.masters[name] != nil || h.nodes[name] != nil) {
			return false
		}
	}
	return slices.ContainsFunc(h.rented, func(s *server) bool { return s.mark != nil })
}

// save returns a plan as it is read from its file, or nil if it is refused.
func save(t *testing.T, in Input) (saved *Saved) {
	p := Make(in)
	if len(p.Refusals) > 0 {
		return nil
	}
	data, err := json.Marshal(Save(in, p))
	if err == nil {
		err = json.Unmarshal(data, &saved)
	}
	if err != nil {
		t.Fatal(err)
	}
	return saved
}

// converge does what refusals advise, and checks the result of the next apply. It returns false if reinstalls have
// destroyed the majority, which takes a recovery.
func (h *history) converge() bool {
	h.effects, h.beforeStep, h.breaksPod, h.rebooted = -1, nil, nil, map[string]int{}
	h.heal()
	h.setVersion("0.10.0")
	h.block("spare").Roles = allRoles
	o := Options{DestroyData: true}
	intact := 0
	for _, name := range sorted(h.servers) {
		s := h.servers[name]
		h.block(name)
		s.oldData = false
		if s.mark != nil {
			h.ready = desiredPods // without a mark, broken pods must not block the apply
		}
		if m := h.masters[name]; m != nil && m.voter && m.server == s {
			intact++
		}
		if h.founded {
			o.Replace = append(o.Replace, name)
		} else {
			s.master = daemon{}
		}
	}
	if _, voters := h.votes(); h.founded && 2*intact <= voters {
		return false
	}
	p := Make(h.input(o))
	if p.Partial {
		h.apply(p, o)
		p = Make(h.input(o))
	}
	h.require(h.apply(p, o), "the last apply did not finish")
	h.require(Make(h.input(Options{})).Empty(), "the last plan is not empty")
	for _, block := range h.config.Machines {
		h.requireMatch(block)
	}
	return true
}

func (w *world) requireMatch(block Machine) {
	s, master, node := w.servers[block.Name], w.masters[block.Name], w.nodes[block.Name]
	roles := Roles{Master: master != nil && master.voter, Node: node != nil, Ingress: node != nil && node.ingress}
	w.require(roles == block.Roles, "%s has the roles %s", block.Name, roles)
	w.requireOnlyMembers(s)
	w.require(s.mark == nil, "%s keeps its mark", block.Name)
	w.require(node == nil || node.scheduling == node.byUser, "%s is not cordoned as a person left it", block.Name)
	matches := func(d daemon, desired bool, flags []string) bool {
		if !desired {
			return !d.configured && !d.keys && d.running == ""
		}
		return d.running == w.config.Version && (flags == nil || slices.Equal(d.runningFlags, flags))
	}
	w.require(matches(s.master, roles.Master, block.MasterFlags), "%s has the master %+v", block.Name, s.master)
	w.require(matches(s.agent, roles.Node, block.NodeFlags), "%s has the agent %+v", block.Name, s.agent)
}
