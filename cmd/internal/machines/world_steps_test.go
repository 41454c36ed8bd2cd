package machines

import (
	"cmp"
	"slices"
)

// execution is one step in a world, as a series of effects between which the client can be killed.
type execution struct {
	*world
	plan    *Plan
	options Options
	step    *Step
	server  *server
	stopped bool
}

func (e *execution) passes(gate Gate) bool {
	if gate == "" {
		return true
	}
	waits := e.plan.Waits(gate, e.step, e.cluster())
	if len(waits) > 0 {
		e.logf("  waits: %v", waits)
	}
	return len(waits) == 0
}

// needs fails the step unless a condition holds.
func (e *execution) needs(condition bool) { e.stopped = e.stopped || !condition }

// do carries out one effect, and checks what must hold for each.
func (e *execution) do(effect func()) {
	if e.needs(e.effects != 0); e.stopped {
		return
	}
	e.effects--
	had := e.majority()
	effect()
	_, voters := e.votes()
	unavoidable := voters < 3 && e.step.Impact.API
	e.require(e.majority() || !had || unavoidable, "the masters lost their majority")
	if e.raiseFormat() && e.step.Kind == StepRestart {
		announced := slices.ContainsFunc(e.plan.Steps, func(s Step) bool { return s.RaisesFormat })
		e.require(announced && e.snapshot, "the format was raised without an announcement or a snapshot")
	}
}

func (e *execution) api(effect func()) {
	e.needs(e.majority())
	e.do(effect)
}

func (e *execution) daemon() *daemon {
	if e.step.Roles.Master {
		return &e.server.master
	}
	return &e.server.agent
}

func (e *execution) run() bool {
	s, server, node := e.step, e.server, e.nodes[e.step.Machine]
	e.logf("  %s", s)
	e.needs(server == nil || !server.off || s.Kind == StepRemove)
	if s.Version != "" && s.Kind != StepInstall && server.installed != s.Version {
		e.do(func() {
			e.require(server.uploaded == s.Version, "the program was not uploaded")
			server.installed = s.Version
		})
	}
	switch s.Kind {
	case StepInstall:
		e.do(func() { server.uploaded = s.Version })
	case StepGuard:
		e.guard()
	case StepTestPaths:
		e.do(func() {})
	case StepCreate:
		e.requireAdmission()
		e.create()
	case StepJoin:
		e.requireAdmission()
		e.join(s.Roles)
	case StepStart, StepRestart:
		e.restart()
	case StepSnapshot:
		e.api(func() { e.snapshot = true })
	case StepIngress:
		e.api(func() { node.ingress = s.Roles.Ingress })
	case StepMark, StepUnmark:
		e.mark()
	case StepCordon, StepDrain:
		e.drain(node)
	case StepUncordon:
		if node != nil {
			e.api(func() { node.scheduling = server.mark.Restore })
		}
		e.do(func() { server.mark.Restore = "" })
	case StepReboot:
		e.reboot(node)
	case StepStop:
		e.do(func() { e.daemon().running = "" })
	case StepRemove:
		e.remove(node)
	case StepLeave:
		e.leave()
	case StepRebalance:
		e.api(func() {})
	default:
		e.require(false, "unknown kind of step")
	}
	return !e.stopped
}

func (e *execution) create() {
	s := e.server
	e.do(func() { s.master.configured, s.founder = true, true })
	e.do(func() {
		e.require(!e.founded, "a second cluster was founded")
		s.master.keys, s.master.flags = true, e.block(e.step.Machine).MasterFlags
		e.masters = map[string]*member{e.step.Machine: {server: s, voter: true}}
		e.founded, e.format = true, formatOf[s.installed]
	})
	e.do(func() { s.run(&s.master) })
	e.do(func() { e.config.ClusterID = "c1" })
	e.join(Roles{Node: e.step.Roles.Node, Ingress: e.step.Roles.Ingress})
}

func (e *execution) join(roles Roles) {
	s, name := e.server, e.step.Machine
	enroll := func(d *daemon, flags []string, members map[string]*member) {
		e.do(func() {
			e.require(members[name] == nil && !d.keys, "joined over an existing member or its credentials")
			d.configured, d.flags = true, flags
		})
		e.api(func() { d.keys = true })
		e.api(func() {
			e.start(d)
			members[name] = &member{server: s, scheduling: Schedulable, byUser: Schedulable}
		})
	}
	if roles.Master {
		enroll(&s.master, e.block(name).MasterFlags, e.masters)
		e.api(func() { e.masters[name].voter = true })
	}
	if roles.Node {
		e.require(!s.oldData, "joined with the volumes of an earlier membership")
		enroll(&s.agent, e.block(name).NodeFlags, e.nodes)
		e.api(func() { e.nodes[name].ingress = roles.Ingress })
	}
}

