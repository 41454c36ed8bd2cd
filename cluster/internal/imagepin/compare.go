package imagepin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Compare returns warnings for the tags of a plan's stacks that have moved, and notes their earlier digests
// in the plan.
func Compare(v *state.Snapshot, p *object.Plan) object.Diagnostics {
	if !p.Several() {
		return append(compareStackPins(v, p), uncheckedPins(p)...)
	}
	var out object.Diagnostics
	for _, part := range p.Parts() {
		var positions []int // an image can be listed twice: to be resolved, and with the digest that a rollback needs
		part.Images = nil
		for i, x := range p.Images {
			if x.Stack == part.Stack || x.Stack == "" && len(usersOf(part, x.Image)) > 0 {
				positions, part.Images = append(positions, i), append(part.Images, x)
			}
		}
		out = append(out, compareStackPins(v, part)...)
		for n, i := range positions {
			p.Images[i] = part.Images[n]
		}
	}
	return append(out, uncheckedPins(p)...)
}

// compareStackPins compares the images that a plan pins, and those that the stack's pods run, with
// the pins of earlier revisions, and warns of tags that have moved.
func compareStackPins(v *state.Snapshot, p *object.Plan) object.Diagnostics {
	type pin struct {
		digest string
		number int
	}
	past := map[string]pin{}
	for rev := range state.All[*object.Revision](v, object.KindRevision, state.OfStack(p.Stack)) {
		for image, digest := range rev.Spec.Images {
			if past[image].number < rev.Spec.Number {
				past[image] = pin{digest, rev.Spec.Number}
			}
		}
	}
	var out object.Diagnostics
	warn := func(summary, format string, args ...any) {
		out = append(out, object.Diagnostic{Severity: object.SeverityWarning, Summary: summary, Detail: fmt.Sprintf(format, args...)})
	}
	warned := map[string]bool{}
	for i := range p.Images {
		x := &p.Images[i]
		x.Was, x.Since = "", 0
		was, ok := past[x.Image]
		switch {
		case x.Promoted:
			warned[x.Image] = true
			if users := strings.Join(usersOf(p, x.Image), ", "); x.Gone {
				warn("Promoted image is missing", "%s@%s cannot be pulled: %s. Pods of %s cannot start. Copy that digest to the registry, or import it on the nodes.", x.Image, x.Digest, x.Why, users)
			} else if x.From == "" && x.Why != "" {
				warn("Promoted image was not found", "It is not known whether %s@%s can be pulled: %s. Pods of %s start only if their nodes can pull it.", x.Image, x.Digest, x.Why, users)
			}
		case x.Gone && x.From == object.PinnedByPlan:
			warned[x.Image] = true
			warn("Pinned image is gone from its registry", "%s", goneDetail(v, p, x))
		case x.Gone:
			warn("Image is gone", "%s is not available: %s. Pods of %s that need it cannot start.", x.Image, x.Why, strings.Join(usersOf(p, x.Image), ", "))
		case x.From == object.PinnedByPlan:
			if x.Now != "" && x.Now != x.Digest {
				warned[x.Image] = true
				warn("Tag has moved", "%s is %s now. Pods of %s were pinned to %s and keep it, also those that start later. To run the new content: %s.", x.Image, x.Now, strings.Join(x.By, ", "), x.Digest, restartHints(v, p.Stack, x.By))
			}
		case x.From == object.PinnedByRevision, x.ImportedFor != "": // the plan changes it on purpose
		case ok && x.Digest != "" && x.Digest != was.digest:
			x.Was, x.Since = was.digest, was.number
			warned[x.Image] = true
			warn("Tag has moved", "%s is %s now, by the %s, and was %s when revision %d was planned. Pods that this plan starts run the new content. Give each release a tag of its own, or name the digest.", x.Image, x.Digest, x.From, was.digest, was.number)
		}
	}
	if len(past) == 0 {
		return out
	}
	others := map[string]int{}
	var images []string
	for _, r := range runningImages(v, nil, state.All[*object.Pod](v, object.KindPod, state.OfStack(p.Stack))) {
		if was, ok := past[r.image]; ok && was.digest != r.digest && !warned[r.image] {
			if others[r.image]++; others[r.image] == 1 {
				images = append(images, r.image)
			}
		}
	}
	slices.Sort(images)
	for _, image := range images {
		warn("Tag has moved", "%d containers run a different digest of %s than the %s that revision %d was planned with: the tag now points to another image. Give each release a tag of its own, or name the digest.", others[image], image, past[image].digest, past[image].number)
	}
	return out
}

// restartHints returns the commands that restart workloads at some addresses with freshly resolved
// images.
func restartHints(v *state.Snapshot, stack string, addresses []string) string {
	var out []string
	for _, k := range object.Workloads() {
		if !k.Rolls() {
			continue
		}
		for w := range state.All[object.Workload](v, k, state.OfStack(stack)) {
			if slices.Contains(addresses, w.Ref().Address()) {
				out = append(out, "berth plan restart "+object.Named(w))
			}
		}
	}
	if len(out) == 0 {
		return "change their templates"
	}
	return strings.Join(out, ", ")
}

// usersOf returns the addresses of a plan's objects whose pods run an image.
func usersOf(p *object.Plan, image string) []string {
	var out []string
	for i := range p.Changes {
		if c := &p.Changes[i]; object.Runs(c.After.Object, image) {
			out = append(out, c.Address)
		}
	}
	return out
}
