package machines

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/config"
	"github.com/berthdev/berth/cmd/internal/cli/stack"
	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/machines/apply"
	"github.com/berthdev/berth/cmd/internal/view/machineview"
	"github.com/berthdev/berth/hcl"
)

// defaultTimeout is long enough for a physical server to reboot.
const defaultTimeout = object.Duration(10 * time.Minute)

// application is one berth apply.
type application struct {
	*target
	s   *cli.Session
	out io.Writer // for the plan, the question and the progress

	autoApprove, allowOutage bool
	timeout                  object.Duration
	selectsCluster           bool // the user's login becomes the current one, even if there is another

	fleet  *apply.Fleet
	result result
}

func runApply(s *cli.Session, c *stack.ApplyCmd, given flagNames) error {
	a := &application{s: s, out: s.Stdout, autoApprove: c.AutoApprove || c.Plan != "", allowOutage: c.AllowOutage, timeout: cmp.Or(c.Timeout, defaultTimeout)}
	if c.JSON {
		a.out = s.Stderr
	}
	defer a.close()
	var err error
	if a.target, err = targetOf(s, c, given); err == nil {
		err = a.run()
	}
	return a.report(err, c.ApplyFlags)
}

func targetOf(s *cli.Session, c *stack.ApplyCmd, given flagNames) (*target, error) {
	if c.Plan != "" {
		if err := given.acceptOnly(applyFlags); err != nil {
			return nil, err
		}
		return loadSaved(s, c.Plan)
	}
	if err := given.acceptOnly(planningFlags, applyFlags); err != nil {
		return nil, err
	}
	return load(s, s.Flags.Chdir, c.VariableFlags, c.MachineFlags, c.DestroyData)
}

// Init is config.ApplyMachines, for berth init.
func Init(s *cli.Session, dir string, autoApprove bool) (clusterID string, err error) {
	a := &application{s: s, out: s.Stdout, autoApprove: autoApprove, timeout: defaultTimeout, selectsCluster: true}
	defer a.close()
	if a.target, err = load(s, dir, config.VariableFlags{}, stack.MachineFlags{}, false); err == nil {
		err = a.run()
	}
	return a.result.ClusterID, a.report(err, stack.ApplyFlags{})
}

func (a *application) close() {
	if a.fleet != nil {
		a.fleet.Close()
	}
}

func (a *application) run() (err error) {
	if a.fleet, err = a.connect(a.s); err != nil {
		return err
	}
	ctx, err := a.fleet.Lock(a.s.Ctx)
	if err != nil {
		return err
	}
	p, err := a.round(ctx)
	if err == nil && p.Partial { // it has only brought back the masters, whose leader knows what else is needed
		fmt.Fprint(a.out, "\nThe masters have a leader again. Planning the remaining steps.\n\n")
		p, err = a.round(ctx)
	}
	switch {
	case err != nil:
		return err
	case p.Partial:
		return &object.Error{Code: object.CodeNoLeader, Message: "the masters have stopped again", Hint: "See journalctl -u berth-master on their machines."}
	case len(p.Deferred) > 0:
		return &object.Error{Code: object.CodeUnavailable, Message: "the remaining steps wait for unreachable machines: " + strings.Join(p.Unreachable, ", "),
			Hint: "Apply again when they answer. If a machine is off and stays off, pass --lost NAME."}
	case a.result.ClusterID == "":
		return nil
	}
	if a.result.Restores, err = a.fleet.Restores(ctx); err != nil {
		a.warn("Cannot check whether all volumes have their data", err.Error()+". See berth volume list.")
	}
	if err := a.updateLogin(ctx); err != nil && a.selectsCluster {
		return err
	} else if err != nil {
		a.warn("Cannot update your login", err.Error()+". The machines are not affected. Apply again to log in.")
	}
	return nil
}

