package config

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/hcl"
	"github.com/berthdev/berth/hcl/policy"
)

// testAuthor is the author of plans in tests, for the rules of policies.
const testAuthor = "test"

// testPolicies returns the policies in a directory, which apply to its tests.
func testPolicies(dir string) (out []*policy.Policy, diags object.Diagnostics) {
	files, err := filepath.Glob(filepath.Join(dir, "*"+hcl.PolicySuffix))
	for _, file := range files {
		var source []byte
		if source, err = hcl.ReadFile(file); err != nil {
			break
		}
		p, found := policy.Compile(strings.TrimSuffix(filepath.Base(file), hcl.PolicySuffix), file, source)
		diags = append(diags, found...)
		out = append(out, p)
	}
	if err != nil {
		diags = append(diags, object.Diagnostic{Severity: object.SeverityError, Summary: "Cannot read a policy", Detail: err.Error() + "."})
	}
	return out, diags
}

// evaluatePolicies returns the verdicts on a run's plan: of the policies in the directory, and of
// those in the test's cluster.
func (t *testRunner) evaluatePolicies(p *object.Plan) []object.PolicyVerdict {
	checked := *p
	if p.Operation != nil {
		if !p.Operation.Applicable() {
			return nil // such a plan is only a forecast
		}
		checked.Changes = t.cluster.operationChanges(p)
	}
	var out []object.PolicyVerdict
	own := map[string]bool{}
	for _, x := range t.policies {
		own[x.Name] = true
		out = append(out, x.Judge(&checked, testAuthor)...)
	}
	var others []*object.Policy
	for x := range state.All[*object.Policy](t.cluster.store.Snapshot(), object.KindPolicy) {
		if !own[x.Name] { // usually from the same file
			others = append(others, x)
		}
	}
	return append(out, t.engine.Judge(others, &checked, testAuthor)...)
}

// operationChanges returns the changes of an operation in the form of a plan.
func (w *testCluster) operationChanges(p *object.Plan) []object.PlannedChange {
	v := w.store.Snapshot()
	c, err := p.Operation.Changeset(v.Get, w.now)
	if err != nil {
		return nil // reported as the operation's own error
	}
	var out []object.PlannedChange
	for _, x := range c.Changes {
		if before, ok := v.Get(x.Ref); ok {
			out = append(out, object.PlannedChange{Ref: x.Ref, Address: x.Ref.Address(), Actions: []string{object.ActionUpdate}, Wave: 1, Before: object.Any{Object: before}, After: x.Object})
		}
	}
	return out
}

// checkRefusals compares the policies that refuse a run with the expected ones. stopped is true
// after an expected refusal: the plan is then not applied.
func (t *testRunner) checkRefusals(run *hcl.TestRun, p *object.Plan, add func(summary, detail string)) (stopped bool, found object.Diagnostics) {
	refused := make([]bool, len(run.ExpectRefusals))
	var rest []object.PolicyVerdict
	var unexpected []string
	for _, x := range t.evaluatePolicies(p) {
		expected := false
		for i, name := range run.ExpectRefusals {
			if x.Enforcement != object.PolicyAdvisory && (name == x.Policy || name == x.Policy+"."+x.Rule) {
				refused[i], expected = true, true
			}
		}
		if stopped = stopped || expected; expected {
			continue
		}
		rest = append(rest, x)
		unexpected = append(unexpected, fmt.Sprintf("%s.%s (%s)", x.Policy, x.Rule, x.Enforcement))
	}
	found = object.Judged(rest)
	p.Verdicts = rest // what was not expected
	for i, name := range run.ExpectRefusals {
		if refused[i] {
			continue
		}
		detail := fmt.Sprintf("%s was expected to refuse this, but did not.", name)
		if known := t.unknownPolicy(name); known != "" {
			detail = known
		} else if len(unexpected) > 0 {
			slices.Sort(unexpected)
			detail += " Only these have a verdict: " + strings.Join(slices.Compact(unexpected), ", ") + ". Advisory rules refuse nothing."
		}
		add("Missing expected refusal", detail)
	}
	return stopped, found
}

// unknownPolicy returns a message if there is no such policy or rule, or "".
func (t *testRunner) unknownPolicy(name string) string {
	var names []string
	for _, x := range t.policies {
		names = append(names, x.Name)
		for i := range x.Rules {
			names = append(names, x.Name+"."+x.Rules[i].Name)
		}
	}
	for x := range state.All[*object.Policy](t.cluster.store.Snapshot(), object.KindPolicy) {
		names = append(names, x.Name)
		if compiled, _ := policy.Compile(x.Name, x.Name+hcl.PolicySuffix, []byte(x.Spec.Source)); compiled != nil {
			for i := range compiled.Rules {
				names = append(names, x.Name+"."+compiled.Rules[i].Name)
			}
		}
	}
	if slices.Contains(names, name) {
		return ""
	}
	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) == 0 {
		return fmt.Sprintf("There is no policy %s: no file *%s is here, and the test's cluster has none.", name, hcl.PolicySuffix)
	}
	return fmt.Sprintf("There is no policy or rule %s. %s", name, lookup.Suggest(name, names))
}
