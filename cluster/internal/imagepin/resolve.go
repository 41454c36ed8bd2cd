package imagepin

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/distribution/reference"

	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// Stores returns the images in the stores of some nodes, and how many of the nodes did not answer.
type Stores func(v *state.Snapshot, nodes []string) (found []object.NodeImages, silent int)

// maxAsked is how many nodes are asked for their images; in larger clusters only pods count.
const maxAsked = 64

// Resolve returns the digests of tags, as far as the reader may know the pods that run them.
func Resolve(r caller.Reader, req object.ImageQuestion, ask Stores) object.ImageAnswer {
	v := r.State
	runs := func(p object.Object) bool { return r.May.Reads(p) && r.May.Trim(p) == p }
	want := make(map[string]bool, len(req.Images))
	for _, image := range req.Images {
		want[image] = !slices.Contains(req.Anew, image)
	}
	imports, private := plan.NewImportedImages(v.ImportedImages()), privateImports(v)
	running := newestContents(v, runningImages(v, want, podsWithImages(v, req.Images, runs)))
	out := object.ImageAnswer{Images: make([]object.PinnedImage, len(req.Images))}
	var unknown []*object.PinnedImage
	for i, image := range req.Images {
		x := &out.Images[i]
		x.Image = image
		if digest, ok := running[image]; ok && !private[digest] {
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

const noNode = "no pod runs it, and no node has it"

// queryNodes finds images in the stores of nodes. If nodes have different contents for a tag, the
// most frequent one counts.
func queryNodes(v *state.Snapshot, unknown []*object.PinnedImage, ask Stores) {
	var nodes []string
	for n := range state.All[*object.Node](v, object.KindNode) {
		if n.Status.Condition == object.NodeReady {
			nodes = append(nodes, n.Name)
		}
	}
	why := noNode
	if len(nodes) > maxAsked {
		why = fmt.Sprintf("no pod runs it, and %d nodes are too many to be asked", len(nodes))
		nodes = nil
	}
	items, silent := ask(v, nodes)
	if silent > 0 {
		why = fmt.Sprintf("no pod runs it, and %d of %d nodes cannot be asked", silent, len(items))
	}
	nowhere := why == noNode && len(items) > 0
	held, holders := map[string]string{}, map[string]int{} // by name; by name and digest, and by digest
	for _, n := range items {
		contents := map[string]bool{}
		for _, i := range n.Images {
			if i.Digest == "" {
				continue
			}
			holders[i.Name+"@"+i.Digest]++
			if !contents[i.Digest] {
				contents[i.Digest] = true
				holders[i.Digest]++
			}
		}
	}
	for _, n := range items {
		for _, i := range n.Images {
			if have, ok := held[i.Name]; i.Digest != "" && (!ok || holders[i.Name+"@"+i.Digest] > holders[i.Name+"@"+have]) {
				held[i.Name] = i.Digest
			}
		}
	}
	for _, x := range unknown {
		if x.From == object.PinnedByPlan { // only the current digest of the tag is needed
			if now, ok := held[fullName(x.Image)]; ok {
				x.Now = now
			}
			continue
		}
		x.Why, x.Nowhere = why, nowhere
		if _, digest, exactly := strings.Cut(x.Image, "@"); exactly {
			if n := holders[digest]; n > 0 {
				x.Digest, x.From, x.Why = digest, object.PinnedByNodes, ""
				x.Nowhere, x.Everywhere = false, n == len(items)
			}
			continue
		}
		for _, name := range []string{x.Image, fullName(x.Image)} {
			if digest, ok := held[name]; ok {
				x.Digest, x.From, x.Why = digest, object.PinnedByNodes, ""
				x.Nowhere, x.Everywhere = false, holders[name+"@"+digest] == len(items)
			}
		}
	}
}

// fullName returns a reference as runtimes store it: "web:1" is "docker.io/library/web:1".
func fullName(image string) string {
	n, err := reference.ParseDockerRef(image)
	if err != nil {
		return image
	}
	return n.String()
}
