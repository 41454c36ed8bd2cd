package machines

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

// world is a model of servers, Raft membership and volumes. It shares no logic with the planner, and carries out any
// step that it is given, so that only the plan protects it.
type world struct {
	t      *testing.T
	log    []string
	config Config

	servers map[string]*server // where the block of each name leads
	rented  []*server
	boots   int

	founded bool
	format  int
	masters map[string]*member
	nodes   map[string]*member
	leader  string // if it is alive
	volumes []Volume
	ready   int // pods of the one workload

	// What the invariants remember.
	damaged  bool           // by a step, and neither repaired nor accepted
	snapshot bool           // saved by the current apply
	rebooted map[string]int // by the current command and its repetitions
	moved    map[string]int // by the current apply

	// Faults of the current apply.
	effects    int // how many more happen before the client is killed; negative for all
	beforeStep func()
	breaksPod  func() bool
}

type server struct {
	off, founder, oldData, rebootNeeded bool
	boot, installed, uploaded           string
	master, agent                       daemon
	mark                                *Mark
	guard                               *Guard
}

type daemon struct {
	configured, keys    bool
	running             string
	flags, runningFlags []string
}

type member struct {
	server         *server
	voter, ingress bool
	scheduling     Scheduling
	byUser         Scheduling // what a person last asked for
}

const desiredPods = 100

var (
	formatOf = map[string]int{"0.1.0": 4, "0.2.0": 5, "0.2.1": 5, "0.3.0": 6, "0.10.0": 7}
	allRoles = Roles{Master: true, Node: true, Ingress: true}
	web      = object.Ref{Kind: object.KindDeployment, Namespace: "shop", Name: "web"}
)

// newWorld returns blank servers whose blocks have all roles.
func newWorld(t *testing.T, names ...string) *world {
	w := &world{
		t: t, servers: map[string]*server{}, masters: map[string]*member{}, nodes: map[string]*member{},
		ready: desiredPods, rebooted: map[string]int{}, effects: -1,
	}
	w.setVersion("0.2.0")
	for _, name := range names {
		w.block(name).Roles = allRoles
	}
	return w
}

func (w *world) logf(format string, args ...any) { w.log = append(w.log, fmt.Sprintf(format, args...)) }

func (w *world) require(holds bool, format string, args ...any) {
	if !holds {
		w.t.Helper()
		w.t.Fatalf("%s\nVIOLATION: %s", strings.Join(w.log, "\n"), fmt.Sprintf(format, args...))
	}
}

func (w *world) setVersion(version string) {
	w.config.Version, w.config.Format = version, formatOf[version]
}

// block returns the block of a name, which it adds if necessary.
func (w *world) block(name string) *Machine {
	for i := range w.config.Machines {
		if w.config.Machines[i].Name == name {
			return &w.config.Machines[i]
		}
	}
	if w.servers[name] == nil {
		w.rent(name)
	}
	w.config.Machines = append(w.config.Machines, Machine{Name: name})
	return w.block(name)
}

func (w *world) deleteBlock(name string) {
	w.config.Machines = slices.DeleteFunc(w.config.Machines, func(m Machine) bool { return m.Name == name })
}

// rent points a name at a blank server. The previous one keeps running.
func (w *world) rent(name string) {
	w.servers[name] = &server{}
	w.rented = append(w.rented, w.servers[name])
	w.powerOn(w.servers[name])
}

func (w *world) reinstall(name string) {
	w.servers[name].off = true
	w.rent(name)
}

func (w *world) powerOn(s *server) {
	w.boots++
	s.off, s.rebootNeeded, s.boot = false, false, fmt.Sprint("boot-", w.boots)
	for _, d := range []*daemon{&s.master, &s.agent} {
		if d.running != "" {
			s.run(d)
		}
	}
}

func (s *server) run(d *daemon) { d.running, d.runningFlags = s.installed, d.flags }

func (m *member) masterRuns() bool { return m != nil && !m.server.off && m.server.master.running != "" }
func (m *member) agentRuns() bool  { return m != nil && !m.server.off && m.server.agent.running != "" }

func (w *world) addVolume(node, source string) {
	ref := object.Ref{Kind: object.KindVolume, Namespace: "shop", Name: fmt.Sprint("data-", len(w.log), "-", len(w.volumes))}
	w.volumes = append(w.volumes, Volume{Ref: ref, Node: node, Origin: Origin{From: source}})
}