func (e *execution) start(d *daemon) {
	if d == &e.server.master && e.step.Version != "" {
		e.require(formatOf[e.server.installed] >= e.format, "a master was downgraded across a format")
	}
	e.server.run(d)
}

// disrupt checks that the damage of earlier steps has ended, and may cause new damage.
func (e *execution) disrupt() {
	e.require(!e.damaged, "the apply went on after one of its steps had broken a pod")
	if e.breaksPod != nil && e.breaksPod() {
		e.logf("  a pod breaks")
		e.ready--
		e.damaged = true
	}
}

func (e *execution) restart() {
	d := e.daemon()
	if e.step.Flags != nil {
		e.do(func() { d.flags = e.step.Flags })
	}
	if d.running != "" {
		e.do(func() {
			e.disrupt()
			d.running = ""
		})
	}
	e.do(func() { e.start(d) })
}

func (e *execution) mark() {
	for _, name := range e.step.Machines {
		s := e.servers[name]
		e.needs(!s.off)
		e.do(func() {
			mark := e.plan.Mark
			if s.mark != nil {
				mark.Restore = s.mark.Restore
			}
			s.mark = &mark
			if e.step.Kind == StepUnmark {
				s.mark = nil
			}
		})
	}
}

func (e *execution) drain(node *member) {
	e.api(func() { e.server.mark.Restore = cmp.Or(e.server.mark.Restore, node.scheduling) })
	if e.step.Kind == StepCordon {
		e.api(func() { node.scheduling = Cordoned })
		return
	}
	e.api(func() {
		for name, other := range e.nodes {
			declared := slices.ContainsFunc(e.config.Machines, func(m Machine) bool { return m.Name == name })
			ours := declared && other.scheduling == Drained && other.byUser != Drained
			e.require(node.scheduling == Drained || !ours, "%s is still drained", name)
		}
		e.require(node.scheduling == Drained || !e.damaged, "a drain began after a step had broken a pod")
		node.scheduling = Drained
	})
	for i, v := range e.volumes {
		if v.Node != e.step.Machine || !e.step.MoveVolumes {
			continue
		}
		targets := slices.DeleteFunc(sorted(e.nodes), func(name string) bool {
			return !e.nodes[name].agentRuns() || e.nodes[name].scheduling != Schedulable
		})
		e.needs(len(targets) > 0 && node.agentRuns())
		e.api(func() {
			e.volumes[i].Node = targets[0]
			e.moved[v.Ref.Name]++
			e.require(e.moved[v.Ref.Name] == 1, "a volume moved twice")
		})
	}
}

func (e *execution) reboot(node *member) {
	if e.server.boot != e.step.BootID {
		return
	}
	e.do(func() {
		drained := node != nil && node.scheduling == Drained
		e.require(node == nil || drained || e.step.Impact.AllPods, "pods were stopped without an announcement")
		if !drained || !e.damaged {
			e.disrupt()
		}
		e.rebooted[e.step.Machine]++
		e.require(e.rebooted[e.step.Machine] == 1, "a machine was rebooted twice")
		e.server.off = true
	})
	if !e.stopped {
		e.powerOn(e.server) // also if the client is killed meanwhile
	}
}

func (e *execution) remove(node *member) {
	name := e.step.Machine
	givenUp := slices.Contains(e.options.Lost, name) || slices.Contains(e.options.Replace, name)
	unwanted := slices.ContainsFunc(e.config.Machines, func(m Machine) bool {
		return m.Name == name && (e.step.Roles.Master && !m.Roles.Master || e.step.Roles.Node && !m.Roles.Node)
	})
	if e.step.Roles.Master {
		e.api(func() {
			master := e.masters[name]
			e.require(unwanted || !master.voter || givenUp && !master.masterRuns(), "a desired master was removed")
			delete(e.masters, name)
		})
		return
	}
	e.api(func() {
		e.require(unwanted || givenUp, "a desired node was removed")
		e.require(!node.agentRuns(), "a running node was removed")
		for _, v := range e.volumes {
			if v.Node == name {
				e.require(givenUp && slices.Contains(e.step.Volumes, v), "a volume was given up without an approval")
				e.require(!v.OnlyCopy() || e.options.DestroyData, "the only copy of a volume was removed")
				node.server.oldData = true
			}
		}
		e.volumes = slices.DeleteFunc(e.volumes, func(v Volume) bool { return v.Node == name })
		delete(e.nodes, name)
	})
}

func (e *execution) leave() {
	d, members := e.daemon(), e.nodes
	if e.step.Roles.Master {
		members = e.masters
	}
	e.do(func() { d.running = "" })
	e.do(func() {
		e.require(members[e.step.Machine] == nil, "the credentials of a member were deleted")
		d.keys = false
	})
	e.do(func() { *d = daemon{} })
}
