package hcl

import (
	"slices"
	"time"

	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

// TestResult is the cluster of a test at the end of a run.
type TestResult struct {
	Began, Ended time.Time
	Workloads    []object.Workload           // its deployments, stateful sets and jobs
	Activity     map[object.Ref]TestActivity // of a run that advances the clock
}

// TestActivity is what has happened to a workload during a run.
type TestActivity struct {
	MinReplicas, MaxReplicas int
	MinReady                 int
	Decisions                []object.ScaleStatus // that changed the number of pods

	Starts                              []time.Time // of the runs of a job
	Succeeded, Failed, Stopped, Skipped int
}

// The names in result.
var (
	resultKinds     = []string{string(object.KindDeployment), string(object.KindJob), string(object.KindStatefulSet)}
	resultNames     = append(slices.Clone(resultKinds), "time")
	resultWorkloads = []string{"decisions", "max_replicas", "min_ready", "min_replicas", "problem", "ready", "reason", "replicas"}
	resultJobs      = []string{"failed", "runs", "skipped", "starts", "stopped", "succeeded"}
)

// resolveResult checks the names after result, except that of the workload.
func resolveResult(t hcl.Traversal) *hcl.Diagnostic {
	name, at, named := syntax.Step(t, 1)
	if !named {
		return diag.At(t.SourceRange(), "Incomplete reference", "Name a part of the result, such as result.deployment[\"web\"].replicas.")
	}
	if !slices.Contains(resultNames, name) {
		return diag.At(at, "No such value", "A result has no %q.%s", name, diag.Hint(name, resultNames, among(resultNames)))
	}
	known := resultWorkloads
	if name == string(object.KindJob) {
		known = resultJobs
	}
	if a, at, ok := syntax.Step(t, 3); ok && !slices.Contains(known, a) {
		return diag.At(at, "No such value", "The result of a %s has no %q.%s", name, a, diag.Hint(a, known, among(known)))
	}
	return nil
}

// byName returns the workloads of a kind by the names that a test has for them: those that the configuration gives
// them, and otherwise their own. Outside the configuration's namespace, that is NAMESPACE/NAME.
func (x *Trial) byName(kind object.Kind, workloads []object.Workload) map[string]object.Workload {
	out, byRef := map[string]object.Workload{}, map[object.Ref]object.Workload{}
	for _, w := range workloads {
		switch ref := w.Ref(); {
		case ref.Kind != kind:
		case ref.Namespace == x.run.namespace:
			out[ref.Name], byRef[ref] = w, w
		default:
			out[ref.Namespace+"/"+ref.Name], byRef[ref] = w, w
		}
	}
	for name, o := range x.run.workloads(kind) {
		if w := byRef[o.Ref()]; w != nil {
			out[name] = w
		}
	}
	return out
}

// noWorkload returns the error for a name that the cluster of the test does not have.
func (x *Trial) noWorkload(at hcl.Range, kind object.Kind, name string, known map[string]object.Workload) *hcl.Diagnostic {
	if x.run.workloads(kind)[name] != nil {
		return diag.At(at, "Not applied", "The %s %q has not been applied. Add a block given {} to the file, or command = \"apply\" to the run.", kind, name)
	}
	return diag.At(at, "No such object", "The cluster of the test has no %s named %q.%s", kind, name, diag.Hint(name, keys(known), among(keys(known))))
}

// checkResult checks the workload in a reference to result.
func (x *Trial) checkResult(t hcl.Traversal, result *TestResult) *hcl.Diagnostic {
	kind, _, _ := syntax.Step(t, 1)
	name, at, named := syntax.Step(t, 2)
	if t.RootName() != "result" || !named || !slices.Contains(resultKinds, kind) {
		return nil
	}
	if known := x.byName(object.Kind(kind), result.Workloads); known[name] == nil {
		return x.noWorkload(at, object.Kind(kind), name, known)
	}
	return nil
}

// resultValue returns the value of result.
func (x *Trial) resultValue(result *TestResult) cty.Value {
	vals := map[string]cty.Value{"time": timeValue(result.Ended)}
	for _, kind := range resultKinds {
		byName := map[string]cty.Value{}
		for name, w := range x.byName(object.Kind(kind), result.Workloads) {
			if a := result.Activity[w.Ref()]; w.Ref().Kind == object.KindJob {
				byName[name] = a.jobValue()
			} else {
				byName[name] = a.workloadValue(w, result.Began)
			}
		}
		vals[kind] = cty.ObjectVal(byName)
	}
	return cty.ObjectVal(vals)
}

func (a *TestActivity) jobValue() cty.Value {
	starts := cty.ListValEmpty(cty.String)
	if len(a.Starts) > 0 {
		times := make([]cty.Value, len(a.Starts))
		for i, t := range a.Starts {
			times[i] = timeValue(t)
		}
		starts = cty.ListVal(times)
	}
	return cty.ObjectVal(map[string]cty.Value{
		"runs": intValue(len(a.Starts)), "starts": starts,
		"succeeded": intValue(a.Succeeded), "failed": intValue(a.Failed), "stopped": intValue(a.Stopped), "skipped": intValue(a.Skipped),
	})
}

func (a *TestActivity) workloadValue(w object.Workload, began time.Time) cty.Value {
	var last object.ScaleStatus
	if r, _ := w.Rollout(); r.Status.Scale != nil {
		last = *r.Status.Scale
	}
	decisions := make([]cty.Value, len(a.Decisions))
	for i, d := range a.Decisions {
		decisions[i] = cty.ObjectVal(map[string]cty.Value{
			"at": seconds(object.Duration(d.At.Sub(began).Round(time.Millisecond))), "from": intValue(d.From), "to": intValue(d.Replicas), "reason": cty.StringVal(d.Reason),
		})
	}
	want, have := w.Pods()
	return cty.ObjectVal(map[string]cty.Value{
		"replicas": intValue(want), "min_replicas": intValue(a.MinReplicas), "max_replicas": intValue(a.MaxReplicas),
		"ready": intValue(have.Ready), "min_ready": intValue(a.MinReady),
		"decisions": cty.TupleVal(decisions), "reason": cty.StringVal(last.Reason), "problem": cty.StringVal(last.Problem),
	})
}

// withCurrentReplicas returns a context in which the autoscaled workloads of a scope have the numbers of pods that
// they have in the cluster. The configuration does not state one.
func withCurrentReplicas(ctx *hcl.EvalContext, s *scope, workloads []object.Workload) *hcl.EvalContext {
	child := ctx.NewChild()
	child.Variables = map[string]cty.Value{}
	for _, d := range s.decls {
		kind := string(d.info.Kind)
		for _, in := range d.instances {
			a := object.AutoscaleOf(in.object)
			if a == nil {
				continue
			}
			ref := in.object.Ref()
			i := slices.IndexFunc(workloads, func(w object.Workload) bool { return w.Ref() == ref })
			if i < 0 {
				continue
			}
			all, changed := child.Variables[kind]
			if !changed {
				all = ctx.Variables[kind]
			}
			n, _ := workloads[i].Pods()
			child.Variables[kind] = withReplicas(all, ref, a.Limit(n))
		}
	}
	return child
}

// withReplicas sets replicas of one workload in the value of its kind.
func withReplicas(all cty.Value, ref object.Ref, n int) cty.Value {
	out, _ := cty.Transform(all, func(path cty.Path, v cty.Value) (cty.Value, error) { // the function returns no error
		if len(path) == 0 || len(path) > 2 || v.IsMarked() || !v.IsKnown() {
			return v, nil
		}
		vals, _ := entriesOf(v)
		is := func(name, text string) bool {
			return vals[name] != cty.NilVal && vals[name].RawEquals(cty.StringVal(text))
		}
		if vals["replicas"] == cty.NilVal || !is("name", ref.Name) || !is("namespace", ref.Namespace) {
			return v, nil
		}
		vals["replicas"] = intValue(n)
		return cty.ObjectVal(vals), nil
	})
	return out
}

func timeValue(t time.Time) cty.Value { return cty.StringVal(t.UTC().Format(time.RFC3339)) }
