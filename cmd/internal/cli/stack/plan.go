package stack

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/config"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/desired"
	"github.com/berthdev/berth/cmd/internal/page"
	"github.com/berthdev/berth/cmd/internal/view/planview"
	"github.com/berthdev/berth/hcl"
	"github.com/berthdev/berth/planner"
)

// PlanFlags are the flags of plan, apply and destroy.
type PlanFlags struct {
	config.VariableFlags
	config.AllFlag
	config.Overrides
	GuardFlags
	lookup.PinFlag
	ImagesFlag
	ConcessionFlags
	Target    []string `complete:"address" placeholder:"ADDRESS" help:"Limit the plan to this object and its dependencies, such as deployment.web. Can be repeated."`
	OnFailure string   `enum:"revert,pause" default:"revert" placeholder:"ACTION" help:"What to do if the rollout fails: revert or pause."`
}

// PlanStackCmd is `berth plan` without an operation.
type PlanStackCmd struct {
	PlanFlags
	PlanOutput
	ExplainFlag
	DataFlags
	Destroy bool `help:"Plan the destruction of all objects in the stack."`
}

// Run makes and prints a plan. If some pods fit on no node the exit code is 6.
func (c *PlanStackCmd) Run(s *cli.Session) error {
	format := c.format()
	s.Annotate = format == "github"
	data, err := c.choice(c.Destroy)
	if err != nil {
		return err
	}
	made, err := planStack(s, c.PlanFlags, c.options(c.GuardFlags, c.PinFlag, c.ExplainFlag), c.Destroy, data, format == "text", nil)
	if err != nil && made != nil { // a condition refuses the plan
		return errors.Join(c.into(made.plan, ""), err)
	}
	if err != nil {
		return err
	}
	return deliver(s, made.plan, c.PlanOutput)
}

// PlanOutput chooses where a plan is written.
type PlanOutput struct {
	PlanFormat
	Out              string `placeholder:"FILE" type:"path" help:"Save the plan to this file, which you can pass to berth apply."`
	DetailedExitcode bool   `help:"Exit with 0 if there are no changes, 1 on an error, and 2 if there are changes."`

	Policy []string `type:"path" placeholder:"FILE" help:"Also check the plan against this policy file, or against the *.policy.hcl files in a directory."`

	Expire object.Duration `placeholder:"DURATION" help:"How long the saved plan remains valid, such as 24h. The maximum is 2160h. Default: 168h (one week)."`

	allowOutage bool // only plan drain has the flag
}

// deliver saves and prints a sealed plan, and returns the exit code for its result.
func deliver(s *cli.Session, p *object.Plan, o PlanOutput) error {
	if o.Out != "" {
		if err := writePlan(o.Out, p); err != nil {
			return err
		}
	}
	p, err := checkLocally(s, p, o.Policy)
	if err != nil {
		return err
	}
	if err := o.into(p, o.Out); err != nil {
		return err
	}
	if err := showPlan(s, o.format(), p); err != nil {
		return err
	}
	if err := showExplanation(s, o.format(), p); err != nil {
		return err
	}
	showLack(s, o.format(), p, "You")
	if o.format() == "text" && o.Out != "" && !p.Empty() {
		showSaved(s, p, o.Out)
	}
	if p.Remedy != "" {
		fmt.Fprintf(s.Stderr, "\n%s\n", p.Remedy)
	}
	switch {
	case len(p.Broken) > 0:
		s.PrintError(object.Broken(p.Broken))
		return cli.ExitCode(cli.ExitPolicy)
	case showRefusal(s, p):
		return cli.ExitCode(cli.ExitPolicy)
	case len(p.Undecided()) > 0:
		return checkDataChoice(s, p)
	case len(p.Forecast.Unplaced) > 0:
		return cli.ExitCode(cli.ExitUnplaceable)
	case planview.IsBlocked(p) && (!o.allowOutage || len(p.Forecast.Blocked) > 0):
		return cli.ExitCode(cli.ExitPolicy)
	case p.Forecast.Outcome == planner.OutcomeFailed:
		return cli.ExitCode(cli.ExitFailed)
	case o.DetailedExitcode && !p.Empty():
		return cli.ExitCode(cli.ExitChanges)
	}
	return nil
}

