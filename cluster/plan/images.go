package plan

import (
	"cmp"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// maxImages is the largest number of images that one plan resolves.
const maxImages = 1000

const whyOff = "tags are not resolved with --pin-images off or in a simulated cluster"

// Images resolves the tags of images to digests, so that they can be pinned. The caller first asks
// the cluster (Question and Answer), then registries (Unknown and Registries). The result says what
// neither knows; that is no error.
type Images struct {
	plan  *object.Plan
	list  []lookup
	never map[string]bool // images that are never pulled

	// kept has the stacks whose pinned tags are resolved again, each with a function that says which of them stay.
	kept     map[string]func(object.KeptImage) bool
	stacks   []string          // its keys, in the plan's order
	promoted map[string]string // see Promote

	imported []object.PinnedImage
	found    []object.PinnedImage
	known    []object.KeptImage
}

// lookup is an image to resolve.
type lookup struct {
	image    string
	digest   string // the required digest; empty: to be resolved
	promoted bool   // the request requires it, and not an earlier revision
	latest   bool   // the digest in its registry counts, not the one that runs
	imported bool   // nodes have imported the tag for all namespaces
}

// result returns the entry of a plan for the image, given what was found out. A required digest is
// pinned whether or not it was found.
func (a lookup) result(found object.PinnedImage) object.PinnedImage {
	found.Image = a.image
	switch {
	case a.promoted:
		found.Digest, found.Promoted = a.digest, true
	case a.digest != "":
		found.Digest, found.From = a.digest, object.PinnedByRevision
	}
	return found
}

// reference returns the reference to ask the cluster and the registry for.
func (a lookup) reference() string {
	if a.digest != "" {
		return a.image + "@" + a.digest
	}
	return a.image
}

// ImagesOf returns the images that a plan starts.
func ImagesOf(p *object.Plan) *Images {
	x := &Images{plan: p, never: p.PulledNever()}
	if p.Cause == "apply" { // rollbacks and deletions do not depend on current tags
		x.kept = map[string]func(object.KeptImage) bool{}
		for _, part := range p.Parts() {
			x.stacks, x.kept[part.Stack] = append(x.stacks, part.Stack), part.Keeping()
		}
	}
	always := p.PulledAlways()
	for _, image := range p.ImagesToPin() {
		x.list = append(x.list, lookup{image: image, latest: !p.Back() && always[image]})
	}
	for _, back := range p.PinsBack() {
		x.list = append(x.list, lookup{image: back.Image, digest: back.Digest})
	}
	return x
}

// ImagesOfPods returns the images of a workload whose pods are to run the current content of their
// tags.
func ImagesOfPods(w object.Workload) *Images {
	p := planOf(object.WithPins(w, nil))
	x := &Images{plan: p, never: p.PulledNever()}
	for _, image := range p.ImagesToPin() {
		x.list = append(x.list, lookup{image: image, latest: true})
	}
	return x
}

// Off returns the images without resolving them.
func (x *Images) Off() []object.PinnedImage {
	out := make([]object.PinnedImage, len(x.list))
	for i, a := range x.list {
		if out[i] = a.result(object.PinnedImage{}); a.digest == "" {
			out[i].Why = whyOff
		}
	}
	return append(out, x.imported...)
}

// Question returns the request for the cluster; false if there is nothing to ask.
func (x *Images) Question() (object.ImageQuestion, bool) {
	var q object.ImageQuestion
	if len(x.stacks) == 1 {
		q.Stack = x.stacks[0]
	} else {
		q.Stacks = x.stacks
	}
	for _, a := range x.list[:min(len(x.list), maxImages)] {
		q.Images = append(q.Images, a.reference())
		if a.latest {
			q.Anew = append(q.Anew, a.reference())
		}
	}
	return q, len(q.Images) > 0 || len(x.stacks) > 0
}

// Answer adds the cluster's answer, or the error instead of it.
func (x *Images) Answer(known object.ImageAnswer, err error) {
	x.found = make([]object.PinnedImage, min(len(x.list), maxImages))
	for i := range x.found {
		f := &x.found[i]
		*f = object.PinnedImage{Image: x.list[i].image, Why: "the masters could not be asked"}
		if err == nil {
			*f = known.Images[i]
		}
		x.list[i].imported = f.ImportedFor != ""
		f.ImportedFor = ""
		if f.Nowhere && x.never[x.list[i].image] {
			f.Gone, f.Why = true, "no node has it, and it is not to be pulled (pull = \"never\")"
		}
	}
	x.known = slices.DeleteFunc(known.Kept, func(k object.KeptImage) bool { return !x.stays(k) })
}

// stays reports whether a pinned image is kept by the plan and follows its tag. What the tag of a
// promoted image stands for does not matter.
func (x *Images) stays(k object.KeptImage) bool {
	if len(x.stacks) == 0 || x.promoted[k.Image] != "" {
		return false
	}
	keeps := x.kept[cmp.Or(k.Stack, x.stacks[0])]
	return keeps != nil && keeps(k)
}

// needsRegistry reports whether the registry decides about an image of the list, given the cluster's answer.
func (x *Images) needsRegistry(i int) bool {
	switch found, a := x.found[i], x.list[i]; {
	case x.never[a.image]:
		return false
	case a.digest != "":
		return found.Digest == ""
	default:
		return a.latest || !a.imported
	}
}

// Unknown returns the references to ask registries for.
func (x *Images) Unknown() Question {
	var q Question
	for i := range x.found {
		if x.needsRegistry(i) {
			q.New = append(q.New, x.list[i].reference())
		}
	}
	for _, k := range x.known {
		for _, reference := range []string{k.Image, k.Image + "@" + k.Digest} {
			if !k.Never && !slices.Contains(q.New, reference) && !slices.Contains(q.Known, reference) {
				q.Known = append(q.Known, reference)
			}
		}
	}
	return q
}

// Empty reports whether there is nothing to ask.
func (q Question) Empty() bool { return len(q.New)+len(q.Known)+len(q.Configs) == 0 }

// Registries adds the answers of registries.
func (x *Images) Registries(answers map[string]RegistryAnswer) {
	for i := range x.found {
		f := &x.found[i]
		a, ok := answers[x.list[i].reference()]
		switch {
		case a.Gone && x.list[i].promoted && f.From == object.PinnedByPods: // other namespaces cannot use their copies
			f.Gone, f.Why = true, a.Why
		case !ok || !x.needsRegistry(i):
		case a.Digest != "":
			f.Digest, f.From, f.Why = a.Digest, object.PinnedByRegistry, ""
			f.Everywhere = false
		case f.Digest == "":
			f.Gone = a.Gone
			f.Why += "; " + a.Why
		}
	}
	for i := range x.known {
		if k := &x.known[i]; !k.Never {
			checkPin(&k.PinnedImage, answers)
		}
	}
}

// checkPin notes what a registry says about the tag and the digest of a pinned image, or why it has not answered.
func checkPin(x *object.PinnedImage, answers map[string]RegistryAnswer) {
	tag, pinned := answers[x.Image], answers[x.Image+"@"+x.Digest]
	x.Now = tag.Digest
	switch {
	case tag.Digest == x.Digest:
	case pinned.Digest == "":
		x.Gone, x.Why = pinned.Gone, pinned.Why
	case !tag.Gone:
		x.Why = tag.Why
	}
}

// Result returns what is known of each image, and the pinned images that have moved, are gone or could not be checked.
func (x *Images) Result() []object.PinnedImage {
	out := slices.Clone(x.imported)
	for i, a := range x.list {
		found := object.PinnedImage{Why: "there are too many images to ask for all"}
		if i < len(x.found) {
			found = x.found[i]
		}
		out = append(out, a.result(found))
	}
	for _, k := range x.known {
		if moved := k.Now != "" && k.Now != k.Digest; moved || k.Gone || k.Why != "" {
			out = append(out, k.PinnedImage)
		}
	}
	return out
}

// Repinned returns the pins of a workload after its images have been resolved. Images that could
// not be resolved keep their pins, which it notes in list.
func Repinned(w object.Workload, list []object.PinnedImage) map[string]string {
	had, pins := object.PinsOf(w), map[string]string{}
	for i := range list {
		x := &list[i]
		switch was := had[x.Image]; {
		case x.Digest != "":
			pins[x.Image] = x.Digest
			if was != x.Digest {
				x.Was = was
			}
		case was != "":
			x.Digest, x.From = was, object.PinnedByPlan
		}
	}
	return pins
}
