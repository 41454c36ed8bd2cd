package stack

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/alecthomas/kong"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/config"
	"github.com/berthdev/berth/cmd/internal/image/delivery"
)

// ApplyCmd is `berth apply`.
type ApplyCmd struct {
	AutoApprove bool `help:"Skip the interactive approval."`
	PlanFlags
	ApplyFlags
	DataFlags
	AllowFlags
	PipelineFlags
	BuildFlags
	MachineFlags
	Plan        string `arg:"" optional:"" type:"path" help:"Saved plan file to apply. Without one, Berth creates a plan and asks for approval."`
	AllowOutage bool   `group:"emergencies" help:"Leave a service without pods, or remove the primary or the majority of a stateful set. Apply the saved plan of a drain even if it causes an outage, or some pods cannot be scheduled on any node. For machines, accept the outages in the plan without being asked."`
	Destroy     bool   `group:"destroy" help:"Destroy all objects in the stack, as berth destroy does."`

	givesOnFailure bool // the value of --on-failure is not just its default
	images         *delivery.Delivery
}

// BeforeApply is a hook of the parser. It notes whether the command line has --on-failure.
func (c *ApplyCmd) BeforeApply(line *kong.Context) error {
	c.givesOnFailure = slices.ContainsFunc(line.Path, func(p *kong.Path) bool { return p.Flag != nil && p.Flag.Name == "on-failure" })
	return nil
}

// Run applies a plan and follows the rollout to its end, unless detached.
func (c *ApplyCmd) Run(s *cli.Session) (err error) {
	s.Accept(object.FindingOutage, c.AllowOutage)
	s.Accept(object.FindingData, c.DestroyData)
	if c.images, err = c.newDelivery(s, c.PromotionFlags, c.Plan, true); err != nil {
		return reportResult(s, refusal(err), c.ApplyFlags)
	}
	defer c.images.Close()
	s.Sources.Omit(c.JSONInto, c.ReleaseInto)
	if err := c.checkEnvironment(s); err != nil {
		return reportResult(s, refusal(err), c.ApplyFlags)
	}
	if c.Plan == "" && (c.Environment != "" || c.IfLatest != "") {
		return c.applyEnvironment(s)
	}
	err = runApply(s, c.ApplyFlags, c.prepare)
	if err == nil && c.endsPreview(s) {
		return purgePreview(s)
	}
	return err
}

func (c *ApplyCmd) checkEnvironment(s *cli.Session) error {
	switch {
	case c.Plan != "" && c.PipelineFlags != PipelineFlags{}:
		return &object.Error{Code: object.CodeInvalid, Message: "--if-latest and --release-into take no saved plan"}
	case c.ReleaseInto != "" && c.Environment == "":
		return &object.Error{Code: object.CodeInvalid, Message: "--release-into needs --all and --environment"}
	case c.NeedsConfiguration():
		return config.RequireEnvironment(s, true)
	}
	return nil
}

// endsPreview reports whether the command destroys a whole preview with its data, and waits for that.
func (c *ApplyCmd) endsPreview(s *cli.Session) bool {
	destroysEverything := c.Destroy && c.DestroyData && len(c.Target) == 0
	return s.Environment.IsPreview() && destroysEverything && !c.Detach
}

// Init is config.ApplyStack, for berth init.
func Init(s *cli.Session, autoApprove bool) error {
	return (&ApplyCmd{AutoApprove: autoApprove, PlanFlags: PlanFlags{OnFailure: "revert"}}).Run(s)
}

// prepare makes the plan, or reads the saved one.
func (c *ApplyCmd) prepare(s *cli.Session) (*applyJob, error) {
	data, err := c.choice(c.Destroy || c.Plan != "")
	if err != nil {
		return nil, err
	}
	job, err := c.planned(s, data)
	if err != nil {
		return nil, err
	}
	job.joinsUnfinished = true
	job.purges = c.endsPreview(s)
	job.images = c.images
	job.unchanged = "\nApply complete! Resources: 0 added, 0 changed, 0 destroyed."
	if p := &job.request.Plan; p.Cause == "destroy" && p.Empty() {
		job.unchanged = keptVolumesNote(s, job.client, p) + "\nDestroy complete! Resources: 0 destroyed."
	}
	c.allow(job)
	job.request.AllowOutage = c.AllowOutage && shrinksTooFar(&job.request.Plan)
	if o := job.request.Plan.Operation; c.AllowOutage && o != nil && o.Name == object.OperationDrain {
		job.request.AllowOutage, job.request.AllowUnplaced = true, true
	}
	return job, nil
}