// showSaved prints where a plan was saved, and how to apply it unless it is refused.
func showSaved(s *cli.Session, p *object.Plan, file string) {
	fmt.Fprintf(s.Stdout, "\nSaved the plan to: %s\n", file)
	if checkForecast(&object.ApplyRequest{Plan: *p}) == nil && len(p.Broken) == 0 && len(p.Undecided()) == 0 && !planview.IsBlocked(p) && object.Refused(p.Verdicts, s.Flags.OverridePolicy) == nil {
		fmt.Fprintf(s.Stdout, "\nTo perform exactly these actions, run:\n    berth apply %q\n", file)
	}
}

// PlanFormat chooses how a plan is printed.
type PlanFormat struct {
	cli.JSONFlag
	Format   string `enum:"text,json,markdown,github" default:"text" placeholder:"FORMAT" help:"Output format: text, json, markdown (for a pull request comment) or github (annotations for GitHub Actions)."`
	JSONInto string `name:"json-into" placeholder:"FILE" type:"path" help:"Also write the plan as JSON to this file."`
	HTMLInto string `name:"html-into" placeholder:"FILE" type:"path" help:"Also write the plan to this file as an HTML page, for reviewers who do not have berth."`
}

// format returns the output format; --json is short for --format json.
func (f PlanFormat) format() string {
	if f.JSON {
		return "json"
	}
	return f.Format
}

// into writes the JSON file and the page, if requested. saved is the file to which the plan was
// saved, or empty.
func (f PlanFormat) into(p *object.Plan, saved string) error {
	if f.HTMLInto != "" {
		if saved != "" {
			saved = filepath.Base(saved) // its directory is different for other readers
		}
		if err := cli.WriteWithMode(f.HTMLInto, cli.PublicFile, func(w io.Writer) error { return page.Plan(w, planview.NewPage(p, saved)) }); err != nil {
			return err
		}
	}
	if f.JSONInto == "" {
		return nil
	}
	return cli.WriteNamed(f.JSONInto, func(w io.Writer) error { return planview.JSON(w, p) })
}

// showPlan prints a complete plan. Its warnings were printed when it was made.
func showPlan(s *cli.Session, format string, p *object.Plan) error {
	switch format {
	case "json":
		return planview.JSON(s.Stdout, p)
	case "markdown":
		return planview.Markdown(s.Stdout, p)
	case "github":
		return planview.Annotations(s.Stdout, p)
	}
	return planview.Print(s.Stdout, p, s.Style(s.Stdout))
}

// showLack prints what its author lacks to apply the plan. The other formats contain that.
func showLack(s *cli.Session, format string, p *object.Plan, author string) {
	if l := p.Lack(); l.Expected && format == "text" {
		fmt.Fprintf(s.Stdout, "\n%s\n", l.Text)
	}
	s.Diagnose(p.LackWarning(author))
}

func writePlan(file string, p *object.Plan) error {
	return cli.WriteNamed(file, func(w io.Writer) error { return planner.WritePlan(w, p) })
}

// planned is a sealed plan with what is needed to apply it.
type planned struct {
	plan    *object.Plan
	secrets map[string]string // the plain values of its secrets, by digest
	client  *client.Client
}

