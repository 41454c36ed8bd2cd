package kubernetes

import (
	"cmp"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// claim is a PersistentVolumeClaim: a volume of Berth, or a directory that exists already.
type claim struct {
	object   *draft.Object
	hostPath draft.Text
	blocks   []*draft.Block // the volumes of pods that name it, and have no fsGroup
	group    int            // the fsGroup of another pod; 0 if there is none
	writers  int
}

func (c *converter) declareClaim(m *manifest) {
	spec := m.Get("spec")
	if path := c.existingDirectory(c.boundVolume(m)); path != "" {
		c.claims[m.id], m.merged = &claim{hostPath: path}, true
		return
	}
	o := c.Place(c.declare(object.KindVolume, m))
	c.claims[m.id] = &claim{object: o}
	c.claimSpec(o.Block, m.Node)
	if modes := spec.Get("accessModes"); slices.Contains(modes.Texts(), "ReadWriteMany") {
		c.Check(o.Block, modes, "All pods that mount this volume run on its node, unless you give it a class of network storage.")
	}
}

// boundVolume returns the PersistentVolume that a claim names or would be bound to, or nil.
func (c *converter) boundVolume(claim *manifest) *manifest {
	if name := claim.Get("spec", "volumeName"); name != nil {
		return c.byID[id{"PersistentVolume", "", name.Peek()}]
	}
	if c.unbound == nil {
		c.unbound = map[string][]*manifest{}
		for _, pv := range c.ofKinds("PersistentVolume") {
			class := pv.Get("spec", "storageClassName").Peek()
			c.unbound[class] = append(c.unbound[class], pv)
		}
	}
	class := claim.Get("spec", "storageClassName").Peek()
	for _, pv := range c.unbound[class] {
		wanted := claim.Get("spec", "selector", "matchLabels").Entries()
		if reserved := pv.Get("spec", "claimRef", "name").Peek(); reserved == claim.name ||
			reserved == "" && !pv.merged && !slices.ContainsFunc(wanted, func(l *input.Node) bool { return pv.Get("metadata", "labels", l.Key).Peek() != l.Peek() }) {
			return pv
		}
	}
	return nil
}

// existingDirectory returns the path on the nodes of a PersistentVolume that was made by hand. It is empty
// for one that a provisioner has made.
func (c *converter) existingDirectory(pv *manifest) draft.Text {
	if pv == nil || pv.Get("metadata", "annotations", "pv.kubernetes.io/provisioned-by") != nil {
		return ""
	}
	spec := pv.Get("spec")
	if nfs := spec.Get("nfs"); nfs != nil {
		pv.merged = true
		return c.nfs(pv.name, nfs)
	}
	path := cmp.Or(spec.Get("hostPath", "path"), spec.Get("local", "path"))
	if path != nil {
		pv.merged = true
		c.Check(nil, path, "%s is a host_path now. The directory must exist; add a constraint for its node to the pods that mount it.", pv)
	}
	return draft.Literal(path.Peek())
}

// nfs returns the directory at which the nodes have mounted an export.
func (c *converter) nfs(name string, n *input.Node) draft.Text {
	defer n.Done()
	export := n.Get("server").Peek() + ":" + n.Get("path").Peek()
	if c.exports[export] == "" {
		c.exports[export] = draft.Insert(c.Ask(name+"_path", draft.String, false, n, "the directory at which all nodes have mounted the NFS export %s", export).Ref())
	}
	return c.exports[export]
}

// claimSpec sets the size of a volume from a claim or from the template of one.
func (c *converter) claimSpec(b *draft.Block, claim *input.Node) {
	spec := claim.Get("spec")
	size := bytesOf(spec.Get("resources", "requests", "storage"))
	if size == "" {
		size = draft.GuessedSize
		c.Check(b, claim, "The claim has no usable size, so its volume reserves %s. Adjust that before the first apply.", draft.GuessedSize)
	}
	b.Set("size", size)
	spec.Get("volumeMode").OneOf("Filesystem")
	spec.Get("resources").Ignore("limits")
	spec.Ignore("accessModes", "storageClassName", "volumeName", "selector")
}

// claim returns the claim that a node names. One that the input lacks becomes a new volume.
func (c *converter) claim(namespace string, name *input.Node) *claim {
	of := id{"PersistentVolumeClaim", namespace, name.Text()}
	if c.claims[of] == nil {
		o := c.Place(c.Declare(object.KindVolume, namespace, of.name))
		c.Check(o.Set("size", draft.GuessedSize), name, "The claim %s is not in the input, so its volume reserves %s. Adjust the size before the first apply.", of.name, draft.GuessedSize)
		c.claims[of] = &claim{object: o}
	}
	return c.claims[of]
}

// exclusiveClaim returns the name of a claim that a workload writes to and that may not be meant for several
// writers, or "".
func (c *converter) exclusiveClaim(w *workload) string {
	written := map[string]bool{}
	for _, container := range slices.Concat(w.containers()) {
		for _, m := range container.Get("volumeMounts").Items() {
			if !m.Get("readOnly").True() {
				written[m.Get("name").Peek()] = true
			}
		}
	}
	for _, v := range w.template.Get("spec", "volumes").Items() {
		source := v.Get("persistentVolumeClaim")
		of := id{"PersistentVolumeClaim", w.namespace, source.Get("claimName").Peek()}
		if of.name != "" && written[v.Get("name").Peek()] && !source.Get("readOnly").True() &&
			!slices.Contains(c.node(of).Get("spec", "accessModes").Texts(), "ReadWriteMany") {
			return of.name
		}
	}
	return ""
}

// shareGroup gives the volume to the fsGroup of one pod in all pods, because Berth sets the owner only while the
// volume is empty, whichever pod comes first.
func (x *claim) shareGroup() {
	for _, b := range x.blocks {
		if x.group > 0 {
			setGroup(b, x.group)
		}
	}
}
