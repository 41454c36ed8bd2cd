package imports

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/berthdev/berth/cluster/internal/imagearchive"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// maxRecords limits the images of a namespace, because each has a record in the state.
const maxRecords = 1000

// Known returns the layers that an import into a namespace may leave out, by digest. Those of other namespaces do not
// count, or else knowing a digest would give access to the content.
func Known(v *state.Snapshot, namespace string) map[string]object.ImageBlob {
	known := map[string]object.ImageBlob{}
	for r := range v.ImportedImages() {
		if visibleIn(namespace, r) && HasCopy(v, r) {
			for _, b := range r.Spec.Import.Blobs {
				if b.DiffID != "" {
					known[b.Digest] = b
				}
			}
		}
	}
	return known
}

func visibleIn(namespace string, r *object.ImageRecord) bool {
	return r.Spec.Namespace == "" || r.Spec.Namespace == namespace
}

// Missing returns those of an import's blobs that have to be uploaded, unless they exceed the quota.
func Missing(v *state.Snapshot, q Request, blobs []object.ImageBlob) ([]object.ImageBlob, error) {
	if _, others := readyNodes(v); q.Namespace == "" && len(others) > 0 { // they need the whole archive
		return blobs, nil
	}
	if err := q.checkRoom(v, 1, blobs); err != nil {
		return nil, err
	}
	known := Known(v, q.Namespace)
	return slices.DeleteFunc(blobs, func(b object.ImageBlob) bool { return known[b.Digest] == b }), nil
}

// checkQuota refuses blobs that do not fit into the storage quota of a namespace.
func checkQuota(v *state.Snapshot, namespace string, blobs []object.ImageBlob) error {
	ns, ok := state.Find[*object.Namespace](v, object.Ref{Kind: object.KindNamespace, Name: namespace})
	if !ok || ns.Spec.Quota == nil || ns.Spec.Quota.Storage == 0 {
		return nil
	}
	images, volumes := v.ImportedSize(namespace, blobs...), v.VolumeSize(namespace)
	if images+volumes <= ns.Spec.Quota.Storage || images == v.ImportedSize(namespace) {
		return nil
	}
	e := object.Errorf(object.CodeForbidden, ns.Ref(), "would have %s of imported images and %s of volumes, and its storage quota is %s", images.Human(), volumes.Human(), ns.Spec.Quota.Storage.Human())
	e.Hint = "Raise the quota, or remove images: " + Command("remove", namespace) + " --unused"
	return e
}

// CheckCount refuses further records in a namespace that has too many.
func CheckCount(v *state.Snapshot, namespace string, further int) error {
	for r := range state.All[*object.ImageRecord](v, object.KindImageRecord) {
		if r.Spec.Namespace == namespace {
			further++
		}
	}
	if namespace == "" || further <= maxRecords {
		return nil
	}
	return &object.Error{Code: object.CodeTooLarge, Message: fmt.Sprintf("namespace %s would have more than %d images", namespace, maxRecords), Hint: "Remove some: " + Command("remove", namespace) + " --unused"}
}

// Import gives the images of an archive to nodes, and records those of which a node has a copy then. Without a
// namespace, every ready node gets them. It returns the result of each node that it has tried, except for unreachable
// ones that can fetch the images of the whole cluster later.
func (s *Service) Import(ctx context.Context, q Request, archive *imagearchive.Archive) ([]object.NodeImages, error) {
	v, namespace := s.State(), q.Namespace
	keepers, others := readyNodes(v)
	if len(keepers) == 0 {
		return nil, &object.Error{Code: object.CodeUnavailable, Message: "no node that can store images is ready", Hint: "berth node list shows the nodes."}
	}
	if namespace != "" || len(others) == 0 { // the others cannot fetch an index that the archive lacks
		archive.KeepIdentities(keptIn(v, namespace))
	}
	if err := checkArchive(v, q, archive); err != nil {
		return nil, err
	}
	watchdog := newWatchdog(s.Agents)
	var results results
	var stored []object.ImageRecordSpec
	for _, image := range archive.Images {
		image.Namespace = namespace
		send := s.sender(ctx, v, watchdog, archive, image)
		store := func(n *object.Node) error { return results.add(n.Name, send(n), image) }
		var holders []*object.Node
		if namespace == "" {
			for i, err := range each(len(keepers), func(i int) error { return store(keepers[i]) }) {
				if err == nil {
					holders = append(holders, keepers[i])
				}
			}
			holders, _ = choose(holders, nil, image, copies)
		} else {
			holders = spread(keepers, nil, image, store)
		}
		if image.Import.Nodes = namesOf(holders); len(holders) > 0 {
			stored = append(stored, image)
		}
	}
	if namespace == "" {
		each(len(others), func(i int) error {
			whole := archive.Open(archive.Blobs())
			defer whole.Close()
			node := others[i].Name
			err := watchdog.run(ctx, node, func(ctx context.Context) error { return s.Nodes.Load(ctx, node, whole) })
			return results.add(node, err, archive.Images...)
		})
	}
	err := s.Propose(ctx, "image import", func(v *state.Snapshot, c *object.Changeset) error {
		c.Expect = append(c.Expect, object.ScopedExpectation{Kind: object.KindImageRecord, Version: v.Index()}.Unscoped())
		Record(v, c, s.withOwners(v, stored))
		return cmp.Or(q.checkTags(v, stored), q.checkRoom(v, len(stored), archive.Blobs()))
	})
	if namespace == "" && len(stored) == len(archive.Images) {
		for _, n := range keepers {
			if watchdog.failure(n.Name) != nil {
				delete(results.byNode, n.Name)
			}
		}
	}
	return results.sorted(), err
}

