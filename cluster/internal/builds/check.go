package builds

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// CheckPlan refuses a plan that starts a built image which neither the cluster nor the client has.
func CheckPlan(v *state.Snapshot, p *object.Plan) error {
	for _, image := range slices.Sorted(maps.Keys(p.PulledAlways())) {
		if object.IsBuiltImage(image) {
			return &object.Error{Code: object.CodeInvalid, Message: `a container has pull = "always", but no registry has its image ` + image,
				Hint: "Remove pull from the container, or set push in the image block."}
		}
	}
	for _, x := range started(v, p) {
		if x.From != object.PinnedByPods && x.ImportedFor != "" {
			continue
		}
		e := &object.Error{Code: object.CodeInvalid, Message: "the built image " + x.Image + " is missing in a namespace that would run it",
			Hint: "Apply the stack that has its image block, or both stacks with --all. You can also copy the image with berth image save and berth image import."}
		if p.Back() {
			e.Hint = "Apply the source of that release again, or import the image with berth image import."
		}
		if p.Restore == nil {
			return e
		}
		p.Warnings = append(p.Warnings, object.Diagnostic{Severity: object.SeverityWarning, Summary: "Built image is missing", Detail: "Pods cannot start, because " + e.Message + ". " + e.Hint})
	}
	return nil
}

// CheckCommit refuses a plan unless the cluster has its built images with the planned digests. It makes the changeset
// conflict if one of them changes before the commit. A restore is exempt, because its data must not wait for images.
func CheckCommit(v *state.Snapshot, p *object.Plan, c *object.Changeset) error {
	needed := started(v, p)
	for _, u := range p.Uploads {
		if u.Digest == "" {
			return &object.Error{Code: object.CodeInvalid, Message: "the plan was made before " + cmp.Or(u.Address, u.Image) + " was built", Hint: "Plan again with --build."}
		}
		if !u.Push {
			needed = append(needed, object.PinnedImage{Image: u.Image, Digest: u.Digest, ImportedFor: u.Namespace})
		}
	}
	if len(needed) == 0 || p.Restore != nil {
		return nil
	}
	stored := plan.NewImportedImages(v.ImportedImages())
	for _, x := range needed {
		record, tagged := stored.Find(x.ImportedFor, "@"+x.Digest), stored.Find(x.ImportedFor, x.Image)
		followsTag := !p.Back() && !x.Promoted
		switch {
		case followsTag && tagged != nil && tagged.Spec.Digest != x.Digest:
			return stale("%s has another build of %s than the plan: %s instead of %s", describe(x.ImportedFor), x.Image, tagged.Spec.Digest, x.Digest)
		case record == nil:
			return stale("%s does not have the built image %s", describe(x.ImportedFor), x.Image)
		}
		c.Expect = append(slices.Clip(c.Expect), object.Expectation{Ref: record.Ref(), Version: record.Version})
	}
	return nil
}

func stale(format string, args ...any) error {
	return &object.Error{Code: object.CodeStale, Message: fmt.Sprintf(format, args...), Hint: "Plan again."}
}

// started returns the built images that a plan gives to workloads on real nodes.
func started(v *state.Snapshot, p *object.Plan) (out []object.PinnedImage) {
	for _, x := range p.Images {
		if object.IsBuiltImage(x.Image) && x.From != object.PinnedByPlan {
			out = append(out, x)
		}
	}
	if len(out) == 0 || p.Operation != nil || simulated(v) {
		return nil
	}
	return out
}
