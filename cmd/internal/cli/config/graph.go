package config

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/stacks"
	"github.com/berthdev/berth/cmd/internal/version"
	"github.com/berthdev/berth/cmd/internal/view/planview"
	"github.com/berthdev/berth/hcl"
	"github.com/berthdev/berth/planner"
)

// GraphCmd is `berth graph`.
type GraphCmd struct {
	VariableFlags
	AllFlag
	Format string `enum:"text,dot,mermaid,svg" default:"text" placeholder:"FORMAT" help:"Output format: text, dot, mermaid or svg."`
	File   string `arg:"" optional:"" type:"path" help:"Saved plan whose changes to draw. Without one, the whole configuration is drawn, which does not require a cluster."`
}

// Run draws the waves of a rollout.
func (c *GraphCmd) Run(s *cli.Session) error {
	if c.All != "" {
		return c.drawStacks(s)
	}
	if c.File != "" {
		p, err := cli.ReadPlan(c.File)
		if err != nil {
			return err
		}
		return planview.Graph(s.Stdout, p, c.Format)
	}
	cfg, err := loadLocked(s, c.VariableFlags)
	if err != nil {
		return err
	}
	// The plan that creates the whole configuration in an empty cluster.
	empty := state.New().Snapshot()
	d := plan.Desired{Version: version.Current, Stack: cfg.Stack, Objects: cfg.Objects}
	diags, err := expandInstances(empty, &d, cfg, &hcl.Types{})
	if err != nil {
		return err
	}
	d.Objects = withoutDigests(d.Objects)
	p := object.Plan{}
	if !diags.HasErrors() {
		p, diags = planner.Diff(empty, d)
	}
	if diags.HasErrors() {
		s.Diagnose(diags)
		return cli.ExitCode(cli.ExitError)
	}
	return planview.Graph(s.Stdout, &p, c.Format)
}

// drawStacks draws the dependencies between the stacks that --all selects.
func (c *GraphCmd) drawStacks(s *cli.Session) error {
	if c.File != "" {
		return &object.Error{Code: object.CodeInvalid, Message: "--all cannot be combined with a saved plan", Hint: "Omit --all to draw the changes of the plan."}
	}
	r, err := FindAll(s, c.AllFlag, c.VariableFlags)
	if err != nil {
		return err
	}
	configs, err := r.loadAsNew()
	if err != nil {
		return err
	}
	return planview.Graph(s.Stdout, stacks.Graph(configs), c.Format)
}

// withoutDigests returns objects with a constant digest for secret values: only a cluster has the real
// ones, and the graph does not show them.
func withoutDigests(list []plan.Object) []plan.Object {
	list = slices.Clone(list)
	for i := range list {
		secret, ok := list[i].Object.(object.Confidential)
		if !ok {
			continue
		}
		list[i].Object = secret.ReplaceSensitive(func(_ string, v object.Sensitive) object.Sensitive { return v.WithDigest("not compared") })
	}
	return list
}