// keptIn returns the images that were imported into a namespace and still have a copy.
func keptIn(v *state.Snapshot, namespace string) (images []object.ImageRecordSpec) {
	for r := range v.ImportedImages() {
		if r.Spec.Namespace == namespace && HasCopy(v, r) {
			images = append(images, r.Spec)
		}
	}
	return images
}

// checkArchive refuses an archive before any node gets it.
func checkArchive(v *state.Snapshot, q Request, archive *imagearchive.Archive) error {
	nodes := slices.Collect(state.All[*object.Node](v, object.KindNode))
	for _, image := range archive.Images {
		if err := CheckRecord(image); err != nil {
			return err
		}
		if !slices.ContainsFunc(nodes, image.Config.RunsOn) {
			return &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("image %s is for %s, and no node has that platform", image.Names()[0], strings.Join(image.Config.Platforms, ", ")),
				Hint: "Build it for the nodes: docker build --platform linux/" + nodes[0].Status.Attributes["arch"]}
		}
	}
	return cmp.Or(q.checkTags(v, archive.Images), CheckCount(v, q.Namespace, len(archive.Images)), q.checkRoom(v, len(archive.Images), archive.Blobs()))
}

// sender returns a function that gives an image to a node, which reads the layers that the archive lacks from its peers.
func (s *Service) sender(ctx context.Context, v *state.Snapshot, watchdog *watchdog, archive *imagearchive.Archive, image object.ImageRecordSpec) func(*object.Node) error {
	var sent []object.ImageBlob
	omitted := map[string]bool{}
	for _, b := range image.Import.Blobs {
		if omitted[b.Digest] = archive.Blob(b.Digest) == nil; !omitted[b.Digest] {
			sent = append(sent, b)
		}
	}
	var peers []object.ImagePeer
	for r := range v.ImportedImages() {
		if visibleIn(image.Namespace, r) && slices.ContainsFunc(r.Spec.Import.Blobs, func(b object.ImageBlob) bool { return omitted[b.Digest] }) {
			peers = append(peers, slices.DeleteFunc(Peers(v, r.Spec), func(p object.ImagePeer) bool { return slices.Contains(peers, p) })...)
		}
	}
	return func(n *object.Node) error {
		blobs := make([]io.Reader, len(sent))
		for i, b := range sent {
			blobs[i] = archive.Blob(b.Digest)
		}
		reachable := slices.DeleteFunc(slices.Clone(peers), func(p object.ImagePeer) bool { return watchdog.failure(p.Node) != nil })
		c := object.ImageCopy{Image: image, Peers: reachable, Sent: sent, Unpack: image.Namespace == "" && image.Config.RunsOn(n)}
		return watchdog.run(ctx, n.Name, func(ctx context.Context) error { return s.Nodes.Store(ctx, n.Name, c, io.MultiReader(blobs...)) })
	}
}

// Record adds the changes that record images of one namespace, and that take their tags from other images there.
func Record(v *state.Snapshot, c *object.Changeset, images []object.ImageRecordSpec) {
	written, taken := map[object.Ref]bool{}, map[string]bool{}
	for _, image := range images {
		for _, tag := range image.Import.Tags {
			taken[tag] = true
		}
	}
	remaining := func(r *object.ImageRecord) []string {
		return slices.DeleteFunc(slices.Clone(r.Spec.Import.Tags), func(tag string) bool { return taken[tag] })
	}
	for _, image := range images {
		next := edited(object.NewImageRecord(image, c.Time))
		written[next.Ref()] = true
		was, exists := state.Find[*object.ImageRecord](v, next.Ref())
		if !exists {
			c.Create(next)
			continue
		}
		if next.Meta = was.Meta; was.Spec.Import != nil {
			next.Spec.Import.Tags = slices.Sorted(slices.Values(append(remaining(was), image.Import.Tags...)))
		}
		c.Update(was, next)
	}
	for r := range v.ImportedImages() {
		if tags := remaining(r); len(tags) < len(r.Spec.Import.Tags) && r.Spec.Namespace == images[0].Namespace && !written[r.Ref()] {
			next := edited(r)
			next.Spec.Import.Tags, next.Spec.Time = tags, c.Time
			c.Update(r, next)
		}
	}
}

// results collects what each node has stored.
type results struct {
	mu     sync.Mutex
	byNode map[string]object.NodeImages
}

// add notes the result of giving images to a node, and returns err.
func (r *results) add(node string, err error, images ...object.ImageRecordSpec) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	item := r.byNode[node]
	if item.Node = node; err != nil && !errors.As(err, &item.Error) {
		item.Error = object.Errorf(object.CodeUnavailable, object.Ref{}, "%w", err)
	}
	for _, image := range images {
		for _, name := range image.Names() {
			if err == nil {
				item.Images = append(item.Images, object.Image{Name: name, Digest: image.Digest, Size: image.Import.Size()})
			}
		}
	}
	slices.SortFunc(item.Images, func(a, b object.Image) int { return cmp.Compare(a.Name, b.Name) })
	if r.byNode == nil {
		r.byNode = map[string]object.NodeImages{}
	}
	r.byNode[node] = item
	return err
}

func (r *results) sorted() []object.NodeImages {
	return slices.SortedFunc(maps.Values(r.byNode), func(a, b object.NodeImages) int { return cmp.Compare(a.Node, b.Node) })
}
