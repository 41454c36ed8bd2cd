package imagepin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/distribution/reference"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Stores returns the images in the stores of some nodes, and how many of the nodes did not answer.
type Stores func(v *state.Snapshot, nodes []string) (found []object.NodeImages, silent int)

// maxAsked is the largest number of nodes that are asked for their images.
const maxAsked = 64

// queryNodes finds images in the stores of nodes.
func queryNodes(v *state.Snapshot, unknown []*object.PinnedImage, ask Stores) {
	var nodes []string
	for n := range state.All[*object.Node](v, object.KindNode) {
		if n.Status.Condition == object.NodeReady {
			nodes = append(nodes, n.Name)
		}
	}
	why := "it was not imported"
	if len(nodes) > maxAsked {
		why = fmt.Sprintf("%d nodes are too many to be asked", len(nodes))
		nodes = nil
	}
	items, silent := ask(v, nodes)
	if silent > 0 {
		why = fmt.Sprintf("%d of %d nodes cannot be asked", silent, len(items))
	}
	stored := newInventory(items)
	for _, x := range unknown {
		copies := stored.copiesOf(x.Image)
		_, digest, exact := strings.Cut(x.Image, "@")
		imported := false
		if !exact {
			digest, imported = digestOfTag(copies, len(items))
		}
		switch holders := countHolders(copies, digest); {
		case x.From == object.PinnedByPlan: // only the current digest of the tag is needed
			x.Now = digest
		case holders == 0:
			x.Why = "no pod of its namespace runs it, and " + why
			x.Nowhere = len(copies) == 0 && len(items) > 0 && silent == 0
		default:
			x.Digest, x.From, x.Everywhere = digest, object.PinnedByNodes, holders == len(items)
			if imported {
				x.ImportedFor = "*"
			}
		}
	}
}

// storedImage is an image in the store of a node.
type storedImage struct {
	object.Image
	node string
}

// inventory has the images of nodes, both by name and by digest.
type inventory map[string][]storedImage

func newInventory(nodes []object.NodeImages) inventory {
	stored := inventory{}
	for _, n := range nodes {
		for _, image := range n.Images {
			if image.Digest != "" {
				stored[image.Name] = append(stored[image.Name], storedImage{image, n.Node})
				stored[image.Digest] = append(stored[image.Digest], storedImage{image, n.Node})
			}
		}
	}
	return stored
}

// copiesOf returns the images that nodes have for a reference. A pulled digest counts only for its own repository.
func (stored inventory) copiesOf(image string) []storedImage {
	name, repository := normalize(image)
	_, digest, exact := strings.Cut(image, "@")
	if !exact {
		return slices.Concat(stored[image], stored[name])
	}
	return slices.DeleteFunc(slices.Clone(stored[digest]), func(c storedImage) bool {
		_, from := normalize(c.Name)
		return c.Origin == object.ImagePulled && from != repository
	})
}

// digestOfTag returns the digest that most nodes have imported under a tag. Tags that pods have pulled do not count.
// Nodes before format 5 do not report the difference. Their tag counts if all nodes have it, because an unpinned pod
// would then run that digest anyway.
func digestOfTag(copies []storedImage, nodes int) (digest string, imported bool) {
	imports := slices.DeleteFunc(slices.Clone(copies), func(c storedImage) bool { return c.Origin != object.ImageImported })
	for _, c := range imports {
		if c.Digest != digest && countHolders(imports, c.Digest) > countHolders(imports, digest) {
			digest = c.Digest
		}
	}
	if digest != "" {
		return digest, true
	}
	unreported := slices.DeleteFunc(slices.Clone(copies), func(c storedImage) bool { return c.Origin != "" })
	if len(unreported) > 0 && countHolders(unreported, unreported[0].Digest) == nodes {
		return unreported[0].Digest, false
	}
	return "", false
}

// countHolders returns how many nodes have a copy with a digest.
func countHolders(copies []storedImage, digest string) int {
	nodes := map[string]bool{}
	for _, c := range copies {
		if c.Digest == digest {
			nodes[c.node] = true
		}
	}
	return len(nodes)
}

// normalize returns a reference as runtimes store it, and its repository: "web:1" is "docker.io/library/web:1".
func normalize(image string) (name, repository string) {
	n, err := reference.ParseDockerRef(image)
	if err != nil {
		return image, image
	}
	return n.String(), n.Name()
}
