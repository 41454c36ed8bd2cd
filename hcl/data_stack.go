package hcl

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"
	ctyjson "github.com/zclconf/go-cty/cty/json"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

// NotKnown stands for something that only a cluster could say. Options.Read may return it as its error, or as
// the value of an output of a stack. What depends on it is then not checked, as without Options.Read.
type NotKnown struct{}

func (NotKnown) Error() string { return "the value is not known without a cluster" }

// stackAttributes are the attributes of a data block that reads a stack.
var stackAttributes = []string{"name", "outputs"}

// outputReference is a reference to one output of a stack, or to all of them if the name is empty.
type outputReference struct {
	name string
	at   hcl.Range
}

// noteOutput notes which output a traversal refers to. next is the position of the step after the data block.
func (d *datum) noteOutput(t hcl.Traversal, next int) {
	if attribute, _, ok := syntax.Step(t, next); !ok || attribute == "outputs" {
		name, _, _ := syntax.Step(t, next+1)
		d.noting.Lock()
		defer d.noting.Unlock()
		d.outputs = append(d.outputs, outputReference{name, t.SourceRange()})
	}
}

// stackValue returns the value of a stack that was read. Sensitive outputs are missing, since the masters do
// not have their values.
func (x *reader) stackValue(s *object.Stack) cty.Value {
	outputs := map[string]cty.Value{}
	for name, o := range s.Spec.Outputs {
		if _, unknown := o.Value.(NotKnown); unknown {
			outputs[name] = cty.DynamicVal
			x.incomplete.Store(true)
		} else if text, err := json.Marshal(o.Value); err == nil && !o.Sensitive {
			var v ctyjson.SimpleJSONValue
			if v.UnmarshalJSON(text) == nil {
				outputs[name] = withSets(v.Value, o.Type)
			}
		}
	}
	return cty.ObjectVal(map[string]cty.Value{"name": cty.StringVal(s.Name), "outputs": cty.ObjectVal(outputs)})
}

// typeWithSets returns the object.Output.Type for a value.
func typeWithSets(v cty.Value) string {
	for _, part := range cty.DeepValues(v) {
		if part.Type().IsSetType() {
			text, _ := ctyjson.MarshalType(v.Type()) // the value has been encoded already
			return string(text)
		}
	}
	return ""
}

// withSets restores the sets in a value that was read from JSON.
func withSets(v cty.Value, outputType string) cty.Value {
	if t, err := ctyjson.UnmarshalType([]byte(outputType)); err == nil {
		if typed, err := convert.Convert(v, t); err == nil {
			return typed
		}
	}
	return v
}

// stackData returns the data blocks that have read stacks, here and in modules.
func (r *run) stackData() []*datum {
	out := slices.DeleteFunc(slices.Clone(r.readings), func(d *datum) bool { return len(d.stacks) == 0 })
	for _, m := range r.instances() {
		out = append(out, m.stackData()...)
	}
	return out
}

// usedOutputs returns the outputs of other stacks that the configuration refers to.
func (r *run) usedOutputs() (uses []object.OutputUse) {
	for _, d := range r.stackData() {
		for _, s := range d.stacks {
			for name, o := range s.Spec.Outputs {
				if !o.Sensitive && slices.ContainsFunc(d.outputs, func(x outputReference) bool { return x.name == name || x.name == "" }) {
					uses = append(uses, object.OutputUse{Stack: s.Name, Name: name, Digest: o.Digest()})
				}
			}
		}
	}
	slices.SortFunc(uses, object.OutputUse.Compare)
	return slices.Compact(uses)
}

// missingOutputs returns the outputs that the configuration refers to and that their stacks do not provide.
func (r *run) missingOutputs() (missing []object.MissingOutput) {
	for _, d := range r.stackData() {
		for _, s := range d.stacks {
			for _, ref := range d.outputs {
				if o, ok := s.Spec.Outputs[ref.name]; !ok || o.Sensitive {
					missing = append(missing, object.MissingOutput{Stack: s.Name, Name: ref.name})
				}
			}
		}
	}
	slices.SortFunc(missing, object.MissingOutput.Compare)
	return slices.Compact(missing)
}

// explainMissingOutputs rewords the errors about outputs that a stack lacks. They come from the evaluation,
// and not from the references alone, so that try and can work.
func (r *run) explainMissingOutputs() {
	for _, d := range r.stackData() {
		for _, ref := range d.outputs {
			i := slices.IndexFunc(d.stacks, func(s *object.Stack) bool { o, ok := s.Spec.Outputs[ref.name]; return !ok || o.Sensitive })
			if ref.name == "" || i < 0 {
				continue
			}
			for j, x := range r.diags {
				if x.Subject != nil && x.Subject.Overlaps(ref.at) && (x.Summary == "Unsupported attribute" || x.Summary == "Invalid index") {
					r.diags[j] = r.missingOutput(ref, d.stacks[i])
					r.diags[j].Extra = x.Extra
				}
			}
		}
	}
}

func (r *run) missingOutput(ref outputReference, s *object.Stack) *hcl.Diagnostic {
	names := keys(s.Spec.Outputs)
	switch {
	case s.Spec.Outputs[ref.name].Sensitive:
		return diag.At(ref.at, "Sensitive output", "The output %q of the stack %s is sensitive, and the cluster does not store its value. Let that stack declare a secret with the value, and read it with a data \"secret\" block.", ref.name, s.Name)
	case r.opts.Disabled != nil && r.opts.Disabled(s.Name):
		return diag.At(ref.at, "No such output", "The stack %s is disabled, so it has no output %q. Set enabled = true in its berth block, remove this reference, or give it a fallback with try.", s.Name, ref.name)
	case len(names) == 0:
		return diag.At(ref.at, "No such output", "The stack %s has no output %q, and no other one that you may see. Apply it first, or plan both stacks with --all.", s.Name, ref.name)
	}
	return diag.At(ref.at, "No such output", "The stack %s has no output %q.%s", s.Name, ref.name, diag.Hint(ref.name, names, "It has: "+strings.Join(names, ", ")+"."))
}

// IsStack reports whether a directory has a configuration with a berth block. That is assumed of one whose
// files cannot be parsed. hasFiles reports whether it has configuration files at all.
func IsStack(dir string) (is, hasFiles bool) {
	if sources, wrong := sourcesOf(dir, dir, nil); len(sources) == 0 {
		return len(wrong) > 0, false
	}
	bodies := newRun(dir, Options{}).read()
	return bodies == nil || slices.ContainsFunc(bodies, func(b syntax.Body) bool {
		return slices.ContainsFunc(b.Blocks, func(k syntax.Block) bool { return k.Kind == "berth" })
	}), true
}
