package imports

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/distribution/reference"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// pulledSince is the format whose masters and nodes keep pulled images.
const pulledSince = 5

// pulledImage identifies the content that the pods of a namespace get from a registry. Nodes pull only the variant for
// their own architecture.
type pulledImage struct{ namespace, repository, digest, arch string }

func newPulledImage(namespace, image, arch string) pulledImage {
	name, digest, _ := strings.Cut(image, "@")
	if named, err := reference.ParseNormalizedNamed(name); err == nil {
		name = named.Name()
	}
	return pulledImage{namespace, name, digest, arch}
}

func (x pulledImage) reference() string { return x.repository + "@" + x.digest }

// is reports whether an entry of a record describes the image. A node that repairs a blob names no repository.
func (x pulledImage) is(p object.PulledImage) bool {
	return p.Arch == x.arch && (p.Content.Repository == x.repository || x.repository == "")
}

// find returns the recorded copies in the form of an import, which is how nodes store and exchange them.
func (x pulledImage) find(v *state.Snapshot) (object.ImageRecordSpec, bool) {
	if r := v.ImageRecord(x.namespace, x.reference()); r != nil {
		if at := slices.IndexFunc(r.Spec.Pulled, x.is); at >= 0 {
			return object.ImageRecordSpec{Namespace: x.namespace, Digest: x.digest, Import: &r.Spec.Pulled[at].Content}, true
		}
	}
	return object.ImageRecordSpec{}, false
}

// readyHolders returns the recorded nodes that can deliver an image now.
func readyHolders(v *state.Snapshot, image object.ImageRecordSpec) []*object.Node {
	return slices.DeleteFunc(recorded(v, image), func(n *object.Node) bool {
		return n.Status.Condition != object.NodeReady || !has(n, image)
	})
}

func archOf(n *object.Node) string { return n.Status.Attributes["arch"] }

// PulledSource returns where a node finds the copies of an image from a registry.
func PulledSource(v *state.Snapshot, node, namespace, image string) (object.ImageCopy, bool) {
	n, ok := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: node})
	if !ok {
		return object.ImageCopy{}, false
	}
	kept, ok := newPulledImage(namespace, image, archOf(n)).find(v)
	if !ok {
		return object.ImageCopy{}, false
	}
	if n.Format() < pulledSince && len(readyHolders(v, kept)) == 0 {
		return object.ImageCopy{}, false // it takes the image for an import, and would not ask the registry
	}
	return object.ImageCopy{Image: kept, Peers: Peers(v, kept), Pulled: true}, true
}

// PulledFor returns the architectures for which ready nodes keep an image from a registry.
func PulledFor(v *state.Snapshot, namespace, image string) (archs []string) {
	r := v.ImageRecord(namespace, image)
	if r == nil {
		return nil
	}
	for _, p := range r.Spec.Pulled {
		if kept, ok := newPulledImage(namespace, image, p.Arch).find(v); ok && len(readyHolders(v, kept)) > 0 {
			archs = append(archs, p.Arch)
		}
	}
	slices.Sort(archs)
	return slices.Compact(archs)
}

func (k Keeper) keepPulled(ctx context.Context) {
	paused := map[pulledImage]time.Time{}
	for waitForCheck(ctx, k.State()) {
		maps.DeleteFunc(paused, func(_ pulledImage, until time.Time) bool { return k.Now().After(until) })
		k.replicatePulled(ctx, paused)
	}
}

// replicatePulled copies the pinned images of workloads that have too few holders, and pauses those for which that fails.
func (k Keeper) replicatePulled(ctx context.Context, paused map[pulledImage]time.Time) {
	v := k.State()
	ready, _ := readyNodes(v)
	nodes := map[string][]*object.Node{} // by architecture
	for _, n := range ready {
		if n.Format() >= pulledSince {
			nodes[archOf(n)] = append(nodes[archOf(n)], n)
		}
	}
	if len(nodes) == 0 || k.Format() < pulledSince {
		return
	}
	var due []pulledImage
	for x := range pinnedFromRegistries(v) {
		for x.arch = range nodes {
			if paused[x].IsZero() {
				due = append(due, x)
			}
		}
	}
	for i, err := range each(len(due), func(i int) error { return k.copyPulled(ctx, v, due[i], nodes[due[i].arch]) }) {
		if err == nil || ctx.Err() != nil {
			continue
		}
		paused[due[i]] = k.Now().Add(retryPeriod)
		if !errors.Is(err, errNotPulled) {
			k.Log.Warn("cannot copy a pinned image", "image", due[i].reference(), "namespace", due[i].namespace, "error", err)
		}
	}
}

