package stack

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/view/planview"
	"github.com/berthdev/berth/hcl"
	"github.com/berthdev/berth/hcl/policy"
)

// PolicyCmd groups the commands for policy files.
type PolicyCmd struct {
	Check PolicyCheckCmd `cmd:"" help:"Check policy files for errors, and optionally check a saved plan against them."`
}

// PolicyCheckCmd is `berth policy check`.
type PolicyCheckCmd struct {
	Files []string `arg:"" type:"path" name:"file" help:"Policy files, or directories that contain *.policy.hcl files."`
	Plan  string   `placeholder:"FILE" type:"path" help:"Saved plan file to check against the policies."`
}

// Run reports all mistakes of the files, or all rules that the plan violates.
func (c *PolicyCheckCmd) Run(s *cli.Session) error {
	list, err := loadPolicies(s, c.Files)
	if err != nil {
		return err
	}
	rules := 0
	for _, p := range list {
		rules += len(p.Rules)
	}
	if c.Plan == "" {
		_, err = fmt.Fprintf(s.Stdout, "%s in %s: no errors.\n", cli.Plural(rules, "rule"), cli.Plural(len(list), "file"))
		return err
	}
	plan, err := cli.ReadPlan(c.Plan)
	if err != nil {
		return err
	}
	if s.Diagnose(planview.Verdicts(localVerdicts(s, plan, list), s.Flags.OverridePolicy)) {
		return cli.ExitCode(cli.ExitPolicy)
	}
	_, err = fmt.Fprintf(s.Stdout, "%s in %s: the plan passes.\n", cli.Plural(rules, "rule"), cli.Plural(len(list), "file"))
	return err
}

// loadPolicies compiles files and the *.policy.hcl files of directories. It prints all their mistakes;
// the error then has only the exit code.
func loadPolicies(s *cli.Session, paths []string) ([]*policy.Policy, error) {
	var files []string
	for _, path := range paths {
		info, err := os.Stat(path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil, &object.Error{Code: object.CodeNotFound, Message: "there is no policy file " + path}
		case err != nil:
			return nil, err
		case !info.IsDir():
			files = append(files, path)
			continue
		}
		found, err := filepath.Glob(filepath.Join(path, "*"+hcl.PolicySuffix))
		if err != nil {
			return nil, err
		}
		if len(found) == 0 {
			return nil, &object.Error{Code: object.CodeNotFound, Message: path + " has no file named *" + hcl.PolicySuffix}
		}
		files = append(files, found...)
	}
	var out []*policy.Policy
	var all object.Diagnostics
	for _, file := range files {
		source, err := hcl.ReadFile(file)
		if err != nil {
			return nil, err
		}
		name := strings.TrimSuffix(strings.TrimSuffix(filepath.Base(file), ".hcl"), ".policy")
		p, found := policy.Compile(name, file, source)
		all = append(all, found...)
		out = append(out, p)
	}
	if s.Diagnose(all) {
		return nil, cli.ExitCode(cli.ExitError)
	}
	return out, nil
}

// localVerdicts evaluates policies for a plan. It warns of those that need more of the forecast than the plan has.
func localVerdicts(s *cli.Session, p *object.Plan, list []*policy.Policy) (verdicts []object.PolicyVerdict) {
	var warnings object.Diagnostics
	for _, x := range list {
		verdicts = append(verdicts, x.Judge(p, "")...)
		if x.Foresees() && p.Forecast.Trimmed() {
			warnings = append(warnings, object.Diagnostic{
				Severity: object.SeverityWarning, Summary: "The policy " + x.Name + " saw only a part of the forecast",
				Detail: "The plan leaves out pods that its author may not read. The masters evaluate installed policies on the whole forecast, and may refuse the plan.",
			})
		}
	}
	s.Diagnose(warnings)
	return verdicts
}

// checkVerdicts prints advisory verdicts and overridden ones as warnings. It returns an error if
// other verdicts refuse the plan.
func checkVerdicts(s *cli.Session, p *object.Plan) error {
	found := planview.Verdicts(p.Verdicts, s.Flags.OverridePolicy)
	s.Diagnose(slices.DeleteFunc(found, func(d object.Diagnostic) bool { return d.Severity == object.SeverityError }))
	return object.Refused(p.Verdicts, s.Flags.OverridePolicy)
}
