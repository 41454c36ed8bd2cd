package object

import (
	"cmp"
	"encoding/json"
	"slices"
)

// OutputTypesSince is the format that brought Output.Type.
const OutputTypesSince = 4

// OutputUse is an output of another stack that a configuration reads with a data block.
type OutputUse struct {
	Stack string `json:"stack"`
	Name  string `json:"name"`
	// Digest is that of the value which was read; see Output.Digest. Only requests and plans have it.
	Digest string `json:"digest,omitempty"`
}

// MissingOutput is an output of another stack that a configuration has looked for and not found. Unlike an
// OutputUse, only requests and plans have it, so it does not restrict what that stack may do.
type MissingOutput struct {
	Stack string `json:"stack"`
	// Name is empty if the configuration has read all outputs. It then stands for all that were not among them.
	Name string `json:"name,omitempty"`
}

// Compare orders missing outputs by stack and name.
func (m MissingOutput) Compare(other MissingOutput) int {
	return cmp.Or(cmp.Compare(m.Stack, other.Stack), cmp.Compare(m.Name, other.Name))
}

// Compare orders uses by stack and name.
func (u OutputUse) Compare(other OutputUse) int {
	return cmp.Or(cmp.Compare(u.Stack, other.Stack), cmp.Compare(u.Name, other.Name))
}

// String returns STACK.NAME.
func (u OutputUse) String() string { return u.Stack + "." + u.Name }

// Digest identifies the value of an output.
func (o Output) Digest() string {
	text, _ := json.Marshal(o.Value) // it was decoded from JSON
	return Digest(string(text))
}

// UseChanges returns the outputs that the stack of a plan begins to read, and those that it no longer reads.
func (p *Plan) UseChanges() (added, removed []OutputUse) {
	return withoutUses(p.Uses, p.UsedBefore), withoutUses(p.UsedBefore, p.Uses)
}

// withoutUses returns the uses of all that are not among some, whatever their digests.
func withoutUses(all, some []OutputUse) []OutputUse {
	known := make(map[string]bool, len(some))
	for _, u := range some {
		known[u.String()] = true
	}
	return slices.DeleteFunc(slices.Clone(all), func(u OutputUse) bool { return known[u.String()] })
}

// ChangesUses reports whether the stack of a plan begins or ceases to read an output.
func (p *Plan) ChangesUses() bool {
	added, removed := p.UseChanges()
	return len(added)+len(removed) > 0
}

// usesFor returns the outputs that a stack reads after the plan. The stack may have had other revisions since
// the plan was made, so only those change that the plan shows.
func (p *Plan) usesFor(stack *Stack) (uses []OutputUse) {
	added, removed := p.UseChanges()
	if stack != nil {
		uses = withoutUses(stack.Spec.Uses, slices.Concat(added, removed))
	}
	for _, u := range added {
		uses = append(uses, OutputUse{Stack: u.Stack, Name: u.Name})
	}
	if len(uses) == 0 {
		return nil
	}
	slices.SortFunc(uses, OutputUse.Compare)
	return uses
}
