package object

import (
	"slices"
	"strings"
)

// presentLength is how many characters of a digest NodeStatus.Images has: enough to distinguish
// the images of a cluster.
const presentLength = 12

// MostPresentImages limits NodeStatus.Images.
const MostPresentImages = 200

// PresentImage returns an image's digest as NodeStatus.Images has it; "" if it is none.
func PresentImage(digest string) string {
	_, hash, ok := strings.Cut(digest, ":")
	if !ok || len(hash) < presentLength {
		return ""
	}
	return hash[:presentLength]
}

// PinnedImages returns the images of the template's containers as NodeStatus.Images has them, sorted
// and each once. Those without a digest are left out.
func (t *PodTemplate) PinnedImages() []string {
	var out []string
	for _, list := range [][]Container{t.Init, t.Containers} {
		for i := range list {
			_, digest, _ := strings.Cut(t.Pinned(list[i].Image), "@")
			if x := PresentImage(digest); x != "" {
				out = append(out, x)
			}
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// CountImages returns how many of some images, as PinnedImages returns them, the node has.
func (o *Node) CountImages(images []string) int {
	n := 0
	for _, x := range images {
		if _, ok := slices.BinarySearch(o.Status.Images, x); ok {
			n++
		}
	}
	return n
}

// UnpullableImages returns the images that the template must not pull, like PinnedImages.
func (t *PodTemplate) UnpullableImages() []string {
	only := PodTemplate{Images: t.Images}
	for _, list := range [][]Container{t.Init, t.Containers} {
		for i := range list {
			if list[i].Pull == "never" {
				only.Containers = append(only.Containers, list[i])
			}
		}
	}
	return only.PinnedImages()
}

// LacksImages reports whether the node is known to lack one of some images, as PinnedImages returns them. Only
// nodes with containerd report their images, and a list at its limit may be incomplete.
func (o *Node) LacksImages(images []string) bool {
	reports := len(o.Status.Images) > 0 || o.Status.Attributes["containerd"] != "" && o.Format() >= 3
	return reports && len(o.Status.Images) < MostPresentImages && o.CountImages(images) < len(images)
}

// NeededImages answers GET /v1/images/needed: the references that workloads and kept revisions name, with their
// digests where they are pinned.
type NeededImages struct {
	Images []string `json:"images,omitempty"`
}

// ImagesOf returns the images of a workload or a template, as NeededImages has them.
func ImagesOf(o Object) (out []string) {
	var templates []*PodTemplate
	if t, ok := o.(*Template); ok {
		templates = append(templates, &t.Spec)
	} else if o != nil {
		templates = templatesOf(o)
	}
	for _, t := range templates {
		for _, list := range [][]Container{t.Init, t.Containers} {
			for i := range list {
				if image := t.Pinned(list[i].Image); !slices.Contains(out, image) {
					out = append(out, image)
				}
			}
		}
	}
	return out
}
