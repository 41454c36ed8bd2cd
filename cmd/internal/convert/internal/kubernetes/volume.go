package kubernetes

import (
	"cmp"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// volume is a volume of a pod. It is translated when a container first mounts it.
type volume struct {
	node     *input.Node
	template bool // of a stateful set

	translated bool
	block      *draft.Block // nil if it cannot be translated
	content    *content
	projected  []string     // the known paths of its files, if it is projected
	mountedBy  *draft.Block // the first container
	claim      *claim
	readOnly   bool
	written    bool
}

func (p *pod) findVolumes() {
	p.volumes = map[string]*volume{}
	for _, n := range p.spec.Get("volumes").Items() {
		p.volumes[n.Get("name").Peek()] = &volume{node: n}
	}
	for _, n := range p.w.spec.Get("volumeClaimTemplates").Items() {
		if overridden := p.volumes[n.Get("metadata", "name").Peek()]; overridden != nil {
			overridden.node.Done()
		}
		p.volumes[n.Get("metadata", "name").Peek()] = &volume{node: n, template: true}
	}
}

// finishVolumes writes the volumes after the containers. Those that no container mounts have no effect.
func (p *pod) finishVolumes() {
	p.Append(p.declared...)
	for _, v := range p.volumes {
		if !v.translated {
			v.node.Done()
		}
		if v.claim != nil && v.claim.object != nil && v.written {
			v.claim.writers += max(p.w.mostReplicas, 1)
			v.claim.object.SetIf("shared", v.claim.writers > 1 || p.w.object.Kind == object.KindDaemonSet)
		}
	}
}

func (p *pod) newVolume(name string) *draft.Block {
	b := &draft.Block{Type: "volume", Label: p.volumeNames.Take(draft.Name(name))}
	p.declared = append(p.declared, b)
	return b
}

func (p *pod) translateVolume(name string, v *volume) {
	n := v.node
	v.translated = true
	n.Ignore("name")
	switch {
	case v.template:
		v.block = p.newVolume(name)
		p.claimSpec(v.block, n)
		if grown := p.grown[id{"PersistentVolumeClaim", p.w.namespace, name + "-" + p.w.name}]; grown > quantity(n.Get("spec", "resources", "requests", "storage"), 1) {
			v.block.Set("size", draft.Bytes(grown))
		}
		p.ownedByGroup(v.block)
		n.Ignore("metadata", "apiVersion", "kind", "status")
	case n.Get("persistentVolumeClaim", "claimName") != nil:
		v.block, v.claim = p.newVolume(name), p.claim(p.w.namespace, n.Get("persistentVolumeClaim", "claimName"))
		if v.readOnly = n.Get("persistentVolumeClaim", "readOnly").True(); v.claim.object != nil {
			p.ownedByGroup(v.block.Set("volume", v.claim.object.Ref("name")))
			if v.claim.group = cmp.Or(v.claim.group, max(p.fsGroup, 0)); p.fsGroup < 0 {
				v.claim.blocks = append(v.claim.blocks, v.block)
			}
		} else {
			v.block.Set("host_path", v.claim.hostPath).SetIf("shared", p.w.mostReplicas > 1)
		}
	case cmp.Or(n.Get("configMap"), n.Get("secret")) != nil:
		p.files(name, v, []*input.Node{n}, cmp.Or(n.Get("configMap", "defaultMode"), n.Get("secret", "defaultMode")))
	case n.Get("projected") != nil && strings.HasPrefix(name, "kube-api-access-"): // Kubernetes adds it to every pod
		n.Done()
	case n.Get("projected") != nil:
		p.files(name, v, n.Get("projected", "sources").Items(), n.Get("projected", "defaultMode"))
	case n.Get("hostPath") != nil:
		v.block = p.newVolume(name).Set("host_path", draft.Literal(n.Get("hostPath", "path").Text())).SetIf("shared", p.w.mostReplicas > 1)
		if kind := n.Get("hostPath", "type"); kind.Text() == "DirectoryOrCreate" || kind.Peek() == "" {
			v.block.Set("create", draft.True)
		} else if kind.Peek() == "FileOrCreate" {
			p.Differs(v.block, kind, "Berth does not create a file as a host_path. Create it on the nodes first.")
		}
		if draft.IsRuntimePath(n.Get("hostPath", "path").Peek()) {
			p.Lost(v.block, n.Get("hostPath", "path"), "Berth's nodes do not have the sockets and directories of Docker or the kubelet.")
		}
	case n.Get("nfs") != nil:
		v.readOnly = n.Get("nfs", "readOnly").True()
		v.block = p.newVolume(name).Set("host_path", p.nfs(name, n.Get("nfs"))).Set("shared", draft.True)
	case n.Get("ephemeral") != nil:
		v.block = p.newScratchVolume(name)
		v.block.Add("empty_dir", "").Set("size", bytesOf(n.Get("ephemeral", "volumeClaimTemplate", "spec", "resources", "requests", "storage")))
		n.Ignore("ephemeral")
	case n.Entry("emptyDir") != nil || len(n.Unread()) == 0: // a volume without a source is an empty directory
		v.block = p.newScratchVolume(name)
		dir := n.Get("emptyDir")
		dir.Get("medium").OneOf("")
		v.block.Add("empty_dir", "").SetIf("memory", dir.Get("medium").OneOf("Memory")).Set("size", bytesOf(dir.Get("sizeLimit")))
	}
	p.Rest(cmp.Or(v.block, p.Block), n)
}

// newScratchVolume returns a volume with the mode of an emptyDir, in which every user can replace the files of others.
func (p *pod) newScratchVolume(name string) *draft.Block {
	if p.fsGroup < 0 {
		return p.newVolume(name).Set("mode", draft.Mode(0o777))
	}
	return p.newVolume(name).Set("owner", draft.Text(":"+strconv.Itoa(p.fsGroup))).Set("mode", draft.Mode(0o2777))
}

// ownedByGroup gives a persistent volume and its existing files to the pod's fsGroup.
func (p *pod) ownedByGroup(b *draft.Block) {
	if p.fsGroup < 0 {
		return
	}
	when := draft.Text("always")
	if p.spec.Get("securityContext", "fsGroupChangePolicy").Peek() == "OnRootMismatch" {
		when = "on_mismatch"
	}
	b.Set("owner", draft.Text("0:"+strconv.Itoa(p.fsGroup))).Set("mode", draft.Mode(0o2775)).Set("change_group", when)
}

func setGroup(b *draft.Block, group int) {
	b.Set("owner", draft.Text(":"+strconv.Itoa(group))).Set("mode", draft.Mode(0o2775))
}

// mounts adds the mounts of a container.
func (p *pod) mounts(container *draft.Block, n *input.Node) {
	for _, m := range n.Get("volumeMounts").Items() {
		name := m.Get("name").Peek()
		v := p.volumes[name]
		if v == nil {
			p.Lost(container, m, "The pod has no volume %s, so the mount is left out.", name)
			continue
		}
		if !v.translated {
			p.translateVolume(name, v)
		}
		m.Ignore("name")
		m.Get("mountPropagation").OneOf("None")
		m.Get("recursiveReadOnly").OneOf("Disabled", "IfPossible", "Enabled")
		target, sub := path.Join("/", m.Get("mountPath").Text()), strings.Trim(path.Join("/", m.Get("subPath").Text()), "/")
		readOnly := m.Get("readOnly").True() || v.readOnly
		if v.block == nil {
			continue
		}
		b := container.Add("mount", v.block.Label).Set("path", draft.Literal(target))
		switch {
		case v.content != nil && sub == "":
			v.content.whole()
		case v.content != nil:
			v.content.use(sub, false)
			b.Set("file", draft.Literal(sub))
		case slices.Contains(v.projected, sub):
			b.Set("file", draft.Literal(sub))
		case v.mayHaveFiles(container) && draft.IsFileName(sub) && draft.IsFileName(target):
			b.Set("file", draft.Literal(sub))
			p.Check(b, m, "The subPath %s is taken for an existing file. If it is a directory, replace file with directory.", sub)
		default:
			b.Set("directory", draft.Literal(sub))
		}
		b.SetIf("read_only", readOnly && v.content == nil && v.projected == nil)
		v.mountedBy = cmp.Or(v.mountedBy, container)
		v.written = v.written || !readOnly
	}
}

// mayHaveFiles reports whether anything can have written a volume before a container starts. Otherwise, Kubernetes
// creates a subPath as a directory.
func (v *volume) mayHaveFiles(container *draft.Block) bool {
	isShared := v.claim != nil || cmp.Or(v.node.Get("hostPath"), v.node.Get("nfs")) != nil
	return isShared || v.mountedBy != nil && v.mountedBy != container
}
