package imagepin

import (
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// Resolve returns the digests of the tags that were imported on nodes, and whether the cluster has the images that are
// named by digest. The question names no namespace, so pods define no tag here; see FromOwnPods.
func Resolve(r caller.Reader, req object.ImageQuestion, ask Stores) object.ImageAnswer {
	v := r.State
	isTag := func(image string) bool { return !strings.Contains(image, "@") }
	present := map[string]string{}
	for _, c := range readableContainers(r, slices.DeleteFunc(slices.Clone(req.Images), isTag)) {
		present[c.image] = c.digest
	}
	imports, private := plan.NewImportedImages(v.ImportedImages()), privateImports(v)
	out := object.ImageAnswer{Images: make([]object.PinnedImage, len(req.Images))}
	var unknown []*object.PinnedImage
	for i, image := range req.Images {
		x := &out.Images[i]
		x.Image = image
		if digest, ok := present[image]; ok && !private[digest] {
			x.Digest, x.From = digest, object.PinnedByPods
		} else {
			unknown = append(unknown, x)
		}
	}
	if req.Stack != "" && r.May.ReadsStack(req.Stack) {
		out.Kept = pinnedImages(r, imports, req.Stack)
	}
	for _, stack := range req.Stacks {
		if len(out.Kept) >= maxPinned || !r.May.ReadsStack(stack) {
			continue
		}
		for _, k := range pinnedImages(r, imports, stack) {
			if k.Stack = stack; len(out.Kept) < maxPinned {
				out.Kept = append(out.Kept, k)
			}
		}
	}
	for i := range out.Kept {
		if x := &out.Kept[i]; x.Never { // only nodes know what has been imported since
			unknown = append(unknown, &x.PinnedImage)
		}
	}
	if len(unknown) > 0 {
		queryNodes(v, unknown, ask)
	}
	return out
}

// maxPinned limits how many of a stack's pinned images are resolved again.
const maxPinned = 50

// pinnedImages returns the digests to which a stack's objects are pinned, by image, with the first
// few objects that the reader may know.
func pinnedImages(r caller.Reader, imports plan.ImportedImages, stack string) []object.KeptImage {
	found := map[string]*object.KeptImage{}
	note := func(o object.Object) {
		if !o.Head().Owner.IsZero() {
			return
		}
		pins := object.PinsOf(o)
		if len(pins) == 0 {
			return
		}
		never, imported := object.PullsNever(o), imports.Pins(o)
		for image, digest := range pins {
			if imported[image] != "" { // plans follow its tag
				continue
			}
			if imports.Find(o.Ref().Namespace, "@"+digest) != nil || object.IsBuiltImage(image) { // no registry is needed
				continue
			}
			x := found[image+"@"+digest]
			if x == nil {
				x = &object.KeptImage{PinnedImage: object.PinnedImage{Image: image, Digest: digest, From: object.PinnedByPlan}, Never: true}
				found[image+"@"+digest] = x
			}
			x.Never = x.Never && never[image]
			if len(x.By) < 3 {
				x.By = append(x.By, o.Ref().Address())
			}
		}
	}
	for _, kind := range object.Workloads() {
		for o := range r.State.List(kind, state.OfStack(stack)) {
			if r.May.Reads(o) {
				note(r.State.WithTemplate(o))
			}
		}
	}
	var out []object.KeptImage
	for _, key := range slices.Sorted(maps.Keys(found)) {
		if len(out) < maxPinned {
			out = append(out, *found[key])
		}
	}
	return out
}

// running is a digest that a container runs.
type running struct {
	image, digest string
	started       time.Time
	pod           *object.Pod
}

// readableContainers returns the containers that run some images, in the pods that the reader may know.
func readableContainers(r caller.Reader, images []string) []running {
	want := make(map[string]bool, len(images))
	for _, image := range images {
		want[image] = true
	}
	readable := func(p object.Object) bool { return r.May.Reads(p) && r.May.Trim(p) == p }
	return runningImages(r.State, want, podsWithImages(r.State, images, readable))
}

// podsWithImages yields the pods that have any version of some images and that keep accepts, ordered by
// namespace and name.
func podsWithImages(v *state.Snapshot, images []string, keep func(object.Object) bool) iter.Seq[*object.Pod] {
	var pods []*object.Pod
	seen := map[string]bool{}
	for _, image := range images {
		if name := state.ImageName(image); !seen[name] {
			seen[name] = true
			pods = slices.AppendSeq(pods, v.PodsWithImage(image))
		}
	}
	slices.SortFunc(pods, func(a, b *object.Pod) int { return a.Ref().Compare(b.Ref()) })
	return slices.Values(slices.DeleteFunc(slices.Compact(pods), func(p *object.Pod) bool { return !keep(p) }))
}

// runningImages returns the digests that containers report for some images; if want is nil, for all
// images that have neither a digest nor a pin.
func runningImages(v *state.Snapshot, want map[string]bool, pods iter.Seq[*object.Pod]) []running {
	var out []running
	type template struct{ namespace, name string }
	matters := map[template][]object.Container{} // by template: most pods share a few
	for p := range pods {
		if p.Terminal() || len(p.Status.Containers) == 0 {
			continue
		}
		key := template{p.Namespace, p.Spec.Template}
		list, known := matters[key]
		if !known || key.name == "" {
			if t := v.Template(p); t != nil {
				list = slices.DeleteFunc(slices.Concat(t.Init, t.Containers), func(c object.Container) bool {
					if want == nil {
						return strings.Contains(t.Pinned(c.Image), "@")
					}
					return !want[c.Image] && !want[t.Pinned(c.Image)]
				})
			}
			matters[key] = list
		}
		for _, c := range list {
			for i := range p.Status.Containers {
				st := &p.Status.Containers[i]
				if _, digest, ok := strings.Cut(st.Image, "@"); ok && st.Name == c.Name {
					if want == nil || want[c.Image] {
						out = append(out, running{c.Image, digest, st.Started, p})
					}
					if exactly := c.Image + "@" + digest; want[exactly] {
						out = append(out, running{exactly, digest, st.Started, p})
					}
				}
			}
		}
	}
	return out
}