// pinnedFromRegistries returns the pinned images of workloads and unfinished revisions that were not imported.
func pinnedFromRegistries(v *state.Snapshot) map[pulledImage]bool {
	out := map[pulledImage]bool{}
	for use := range Uses(v) {
		if use.Rollback || !strings.Contains(use.Image, "@") || object.IsBuiltImage(use.Image) {
			continue
		}
		if r := v.ImageRecord(use.By.Namespace, use.Image); r == nil || r.Spec.Import == nil {
			out[newPulledImage(use.By.Namespace, use.Image, "")] = true
		}
	}
	return out
}

// copyPulled takes the next step toward enough copies of an image on the nodes of its architecture.
func (k Keeper) copyPulled(ctx context.Context, v *state.Snapshot, x pulledImage, nodes []*object.Node) error {
	image, ok := x.find(v)
	if !ok || len(readyHolders(v, image)) == 0 {
		return k.adopt(ctx, x, nodes)
	}
	if len(safeHolders(v, image)) >= copies {
		return nil
	}
	names, err := k.addHolders(ctx, v, object.ImageCopy{Image: image, Pulled: true}, nodes)
	if slices.Equal(names, image.Import.Nodes) {
		return err
	}
	return errors.Join(err, k.recordPulled(ctx, x, image, names))
}

var errNotPulled = errors.New("nodes have the digest, but not from this repository or not for this namespace")

// adopt makes a node that has pulled an image its first holder. The node decides whether the namespace has access,
// because a workload can name any digest.
func (k Keeper) adopt(ctx context.Context, x pulledImage, nodes []*object.Node) error {
	digest := []string{object.PresentImage(x.digest)}
	var pullers []string
	for _, n := range nodes {
		if n.CountImages(digest) > 0 {
			pullers = append(pullers, n.Name)
		}
	}
	if len(pullers) == 0 {
		return nil
	}
	rand.Shuffle(len(pullers), func(i, j int) { pullers[i], pullers[j] = pullers[j], pullers[i] })
	failure := errNotPulled
	for _, node := range pullers[:min(len(pullers), maxPeers)] {
		image, err := k.Describe(ctx, node, x.namespace, x.reference())
		if object.IsCode(err, object.CodeNotFound) {
			continue
		}
		if err == nil {
			err = k.Nodes.Store(ctx, node, object.ImageCopy{Image: image, Pulled: true}, strings.NewReader(""))
		}
		if err == nil {
			return k.recordPulled(ctx, x, image, []string{node})
		}
		failure = fmt.Errorf("node %s: %w", node, err)
	}
	return failure
}

// recordPulled records the holders of an image. It creates the record if no plan could read the image's configuration.
func (k Keeper) recordPulled(ctx context.Context, x pulledImage, image object.ImageRecordSpec, holders []string) error {
	entry := object.PulledImage{Arch: x.arch, Content: *image.Import}
	entry.Content.Repository, entry.Content.Nodes = x.repository, holders
	return k.Propose(ctx, "image copied", func(v *state.Snapshot, c *object.Changeset) error {
		was := v.ImageRecord(x.namespace, x.reference())
		switch {
		case was == nil:
			spec := object.ImageRecordSpec{Namespace: x.namespace, Digest: x.digest, Config: image.Config, Pulled: []object.PulledImage{entry}}
			c.Create(object.NewImageRecord(spec, c.Time))
			return cmp.Or(CheckRecord(spec), CheckCount(v, x.namespace, 1))
		case was.Spec.Import == nil:
			next := *was
			next.Spec.Pulled = append(slices.DeleteFunc(slices.Clone(was.Spec.Pulled), x.is), entry)
			c.Update(was, &next)
		}
		return nil
	})
}
