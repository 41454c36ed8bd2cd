package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// Values of Options.PinImages.
const (
	PinAuto    = "auto"
	PinCluster = "cluster"
	PinOff     = "off"
)

// Check returns an error with all mistakes of a request that show without the cluster's state.
func (r *Request) Check() error {
	c := checker{}
	parts := 0
	for _, set := range []bool{r.Desired != nil, len(r.Stacks) > 0 || r.Environment != nil, r.Ownership != nil, r.Revision != nil, r.Rollback != nil, r.Restore != nil, r.Operation != nil} {
		if set {
			parts++
		}
	}
	if parts != 1 {
		return &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("the request has %d of desired, stacks, ownership, revision, rollback, restore and operation", parts), Hint: "Give exactly one."}
	}
	c.oneOf("options.pin_images", r.Options.PinImages, "", PinAuto, PinCluster, PinOff)
	c.images(r)
	c.builds(r)
	if n := r.Options.Parallelism; n < 0 {
		c.add("options.parallelism", "cannot be %d: it is 1 or more", n)
	}
	switch {
	case r.Desired != nil:
		c.desired("desired", r.Desired, "", "apply", "destroy")
	case r.Environment != nil:
		c.environment(r.Environment, r.Stacks)
		c.stacks(r.Stacks)
	case r.Rollback != nil:
		c.rollback(r.Rollback)
	case len(r.Stacks) > 0:
		c.stacks(r.Stacks)
	case r.Ownership != nil:
		c.ownership(r.Ownership)
	case r.Revision != nil:
		c.name("revision.stack", r.Revision.Stack)
	case r.Restore != nil:
		if len(r.Restore.Stacks) == 0 {
			c.add("restore.stacks", "is empty: there is nothing to restore")
		}
		for i := range r.Restore.Stacks {
			c.desired(fmt.Sprintf("restore.stacks[%d].desired", i), &r.Restore.Stacks[i].Desired, "", object.CauseRestore)
		}
	}
	if len(c) == 0 {
		return nil
	}
	return &object.Error{Code: object.CodeInvalid, Message: strings.Join(c, "; ")}
}

// checker collects mistakes.
type checker []string

func (c *checker) add(field, format string, args ...any) {
	if len(*c) < 20 {
		*c = append(*c, field+" "+fmt.Sprintf(format, args...))
	}
}

func (c *checker) name(field, name string) {
	if !object.IsName(name) {
		c.add(field, "%.80q is not a name: use lower-case letters, digits and hyphens, begin and end with a letter or digit, and use at most 63 characters", name)
	}
}

func (c *checker) oneOf(field, value string, allowed ...string) {
	if slices.Contains(allowed, value) {
		return
	}
	named := slices.DeleteFunc(slices.Clone(allowed), func(x string) bool { return x == "" })
	c.add(field, "cannot be %.80q: it is %s", value, strings.Join(named, " or "))
}

func (c *checker) desired(field string, d *Desired, causes ...string) {
	c.name(field+".stack", d.Stack)
	c.oneOf(field+".cause", d.Cause, causes...)
	c.oneOf(field+".on_failure", d.OnFailure, "", "revert", "pause")
	c.oneOf(field+".data", d.Data, "", object.DataKeep, object.DataDestroy)
	if d.Target < 0 {
		c.add(field+".target", "cannot be %d: it is the number of a revision", d.Target)
	}
	for i, m := range d.Imports {
		if (m.Volume != nil || m.Empty || !m.From.IsZero()) && m.Ref.Kind != object.KindVolume {
			c.add(fmt.Sprintf("%s.imports[%d].volume", field, i), "is only for volumes, not for %s", m.Ref)
		}
	}
	c.moves(field, d.Moves)
}

// images checks the digests that a request prescribes.
func (c *checker) images(r *Request) {
	if len(r.Options.Images) > 0 && (r.Ownership != nil || r.Revision != nil || r.Rollback != nil || r.Restore != nil || r.Operation != nil) {
		c.add("options.images", "is only for the desired states of configurations")
	}
	if err := CheckDigests(r.Options.Images); err != nil {
		c.add("options.images", "is invalid: %v", err)
	}
}

// MaxStacks is the largest number of stacks in one request.
const MaxStacks = 1000

// stacks checks the desired states of a plan of several stacks.
func (c *checker) stacks(all []Desired) {
	if len(all) > MaxStacks {
		c.add("stacks", "has %d stacks, and may have %d", len(all), MaxStacks)
		return
	}
	seen := map[string]bool{}
	for i := range all {
		d, field := &all[i], fmt.Sprintf("stacks[%d]", i)
		c.desired(field, d, "", "apply", "destroy")
		switch first := &all[0]; {
		case seen[d.Stack]:
			c.add(field+".stack", "is %.80q again", d.Stack)
		case len(d.Targets) > 0 || d.Target != 0:
			c.add(field, "cannot have targets: a plan of several stacks is one of whole stacks")
		case d.Cause != first.Cause || d.Destroy != first.Destroy || d.Data != first.Data || d.OnFailure != first.OnFailure:
			c.add(field, "must have the same cause, destroy, data and on_failure as the first stack")
		}
		seen[d.Stack] = true
	}
}

// ownership checks a request that may only change what a stack owns.
func (c *checker) ownership(d *Desired) {
	c.desired("ownership", d, "mv", "rm", "import")
	if len(d.Objects)+len(d.Targets)+len(d.Outputs)+len(d.Uses)+len(d.MissingOutputs)+len(d.Secrets) > 0 || d.Destroy || d.Data != "" || d.Target != 0 {
		c.add("ownership", "can have moves, removals and imports, and nothing else that changes a stack; use desired for that")
	}
	if len(d.Moves)+len(d.Removals)+len(d.Imports) == 0 {
		c.add("ownership", "has no moves, removals or imports")
	}
}

func (c *checker) moves(field string, moves []Move) {
	for i, m := range moves {
		if m.From.Kind.Base() != m.To.Kind.Base() || m.From.Namespace != m.To.Namespace { // an instance can get another resource type
			c.add(fmt.Sprintf("%s.moves[%d]", field, i), "is from %s to %s: kind and namespace of an object cannot change", m.From, m.To)
		}
	}
}
