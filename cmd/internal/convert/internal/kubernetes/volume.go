package kubernetes

import (
	"cmp"
	"path"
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
	block      *draft.Block // nil if it is made of files, or cannot be translated
	content    *content
	files      []file
	claim      *claim
	readOnly   bool
	written    bool
}

// file is one key of a config map or secret at a path in the volume.
type file struct {
	block     *draft.Block
	key, path string
}

func (p *pod) findVolumes() {
	p.volumes = map[string]*volume{}
	for _, n := range p.spec.Get("volumes").Items() {
		p.volumes[n.Get("name").Peek()] = &volume{node: n}
	}
	for _, n := range p.w.spec.Get("volumeClaimTemplates").Items() {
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
	case n.Get("configMap") != nil:
		p.contentVolume(name, v, "ConfigMap", n.Get("configMap"), n.Get("configMap", "defaultMode"), false)
	case n.Get("secret") != nil:
		p.contentVolume(name, v, "Secret", n.Get("secret"), n.Get("secret", "defaultMode"), false)
	case n.Get("projected") != nil:
		p.projected(name, v)
	case n.Get("hostPath") != nil:
		v.block = p.newVolume(name).Set("host_path", draft.Literal(n.Get("hostPath", "path").Text())).SetIf("shared", p.w.mostReplicas > 1)
		if kind := n.Get("hostPath", "type"); kind.Text() == "DirectoryOrCreate" {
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
		v.block = p.newVolume(name)
		v.block.Add("empty_dir", "").Set("size", bytesOf(n.Get("ephemeral", "volumeClaimTemplate", "spec", "resources", "requests", "storage")))
		n.Ignore("ephemeral")
	case n.Entry("emptyDir") != nil || len(n.Unread()) == 0: // a volume without a source is an empty directory
		v.block = p.newVolume(name)
		dir := n.Get("emptyDir")
		dir.Get("medium").OneOf("")
		v.block.Add("empty_dir", "").SetIf("memory", dir.Get("medium").OneOf("Memory")).Set("size", bytesOf(dir.Get("sizeLimit")))
	}
	p.Rest(cmp.Or(v.block, p.Block), n)
}

// ownedByGroup gives a new persistent volume to the pod's fsGroup.
func (p *pod) ownedByGroup(b *draft.Block) {
	if p.fsGroup >= 0 {
		setGroup(b, p.fsGroup)
	}
}

func setGroup(b *draft.Block, group int) {
	b.Set("owner", draft.Text(":"+strconv.Itoa(group))).Set("mode", draft.Mode(0o2775))
}

// contentVolume translates a config map or secret. With items, or as a part of a projected volume, it
// becomes single files.
func (p *pod) contentVolume(name string, v *volume, kind string, source, defaultMode *input.Node, projected bool) {
	optional := source.Get("optional").True()
	x := p.content(kind, p.w.namespace, cmp.Or(source.Get("secretName"), source.Get("name")), optional)
	if x == nil {
		source.Done()
		if !projected {
			v.block = p.newVolume(name)
			v.block.Add("empty_dir", "")
		}
		return
	}
	p.w.connects = append(p.w.connects, p.mentionedIn(x)...)
	byMode := map[int]*draft.Block{}
	block := func(mode int) *draft.Block {
		if byMode[mode] == nil {
			byMode[mode] = p.newVolume(name).Set(string(x.Kind), x.Ref("name"))
			p.fileMode(byMode[mode], mode)
		}
		return byMode[mode]
	}
	mode := defaultMode.IntOr(0o644)
	items := source.Get("items").Items()
	for _, item := range items {
		if key := item.Get("key").Text(); x.use(key, optional) {
			v.files = append(v.files, file{block(item.Get("mode").IntOr(mode)), key, path.Clean(item.Get("path").Text())})
		}
		item.Done()
	}
	switch {
	case len(items) > 0:
	case !projected:
		v.block, v.content = block(mode), x
	case x.absent:
		p.Lost(p.Block, source, "The keys of the %s %s are unknown, so it cannot be combined with other files. Mount each key as a file.", kind, x.name)
	default:
		for _, key := range x.keys {
			x.use(key, false)
			v.files = append(v.files, file{block(mode), key, key})
		}
	}
}

// fileMode sets the access to the files of a config map or secret. They are read-only in any case.
func (p *pod) fileMode(b *draft.Block, mode int) {
	if mode &= 0o777; p.fsGroup >= 0 && mode&0o004 == 0 { // the kubelet lets the fsGroup read
		mode |= 0o440
		b.Set("owner", draft.Text(":"+strconv.Itoa(p.fsGroup)))
	}
	if mode&^0o200 != 0o444 {
		b.Set("mode", draft.Mode(mode))
	}
}

func (p *pod) projected(name string, v *volume) {
	n := v.node.Get("projected")
	if strings.HasPrefix(name, "kube-api-access-") { // Kubernetes adds it to every pod
		n.Done()
		return
	}
	sources := n.Get("sources").Items()
	for _, source := range sources {
		if from := source.Get("configMap"); from != nil {
			p.contentVolume(name, v, "ConfigMap", from, n.Get("defaultMode"), len(sources) > 1)
		} else if from := source.Get("secret"); from != nil {
			p.contentVolume(name, v, "Secret", from, n.Get("defaultMode"), len(sources) > 1)
		}
	}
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
		for _, f := range v.files {
			if below, ok := strings.CutPrefix(f.path+"/", sub+"/"); ok || sub == "" {
				container.Add("mount", f.block.Label).Set("path", draft.Literal(path.Join(target, below))).Set("file", draft.Literal(f.key))
			}
		}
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
		case draft.IsFileName(sub) && draft.IsFileName(target): // an init container writes it
			b.Set("file", draft.Literal(sub))
		default:
			b.Set("directory", draft.Literal(sub))
		}
		b.SetIf("read_only", readOnly && v.content == nil)
		v.written = v.written || !readOnly
	}
}