func (w *world) votes() (alive, all int) {
	for _, m := range w.masters {
		if m.voter {
			all++
			if m.masterRuns() {
				alive++
			}
		}
	}
	return alive, all
}

func (w *world) majority() bool {
	alive, all := w.votes()
	return 2*alive > all
}

// raiseFormat does what the leader does when all masters know a newer format.
func (w *world) raiseFormat() bool {
	var formats []int
	for _, m := range w.masters {
		if !m.masterRuns() {
			return false
		}
		formats = append(formats, formatOf[m.server.master.running])
	}
	if len(formats) == 0 || slices.Min(formats) <= w.format {
		return false
	}
	w.format = slices.Min(formats)
	return true
}

// leadsToMaster reports whether the server of a block has a master's keys, even if it is off.
func (w *world) leadsToMaster() bool {
	return slices.ContainsFunc(w.config.Machines, func(m Machine) bool { return w.servers[m.Name].master.keys })
}

func sorted[T any](m map[string]T) []string { return slices.Sorted(maps.Keys(m)) }

// cluster returns the leader's view, if a block leads to a live master.
func (w *world) cluster() *Cluster {
	connected := slices.ContainsFunc(w.config.Machines, func(m Machine) bool {
		return w.masters[m.Name].masterRuns() && w.masters[m.Name].server == w.servers[m.Name]
	})
	if !w.majority() || !connected {
		return nil
	}
	c := &Cluster{
		ID: "c1", Format: w.format, Ingresses: 1, Volumes: slices.Clone(w.volumes),
		Workloads: []Workload{{Ref: web, Ready: w.ready, Desired: desiredPods}},
	}
	for _, name := range sorted(w.masters) {
		m := w.masters[name]
		if !w.masters[w.leader].masterRuns() && m.masterRuns() {
			w.leader = name
		}
		c.Masters = append(c.Masters, object.Master{Name: name, Voter: m.voter, Alive: m.masterRuns(), Leader: name == w.leader})
	}
	for _, name := range sorted(w.nodes) {
		n := Node{Name: name, Condition: object.NodeLost, Scheduling: w.nodes[name].scheduling, Ingress: w.nodes[name].ingress}
		if w.nodes[name].agentRuns() {
			n.Condition = object.NodeReady
		}
		c.Nodes = append(c.Nodes, n)
	}
	return c
}

func (w *world) input(o Options) Input {
	in := Input{Config: w.config, Facts: map[string]Facts{}, Cluster: w.cluster(), Options: o}
	for _, m := range w.config.Machines {
		in.Facts[m.Name] = w.facts(m.Name)
	}
	return in
}

func (w *world) facts(name string) Facts {
	s := w.servers[name]
	if s.off {
		return Facts{Unreachable: "connection timed out"}
	}
	service := func(d daemon) Service {
		stale := d.running != "" && !slices.Equal(d.flags, d.runningFlags)
		return Service{Configured: d.configured, Joined: d.keys, Running: d.running, Flags: d.flags, Stale: stale}
	}
	hasVolume := slices.ContainsFunc(w.volumes, func(v Volume) bool { return w.nodes[v.Node].server == s })
	f := Facts{
		BootID: s.boot, RebootNeeded: s.rebootNeeded, Installed: s.installed, Format: formatOf[s.installed], Founder: s.founder,
		HasData: s.oldData || hasVolume, Master: service(s.master), Node: service(s.agent), Mark: s.mark,
	}
	w.addNetworkFacts(s, &f)
	if s.master.keys || s.agent.keys {
		f.ClusterID, f.Name = "c1", name
	}
	return f
}

// apply runs a plan, and reports whether it has finished.
func (w *world) apply(p *Plan, o Options) bool {
	for _, refusal := range p.Refusals {
		w.logf("  refused: %s", refusal.Summary)
	}
	if len(p.Refusals) == 0 {
		w.config.ClusterID = cmp.Or(w.config.ClusterID, p.ClusterID)
	}
	w.snapshot, w.moved = false, map[string]int{}
	for _, s := range p.Steps {
		if w.beforeStep != nil {
			w.beforeStep()
		}
		e := execution{world: w, plan: p, options: o, step: &s, server: w.servers[s.Machine]}
		if !e.passes(s.Before) || !e.run() || !e.passes(s.After) {
			return false
		}
	}
	return len(p.Refusals)+len(p.Deferred) == 0 && !p.Partial
}
