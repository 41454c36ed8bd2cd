package apply

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/machines"
)

// tokenLifetime is how long the token for one join or login is valid.
const tokenLifetime = object.Duration(10 * time.Minute)

// install runs installations in parallel, and reports all that fail.
func (r *run) install(ctx context.Context, steps []machines.Step) error {
	return errors.Join(concurrently(steps, func(step machines.Step) error {
		program, err := r.program(ctx, &step)
		if err != nil {
			return err
		}
		m := r.machine(step.Machine)
		if err := r.reporting(m).Install(ctx, m.Machine, step.Packages, program); err != nil {
			return fmt.Errorf("the installation on %s failed: %w", m.Name, err)
		}
		return nil
	})...)
}

// do carries out a step without its gates.
func (r *run) do(ctx context.Context, step *machines.Step) error {
	switch step.Kind {
	case machines.StepSnapshot:
		return r.snapshot(ctx)
	case machines.StepRebalance:
		return r.rebalance(ctx)
	case machines.StepTestPaths:
		return r.testPaths(ctx, step.Paths)
	case machines.StepRemove:
		return r.remove(ctx, step)
	case machines.StepMark:
		return errors.Join(concurrently(step.Machines, func(name string) error { return r.mark(ctx, r.machine(name)) })...)
	case machines.StepUnmark:
		return errors.Join(concurrently(step.Machines, func(name string) error { return r.machine(name).host().Unmark(ctx) })...)
	}
	m := r.machine(step.Machine)
	if m == nil || m.unlock == nil {
		return fmt.Errorf("the machine %s is not locked", step.Machine)
	}
	return r.doOn(ctx, m, step)
}

func (r *run) doOn(ctx context.Context, m *machine, step *machines.Step) error {
	if step.Version != "" {
		if err := m.host().Activate(ctx, step.Version); err != nil {
			return err
		}
	}
	switch step.Kind {
	case machines.StepCreate:
		return r.create(ctx, m, step.Roles)
	case machines.StepJoin:
		return r.join(ctx, m, step.Roles)
	case machines.StepGuard:
		return r.guard(ctx, m, step.Guard)
	case machines.StepUpdates:
		return r.reporting(m).EnableUpdates(ctx, m.Machine, step.Packages)
	case machines.StepReaddress:
		r.expectAgent(step)
		return r.readdress(ctx, m, step.Address)
	case machines.StepAwaitDNS:
		return r.awaitDNS(ctx, m, step.Sites)
	case machines.StepRecover:
		return r.recover(ctx, m)
	case machines.StepFinishRecovery:
		return r.finishRecovery(ctx, m)
	case machines.StepStart:
		r.expectAgent(step)
		return m.host().Start(ctx, services(step.Roles)[0], step.Flags)
	case machines.StepRestart:
		r.expectAgent(step)
		if step.FromVersion != "" && step.Flags == nil { // the previous program may not know new flags
			return m.host().Upgrade(ctx, services(step.Roles)[0], step.FromVersion, step.Roles.Master && !step.RaisesFormat)
		}
		return m.host().Restart(ctx, services(step.Roles)[0], step.Flags)
	case machines.StepReboot:
		r.expectAgent(step)
		return r.reboot(ctx, m, step.BootID, step.Impact.API)
	case machines.StepIngress:
		return r.setIngress(ctx, m.Name, step.Roles.Ingress)
	case machines.StepCordon:
		return r.cordon(ctx, m)
	case machines.StepDrain:
		return r.drain(ctx, m, step)
	case machines.StepUncordon:
		return r.uncordon(ctx, m)
	case machines.StepStop:
		return m.host().Stop(ctx, services(step.Roles)[0])
	case machines.StepLeave:
		return m.host().Leave(ctx, step.Roles)
	}
	return fmt.Errorf("there is no step of the kind %q", step.Kind)
}

// services returns the roles that have a service, beginning with the master.
func services(roles machines.Roles) (list []object.Role) {
	if roles.Master {
		list = append(list, object.RoleMaster)
	}
	if roles.Node {
		list = append(list, object.RoleNode)
	}
	return list
}

// expectAgent makes the gates wait for a report of the agent that a step starts.
func (r *run) expectAgent(step *machines.Step) {
	if !step.Roles.Node {
		return
	}
	start := &agentStart{}
	if step.Kind == machines.StepRestart && step.FromVersion != "" {
		start.newVersion = step.Version
	}
	r.started[step.Machine] = start
}

func (r *run) create(ctx context.Context, m *machine, roles machines.Roles) error {
	created, err := m.host().Create(ctx, m.Machine, roles, r.Config.Founding)
	if err != nil {
		return err
	}
	return r.enterCluster(ctx, m, created.Cluster)
}

// enterCluster connects to the first master of a new or recovered cluster.
func (r *run) enterCluster(ctx context.Context, m *machine, id string) (err error) {
	r.Created(id)
	if m.report, err = m.host().Probe(ctx); err != nil {
		return err
	}
	return r.openAPI(ctx, []*machine{m})
}

func (r *run) join(ctx context.Context, m *machine, roles machines.Roles) error {
	request := object.TokenRequest{Role: services(roles)[0], Name: m.Name, Uses: 1, TTL: tokenLifetime, Comment: "berth apply"}
	if roles.Ingress && !roles.Master { // a master labels its own node
		request.Labels = map[string]string{object.LabelIngress: "true"}
	}
	var issued object.IssuedToken
	err := r.retry(ctx, func(ctx context.Context) (err error) {
		issued, err = r.api.CreateToken(ctx, request)
		return err
	})
	if err != nil {
		return err
	}
	if err := m.host().Join(ctx, m.Machine, roles, r.api.config.Addrs, issued.Token); err != nil {
		return err
	}
	if roles.Master {
		r.lastJoin = time.Now()
	}
	return nil
}

func (r *run) remove(ctx context.Context, step *machines.Step) error {
	return r.retry(ctx, func(ctx context.Context) error {
		if step.Roles.Master {
			return r.api.removeMaster(ctx, step.Machine)
		}
		return r.api.removeNode(ctx, step.Machine, step.Volumes)
	})
}

func (r *run) setIngress(ctx context.Context, name string, serves bool) error {
	return r.updateNode(ctx, name, func(n *object.Node) {
		labels := map[string]string{}
		maps.Copy(labels, n.Labels)
		delete(labels, object.LabelIngress)
		if serves {
			labels[object.LabelIngress] = "true"
		}
		n.Labels = labels
	})
}

func (r *run) mark(ctx context.Context, m *machine) error {
	earlier, err := m.host().ReadMark(ctx)
	if err != nil {
		return err
	}
	mark := r.plan.Mark
	if earlier != nil {
		mark.Restore = earlier.Restore
	}
	return m.host().Mark(ctx, mark)
}

// snapshot saves the cluster's state on the first living master that can do it.
func (r *run) snapshot(ctx context.Context) error {
	masters, err := r.api.Masters(ctx)
	if err != nil {
		return err
	}
	err = errors.New("no living master has an SSH connection")
	for _, master := range masters {
		m := r.machine(master.Name)
		if !master.Alive || m == nil || m.conn == nil {
			continue
		}
		var path string
		if path, err = m.host().Snapshot(ctx); err == nil {
			r.note("saved on %s as %s", m.Name, path)
			return nil
		}
	}
	return err
}

func (r *run) guard(ctx context.Context, m *machine, guard *machines.Guard) error {
	err := m.host().Guard(ctx, guard)
	if r.api != nil {
		r.api.close() // its connections may lead through a former member, whose packets are now dropped
	}
	return err
}