// planStack loads the configuration and requests a sealed plan with its forecast. data is
// plan.Desired.Data. If a condition of the configuration fails it returns both the plan and an
// error; such a plan must not be applied. With show it is printed.
func planStack(s *cli.Session, f PlanFlags, o plan.Options, destroy bool, data string, show bool, before beforePlan) (*planned, error) {
	if err := f.promote(&o); err != nil {
		return nil, err
	}
	o.Concessions = f.concessions()
	r := &plan.Request{Options: o}
	var configs []*hcl.Configuration
	var err error
	if f.All != "" {
		r.Stacks, configs, err = desiredOfAll(s, f, destroy, before)
	} else {
		r.Desired, configs, err = desiredOfOne(s, f, destroy)
	}
	if err != nil {
		return nil, err
	}
	var secrets []plan.SecretValue
	for _, d := range r.Configured() {
		d.Destroy, d.Data, d.Targets, d.OnFailure = destroy, data, f.Target, f.OnFailure
		secrets = append(secrets, d.Secrets...)
	}
	cl, err := s.Connect()
	if err != nil {
		return nil, err
	}
	p, err := makePlan(s, cl, r)
	if err != nil {
		return nil, err
	}
	out := &planned{client: cl, plan: p}
	if len(configs) > 0 {
		err = planConditions(s, configs, r, out, show)
		out.plan.Variables, out.secrets = variablesOf(configs), desired.Secrets(out.plan, secrets)
	}
	if f.All != "" {
		out.plan.Root, _ = filepath.Abs(f.Root(s)) // without it, apply needs --all, too
	}
	return out, err
}

// desiredOfOne returns the desired state of the stack in the directory of -C, with its configuration if that
// had to be evaluated.
func desiredOfOne(s *cli.Session, f PlanFlags, destroy bool) (*plan.Desired, []*hcl.Configuration, error) {
	if destroy {
		if d, err := stackToDestroy(s, f); d != nil || err != nil {
			return d, nil, err
		}
	}
	cfg, err := config.LoadAs(s, f.VariableFlags, f.Overrides)
	if err != nil {
		return nil, nil, err
	}
	d := desired.Of(cfg)
	return &d, []*hcl.Configuration{cfg}, nil
}

// variablesOf returns the digests of the variables of configurations. Of those with one name the first counts.
func variablesOf(configs []*hcl.Configuration) map[string]string {
	out := map[string]string{}
	for _, c := range slices.Backward(configs) {
		maps.Copy(out, c.Variables)
	}
	return out
}

// makePlan requests a plan from the masters, and prints its warnings.
func makePlan(s *cli.Session, cl *client.Client, r *plan.Request) (*object.Plan, error) {
	if s.Simulated() {
		fmt.Fprintln(s.Stderr, "Note: this cluster is simulated. No container runs, and no image is pulled.")
		r.Options.PinImages = plan.PinOff
	}
	p, err := cl.MakePlan(s.Ctx, r, lookup.AskRegistries(s.Ctx))
	if object.IsCode(err, object.CodeInvalid) && strings.Contains(err.Error(), "unknown field") && r.Unbind() { // config.Load has checked the binding
		p, err = cl.MakePlan(s.Ctx, r, lookup.AskRegistries(s.Ctx))
	}
	if e := new(object.Error); errors.As(err, &e) && e.Code == object.CodeInvalid && len(e.Diagnostics) > 0 {
		s.Diagnose(e.Diagnostics)
		return nil, cli.ExitCode(cli.ExitError)
	}
	if err != nil {
		return nil, err
	}
	s.Diagnose(slices.Clone(p.Warnings)) // the plan's own warnings are sealed
	return p, nil
}

// options returns the options of a request for a plan.
func (o PlanOutput) options(g GuardFlags, pin lookup.PinFlag, explain ExplainFlag) plan.Options {
	return plan.Options{Guards: g.guards(), Lifetime: o.Expire, Explain: explain.Explain, PinImages: pin.PinImages}
}

// stackName returns the value of the flag, or else the stack of the configuration.
func stackName(s *cli.Session, flag string) (string, error) {
	if flag != "" {
		return flag, nil
	}
	const choose = "Choose the stack with --stack."
	id, ok := s.Identity()
	if !ok {
		return "", &object.Error{Code: object.CodeInvalid, Message: "there is no configuration in " + s.Flags.Chdir,
			Hint: "Choose its directory with -C, or the stack with --stack."}
	}
	if id.StackErr != nil {
		return "", s.Undetermined("stack", id.StackErr, choose)
	}
	if err := s.CheckBinding(id, choose); err != nil {
		return "", err
	}
	return id.Stack, announce(s, id)
}
