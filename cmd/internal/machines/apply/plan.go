package apply

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/machines/programs"
	"github.com/berthdev/berth/cmd/internal/machines/ssh"
)

// Plan reads the machines and the cluster, and returns the plan with its forecasts. It changes nothing.
func (f *Fleet) Plan(ctx context.Context, options machines.Options) (*machines.Saved, error) {
	in, err := f.read(ctx, options)
	if err != nil {
		return nil, err
	}
	p := machines.Make(in)
	return machines.Save(in, p), f.complete(ctx, p, in.Cluster)
}

// Resume returns what remains of a saved plan, or an error if that exceeds the saved plan.
func (f *Fleet) Resume(ctx context.Context, saved *machines.Saved) (*machines.Plan, error) {
	in, err := f.read(ctx, saved.Options)
	if err != nil {
		return nil, err
	}
	p := saved.Resume(in.Facts, in.Cluster)
	if err := f.complete(ctx, p, in.Cluster); err != nil {
		return nil, err
	}
	return p, saved.Check(p)
}

func (f *Fleet) read(ctx context.Context, options machines.Options) (machines.Input, error) {
	concurrently(f.connected(), func(m *machine) (err error) {
		m.movedTo = ""
		if m.report, err = m.host().Probe(ctx); err != nil {
			m.disconnect(err)
		}
		return nil
	})
	c, err := f.readCluster(ctx, slices.Concat(options.Replace, options.Lost))
	in := machines.Input{Config: f.Config, Options: options, Facts: map[string]machines.Facts{}, Cluster: c}
	ranges := f.Config.Founding
	if c != nil {
		ranges = c.Founding
	}
	master := f.masterHost()
	for _, m := range f.machines {
		facts := m.facts()
		if m.failure == nil {
			facts.Problems = append(facts.Problems, m.report.RangeProblems(m.Machine, ranges)...)
			facts.Address, facts.MovedTo = m.report.Address(m.Machine, master), m.movedTo
		}
		in.Facts[m.Name] = facts
	}
	return in, cmp.Or(ctx.Err(), err)
}

// readCluster returns nil if no leader answers.
func (f *Fleet) readCluster(ctx context.Context, givenUp []string) (*machines.Cluster, error) {
	masters := f.masters()
	if len(masters) == 0 {
		return nil, nil
	}
	if err := f.openAPI(ctx, masters); err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(masters, func(m *machine) bool { return m.facts().Master.Running != "" }) {
		return nil, nil
	}
	c, err := f.api.cluster(ctx, givenUp)
	if err != nil && len(masters) == 1 && masters[0].report.LacksAddress() {
		c, err = f.readMoved(ctx, masters[0], givenUp)
	}
	if isTransient(err) {
		return nil, f.checkForwarding(ctx)
	}
	return c, err
}

func (m *machine) facts() machines.Facts {
	switch {
	case m.failure == nil:
		return m.report.Facts(m.Machine)
	case errors.Is(m.failure, ssh.ErrUnreachable):
		return machines.Facts{Unreachable: m.failure.Error()}
	}
	return machines.Facts{Problems: []machines.Problem{{Summary: m.failure.Error(), Remedy: hintOf(m.failure)}}}
}

// masters returns the machines that have a master of the configuration's cluster, or else of the first one found.
func (f *Fleet) masters() (masters []*machine) {
	id := f.Config.ClusterID
	for _, m := range f.connected() {
		facts := m.facts()
		if !facts.Master.Joined {
			continue
		}
		id = cmp.Or(id, facts.ClusterID)
		if facts.ClusterID == id {
			masters = append(masters, m)
		}
	}
	return masters
}

// checkForwarding returns an error if no machine lets SSH connections reach the API.
func (f *Fleet) checkForwarding(ctx context.Context) (refusal error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second) // sshd refuses at once, whereas a firewall may never answer
	defer cancel()
	for _, m := range f.connected() {
		conn, err := m.conn.Dial(ctx, "tcp", net.JoinHostPort(cmp.Or(m.Advertise, "127.0.0.1"), client.DefaultPort))
		if err == nil {
			conn.Close()
		}
		if !errors.Is(err, ssh.ErrNoForwarding) {
			return nil
		}
		refusal = err
	}
	return refusal
}

// complete adds the forecasts to a plan, and checks what its steps need beyond the facts.
func (f *Fleet) complete(ctx context.Context, p *machines.Plan, c *machines.Cluster) error {
	if c != nil && len(p.Steps) > 0 {
		if err := f.checkMajority(c); err != nil {
			return err
		}
	}
	for _, m := range f.connected() {
		p.Warnings = append(p.Warnings, m.report.Warnings(m.Machine)...)
	}
	for i := range p.Steps {
		var err error
		switch step := &p.Steps[i]; step.Kind {
		case machines.StepInstall:
			err = f.checkProgram(ctx, p, step)
		case machines.StepStart, machines.StepRestart:
			err = f.checkFlags(ctx, step)
		case machines.StepCreate, machines.StepRecover:
			err = f.checkForwarding(ctx)
		case machines.StepDrain:
			err = f.api.addForecast(ctx, p, i)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkFlags validates the new flags of a service. Those for another version are checked after its upload.
func (f *Fleet) checkFlags(ctx context.Context, step *machines.Step) error {
	m := f.machine(step.Machine)
	if len(step.Flags) == 0 || m.facts().Installed != f.Config.Version {
		return nil
	}
	return m.host().CheckFlags(ctx, m.Machine)
}

func (f *Fleet) checkProgram(ctx context.Context, p *machines.Plan, step *machines.Step) error {
	program, err := f.program(ctx, step)
	if program != nil {
		m := f.machine(step.Machine)
		p.Warnings = append(p.Warnings, m.report.ProgramWarnings(m.Machine, program)...)
	}
	return err
}

// program returns the program that a step uploads, or nil.
func (f *Fleet) program(ctx context.Context, step *machines.Step) (*programs.Program, error) {
	if step.Version == "" {
		return nil, nil
	}
	report := f.machine(step.Machine).report
	return f.Programs.Find(ctx, report.Arch, report.Packager)
}
