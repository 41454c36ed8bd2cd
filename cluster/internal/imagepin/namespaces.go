package imagepin

import (
	"fmt"
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/object"
)

// FromOwnPods returns the images of a plan after it has resolved the tags that no registry or recorded import defines.
// A workload gets the digest that runs in its object.ImportScope, so one with access to its node gets none. scoped says
// whether the plan's format can give a tag a digest for each namespace.
func FromOwnPods(r caller.Reader, p *object.Plan, scoped bool) (out []object.PinnedImage) {
	scopes := unresolvedScopes(p)
	containers := map[string][]running{} // by namespace
	for _, c := range readableContainers(r, slices.Collect(maps.Keys(scopes))) {
		if slices.Contains(scopes[c.image], c.pod.Namespace) {
			containers[c.pod.Namespace] = append(containers[c.pod.Namespace], c)
		}
	}
	digests := map[string]map[string]string{} // by namespace and tag
	for namespace, list := range containers {
		digests[namespace] = newestContents(r.State, list)
	}
	for _, x := range p.Images {
		var own []object.PinnedImage
		for _, scope := range scopes[x.Image] {
			if digest := digests[scope][x.Image]; digest != "" && isUnresolved(x) {
				own = append(own, object.PinnedImage{Image: x.Image, Digest: digest, From: object.PinnedByPods, ImportedFor: scope})
			}
		}
		complete := len(own) > 0 && len(own) == len(scopes[x.Image])
		differ := slices.ContainsFunc(own, func(y object.PinnedImage) bool { return y.Digest != own[0].Digest })
		switch {
		case complete && !differ:
			own[0].ImportedFor = ""
			out = append(out, own[0])
		case !scoped:
			out = append(out, x)
		case complete:
			out = append(out, own...)
		default:
			out = append(append(out, own...), x)
		}
	}
	return out
}

// isUnresolved reports whether an entry of a plan has no digest, or only one from the stores of nodes.
func isUnresolved(x object.PinnedImage) bool {
	return !x.Promoted && x.ImportedFor == "" && (x.From == "" || x.From == object.PinnedByNodes)
}

// unresolvedScopes returns, for each unresolved tag that pods may define, the scopes of the workloads that need a digest.
func unresolvedScopes(p *object.Plan) map[string][]string {
	always := p.PulledAlways()
	unresolved, imported := map[string]bool{}, map[string][]string{}
	for _, x := range p.Images {
		if x.ImportedFor != "" {
			imported[x.Image] = append(imported[x.Image], x.ImportedFor)
		} else if isUnresolved(x) && !always[x.Image] {
			unresolved[x.Image] = true
		}
	}
	if len(unresolved) == 0 {
		return nil
	}
	scopes := map[string][]string{}
	single := *p
	for i := range p.Changes {
		single.Changes = p.Changes[i : i+1]
		for _, image := range single.ImagesToPin() {
			scope := object.ImportScope(p.Changes[i].After.Object)
			if unresolved[image] && !slices.Contains(imported[image], scope) && !slices.Contains(scopes[image], scope) {
				scopes[image] = append(scopes[image], scope)
			}
		}
	}
	return scopes
}

// CheckUnscoped returns an error if a tag of a plan means different images in different namespaces. Plans before
// format 4 have one digest for each tag, so they would give the import of one namespace to the others.
func CheckUnscoped(p *object.Plan) error {
	if p.Back() { // its objects have their own pins
		return nil
	}
	digests := map[string]string{}
	for _, x := range p.Images {
		if x.From == object.PinnedByPlan {
			continue
		}
		if other, seen := digests[x.Image]; seen && other != x.Digest {
			return &object.Error{Code: object.CodeInvalid, Hint: "Upgrade berth, or name the image by its digest.",
				Message: fmt.Sprintf("the import of %s applies to only some workloads of the plan, which this release of the client cannot express", x.Image)}
		}
		digests[x.Image] = x.Digest
	}
	return nil
}