// round makes a plan, and runs it after approval.
func (a *application) round(ctx context.Context) (*machines.Plan, error) {
	p, err := a.plan(ctx)
	if err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	if err := a.approve(p); err != nil {
		return nil, err
	}
	store, err := a.prepareRecovery(ctx, p)
	if err != nil {
		return nil, err
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	a.bind(p.ClusterID)
	if len(p.Steps) == 0 {
		return p, nil
	}

	a.result.Changed = true
	began := time.Now()
	done, err := a.fleet.Run(ctx, p, apply.Execution{
		Progress:       a.out,
		Timeout:        a.timeout.D(),
		AllowDegraded:  a.options.AllowDegraded,
		Store:          store,
		Operate:        a.operate,
		Created:        a.bind,
		MastersChanged: a.mastersChanged,
	})
	a.result.Steps = append(a.result.Steps, done...)
	a.result.Duration += object.Duration(time.Since(began).Round(100 * time.Millisecond))
	return p, err
}

func (a *application) plan(ctx context.Context) (*machines.Plan, error) {
	if a.saved != nil {
		return a.fleet.Resume(ctx, a.saved)
	}
	made, err := a.fleet.Plan(ctx, a.options)
	if err != nil {
		return nil, err
	}
	return made.Plan, nil
}

// approve shows a plan, and returns an error if it is refused or the user does not approve it.
func (a *application) approve(p *machines.Plan) error {
	if a.s.Diagnose(slices.Concat(p.Warnings, p.Refusals)) {
		return errors.Join(cli.ExitCode(cli.ExitError), &object.Error{Code: object.CodeInvalid, Message: "the plan was refused"})
	}
	if err := machineview.Print(a.out, p, a.s.Style(a.out)); err != nil || len(p.Steps) == 0 {
		return err
	}
	const question = "Do you want to perform these actions on the machines?"
	switch {
	case !a.autoApprove && p.Outage():
		return a.s.ConfirmOn(a.out, question, "This also accepts the outages that are shown above.")
	case !a.autoApprove:
		return a.s.ConfirmOn(a.out, question, "Berth will run the steps above as root.")
	case p.Outage() && !a.allowOutage:
		return errOutage()
	}
	fmt.Fprintln(a.out)
	return nil
}

// bind writes the cluster's ID into the directory, so that its machines can never be taken for a new cluster.
func (a *application) bind(clusterID string) {
	known := a.result.ClusterID != "" || a.config.ClusterID != ""
	a.result.ClusterID = clusterID
	if known || clusterID == "" {
		return
	}
	file, err := "", errors.New("the directory of the saved plan was not found")
	if hcl.DeclaresMachines(a.dir) {
		file, err = hcl.Bind(a.dir, clusterID)
	}
	if err != nil {
		a.warn("The machines are not bound to their cluster", fmt.Sprintf("Set cluster = %q in their berth block. Berth could not do that: %v.", clusterID, err))
	} else if file != "" {
		fmt.Fprintf(a.out, "Bound %s to the cluster %s. Commit this change.\n", file, clusterID)
	}
}

func (a *application) operate(ctx context.Context, cl *client.Client, p *object.Plan, allowOutage bool) error {
	// The advice of an interrupted drain is dropped, because the next apply continues it.
	s := &cli.Session{Ctx: ctx, Stdout: &indented{out: a.out}, Stderr: io.Discard, Env: a.s.Env, Flags: a.s.Flags}
	return stack.Operate(s, cl, p, stack.DrainOptions{AllowOutage: allowOutage, Timeout: a.timeout})
}

func (a *application) warn(summary, detail string) {
	a.s.Diagnose(object.Diagnostics{{Severity: object.SeverityWarning, Summary: summary, Detail: detail}})
}

// indented puts lines below the line of their step.
type indented struct {
	out     io.Writer
	midLine bool
}

func (w *indented) Write(text []byte) (int, error) {
	for part := range bytes.Lines(text) {
		indent := "  "
		if w.midLine {
			indent = ""
		}
		if _, err := fmt.Fprintf(w.out, "%s%s", indent, part); err != nil {
			return 0, err
		}
		w.midLine = !bytes.HasSuffix(part, []byte("\n"))
	}
	return len(text), nil
}
