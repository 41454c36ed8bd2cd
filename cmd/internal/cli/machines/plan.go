package machines

import (
	"cmp"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/stack"
	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/view/machineview"
	"github.com/berthdev/berth/cmd/internal/view/planview"
)

func runPlan(s *cli.Session, c *stack.PlanStackCmd, given flagNames) error {
	if err := given.acceptOnly(planningFlags, outputFlags); err != nil {
		return err
	}
	if c.Expire < 0 || c.Expire > object.MaxPlanLifetime {
		return &object.Error{Code: object.CodeInvalid, Message: "--expire must be between 0 and " + object.MaxPlanLifetime.String()}
	}
	t, err := load(s, s.Flags.Chdir, c.VariableFlags, c.MachineFlags, c.DestroyData)
	if err != nil {
		return err
	}
	fleet, err := t.connect(s)
	if err != nil {
		return err
	}
	defer fleet.Close()
	saved, err := fleet.Plan(s.Ctx, t.options)
	if err != nil {
		return err
	}
	p := saved.Plan
	if len(p.Refusals) > 0 {
		return cmp.Or(show(s, c.PlanFormat, p, ""), error(cli.ExitCode(cli.ExitError)))
	}
	if c.Out != "" {
		if err := writeSaved(c.Out, t, saved, c.Expire); err != nil {
			return err
		}
	}
	if err := show(s, c.PlanFormat, p, c.Out); err != nil {
		return err
	}
	if c.Out != "" && c.Chosen() == "text" && !p.Empty() {
		showSaved(s.Stdout, p, c.Out)
	}
	matches := p.Empty() && len(p.Unreachable) == 0
	switch {
	case p.Outage() && !c.AllowOutage:
		return errOutage()
	case c.DetailedExitcode && !matches:
		return cli.ExitCode(cli.ExitChanges)
	}
	return nil
}

func errOutage() error {
	return &object.Error{Code: object.CodeGuard, Message: "the plan causes an outage",
		Hint: "To accept the outages that it shows, add --allow-outage, or approve them when berth apply asks."}
}

func showSaved(w io.Writer, p *machines.Plan, path string) {
	command := fmt.Sprintf("berth apply %q", path)
	if p.Outage() {
		command += " --allow-outage"
	}
	fmt.Fprintf(w, "\nSaved the plan to: %s\n\nTo perform these actions, run:\n    %s\n", path, command)
}

func runShow(s *cli.Session, c *stack.ShowFileCmd) error {
	content, err := readSaved(c.File)
	if err != nil {
		return err
	}
	return show(s, c.PlanFormat, content.Plan, c.File)
}

// show writes a plan in the chosen formats. saved is the file to which it was saved, or empty.
func show(s *cli.Session, f stack.PlanFormat, p *machines.Plan, saved string) error {
	s.ReportFailure = nil // the plan has the reasons for its exit code
	if saved != "" {
		saved = filepath.Base(saved) // its directory is different for other readers
	}
	newPage := func() *planview.Page { return machineview.NewPage(p, saved) }
	if err := f.WriteFiles(newPage, func(w io.Writer) error { return machineview.JSON(w, p) }); err != nil {
		return err
	}
	s.Diagnose(slices.Concat(p.Warnings, p.Refusals))
	switch f.Chosen() {
	case "json":
		return machineview.JSON(s.Stdout, p)
	case "markdown":
		return machineview.Markdown(s.Stdout, p)
	case "github":
		return machineview.Annotations(s.Stdout, p)
	}
	return machineview.Print(s.Stdout, p, s.Style(s.Stdout))
}