func (c *ApplyCmd) planned(s *cli.Session, data string) (*applyJob, error) {
	if c.Plan != "" {
		return c.saved(s, data)
	}
	var waited time.Duration
	var before beforePlan
	if c.Environment == "" { // the plan of an environment shows which sequences it needs
		before = awaitSequences(s, c.ApplyFlags, &waited)
	}
	made, err := planStack(s, c.PlanFlags, c.images, plan.Options{Guards: c.guards(), PinImages: c.PinImages}, c.Destroy, data, !c.JSON, before)
	if err != nil {
		return nil, err
	}
	p := made.plan
	job := &applyJob{client: made.client, request: object.ApplyRequest{Plan: *p, Secrets: neededSecrets(p, made.secrets)}, show: true, waited: waited, builds: made.builds}
	job.directories = map[string]string{}
	for _, cfg := range made.configs {
		job.directories[cfg.Stack] = cfg.Source.Path
	}
	switch {
	case c.AutoApprove:
	case c.Destroy:
		job.question, job.detail = fmt.Sprintf("Do you really want to destroy all of %s?", stacksOf(p)), "berth rollback can create the objects again, but not the files that their pods have written outside volumes."
	default:
		job.question = fmt.Sprintf("Do you want to perform these actions on %s?", stacksOf(p))
	}
	return job, nil
}

func (c *ApplyCmd) saved(s *cli.Session, data string) (*applyJob, error) {
	if c.Overrides != (config.Overrides{}) {
		return nil, &object.Error{Code: object.CodeInvalid, Message: "a saved plan cannot be changed", Hint: "Give --stack and --namespace to berth plan."}
	}
	if len(c.Target) > 0 || c.Images != "" || c.Destroy {
		return nil, &object.Error{Code: object.CodeInvalid, Message: "a saved plan cannot be changed", Hint: "Give --target, --images and --destroy to berth plan."}
	}
	if c.EnvironmentFlags != (EnvironmentFlags{}) {
		return nil, &object.Error{Code: object.CodeInvalid, Message: "a saved plan cannot be changed", Hint: "Give --environment to berth plan."}
	}
	if c.ConcessionFlags != (ConcessionFlags{}) {
		return nil, &object.Error{Code: object.CodeInvalid, Message: "a saved plan cannot be changed", Hint: "Give --stop-first and --skip-steps to berth plan."}
	}
	if c.Parallelism != nil {
		return nil, &object.Error{Code: object.CodeInvalid, Message: "a saved plan cannot be changed", Hint: "Give --parallelism to berth plan, because the forecast depends on it."}
	}
	p, secrets, cl, err := savedPlan(s, c.Plan, c.PlanFlags)
	if err != nil {
		return nil, err
	}
	if e := s.Environment; e != nil && !slices.Equal(p.Stacks(), []string{e.Identity.Stack}) {
		return nil, object.Errorf(object.CodeInvalid, object.Ref{}, "the saved plan is for %s, and not for the environment %s", stacksOf(p), e.Name)
	}
	hasRollout := !p.Empty() && p.Operation == nil
	if planned := cmp.Or(p.OnFailure, "revert"); hasRollout && c.givesOnFailure && c.OnFailure != planned {
		// Released clients accept the flag here, so it is no error.
		fmt.Fprintf(s.Stderr, "Warning: the saved plan keeps its setting --on-failure %s. To change it, give that flag to berth plan.\n", planned)
	}
	p.Context = cl.Context()
	c.images.Cluster = cl
	job := &applyJob{client: cl, request: object.ApplyRequest{Plan: *p, Secrets: neededSecrets(p, secrets), Guards: c.guards()}, show: p.Empty(), saved: true}
	acceptsFindings := data == object.DataDestroy && p.Cause != "destroy" && slices.Contains(consentTo(s, p), object.FindingData)
	if !p.Empty() && data != "" && data != p.Data && !acceptsFindings {
		if data == object.DataDestroy || p.Data != "" || p.Cause != "destroy" {
			return nil, &object.Error{Code: object.CodeInvalid, Message: "a saved plan cannot be changed, and this one " + describeData(p), Hint: "Give --destroy-data or --keep-data to berth plan --destroy."}
		}
		job.keepsData = true
	}
	if p.Restore != nil {
		job.request.Sealed, err = sealedValues(p)
	}
	return job, err
}

// describeData returns what a plan does with data, to follow "this one".
func describeData(p *object.Plan) string {
	switch {
	case p.Cause != "destroy":
		return "destroys no stack"
	case p.Data == object.DataDestroy:
		return "destroys the data"
	}
	return "keeps the data"
}

// DestroyCmd is `berth destroy`.
type DestroyCmd struct {
	AutoApprove bool `help:"Skip the interactive approval."`
	PlanFlags
	ApplyFlags
	DataFlags
	AllowFlags
	AllowOutage bool `group:"emergencies" help:"Destroy the stack even if a service or route of another stack loses its last pod."`
}

// Run runs apply --destroy.
func (c *DestroyCmd) Run(s *cli.Session) error {
	return (&ApplyCmd{PlanFlags: c.PlanFlags, ApplyFlags: c.ApplyFlags, DataFlags: c.DataFlags, AllowFlags: c.AllowFlags, AutoApprove: c.AutoApprove, AllowOutage: c.AllowOutage, Destroy: true}).Run(s)
}
