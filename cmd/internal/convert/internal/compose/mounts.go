package compose

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
)

// owns reports whether each pod of the workload can have the volume for itself.
func (p *pod) owns(v *volume) bool { return len(v.users) == 1 && (v.anonymous || p.single()) }

// keepsData reports whether the workload needs a stateful set: its pod has a Docker volume of its own, or it
// can have several pods, each of which keeps the VOLUME paths of its image.
func (p *pod) keepsData() bool {
	if p.stateless {
		return false
	}
	return p.scalable() || slices.ContainsFunc(p.members, func(s *service) bool {
		return slices.ContainsFunc(s.mounts, func(m *mount) bool { return m.volume != nil && m.source == "" && !m.memory && p.owns(m.volume) })
	})
}

// podVolume returns the volume block of the pod for a source. fill is called if it is new.
func (p *pod) podVolume(id, name string, fill func(*draft.Block)) *draft.Block {
	if p.volumeOf[id] == nil {
		if p.volumeOf == nil {
			p.volumeOf = map[string]*draft.Block{}
		}
		name = draft.Name(p.publicName(name))
		b := &draft.Block{Type: "volume", Label: p.volumeNames.Take(strings.TrimPrefix(name, p.object.Name+"-"))}
		p.volumeOf[id], p.volumeBlocks = b, append(p.volumeBlocks, b)
		fill(b)
	}
	return p.volumeOf[id]
}

func (p *pod) containerMounts(s *service) {
	if !p.stateless {
		p.storeImageVolumes(s)
	}
	for _, m := range s.mounts {
		b := s.block.Add("mount", "").Set("path", draft.Literal(m.target))
		switch {
		case m.memory && (m.volume == nil || p.owns(m.volume)):
			id := s.Key + m.target
			if m.volume != nil {
				id = m.volume.name
			}
			b.Label = p.podVolume(id, path.Base(m.target), func(v *draft.Block) {
				m.access(v).Add("empty_dir", "").Set("memory", draft.True).Set("size", m.size)
			}).Label
			b.Set("directory", draft.Literal(m.directory))
			if policy, _ := s.restartPolicy(); policy != restartNever {
				p.Differs(b, m.node, "The tmpfs keeps its files when the container restarts, whereas Docker emptied it. Make sure that the program tolerates its old PID files, locks and sockets.")
			}
		case m.volume != nil:
			p.mountVolume(b, m)
		case m.files != nil:
			if b.Label = p.filesVolume(m).Label; !m.files.directory {
				b.Set("file", draft.Literal(m.files.entries[0].key))
			}
			continue // It is read-only.
		default:
			b.Label = p.podVolume(string(m.hostPath), path.Base(m.target), func(v *draft.Block) { p.hostPath(v, m) }).Label
		}
		b.SetIf("from_image", m.fromImage).SetIf("read_only", m.readOnly).SetIf("no_exec", m.noExec)
	}
	p.stayTogether(s)
}

func (p *pod) mountVolume(b *draft.Block, m *mount) {
	b.Label = p.persistentVolume(m.volume).Label
	if m.files != nil && !m.files.directory {
		name := m.directory
		if key := m.files.entries[0].key; key != path.Base(name) { // The file's own name is private.
			name = path.Join(name, key)
		}
		b.Set("file", draft.Literal(name))
	} else {
		b.Set("directory", draft.Literal(m.directory))
	}
	switch {
	case m.files != nil:
		b.Set("from_volume", draft.Literal(p.filesVolume(m).Label))
		p.Check(b, m.node, "This writable copy ties the pod to its node. If the program only reads it, add :ro and convert again.")
	case m.unfit != nil:
		p.Lost(b, m.node, "The mount at %s starts as an empty directory. Its source is not copied, because %s. Add the files to the image, or restore them into the volume.", m.target, m.unfit.Error())
	case m.memory:
		if m.volume.object != nil {
			m.volume.object.Set("size", m.size)
		}
		m.mode = cmp.Or(m.mode, 0o1777) // the default of a tmpfs
		m.access(p.persistentVolume(m.volume))
		p.Lost(b, m.node, "Pods cannot share memory, so the volume %s is on a disk. It is not emptied when they stop.", m.volume.name)
	}
}

func (m *mount) access(volume *draft.Block) *draft.Block {
	if m.mode != 0 {
		volume.Set("mode", draft.Mode(m.mode))
	}
	return volume.Set("owner", m.owner)
}

// filesVolume returns the volume block for the config map or secret of a mount.
func (p *pod) filesVolume(m *mount) *draft.Block {
	x := p.contentOf(m.files, m.node)
	m.mode = cmp.Or(m.mode, m.files.mode)
	return p.podVolume(fmt.Sprint(x.Address(), m.mode, m.owner), x.Name, func(v *draft.Block) { m.access(v.Set(string(x.Kind), x.Ref("name"))) })
}

func (p *pod) hostPath(v *draft.Block, m *mount) {
	v.Set("host_path", m.hostPath).SetIf("shared", (m.shared || !p.single()) && !m.readOnly)
	switch source := m.node.Get("source").Peek(); {
	case draft.IsRuntimePath(source):
		p.Lost(v, m.node, "%s belongs to Docker, which Berth's nodes do not run. Remove the mount, or the service if it cannot work without it.", source)
	case m.source != "":
		v.SetIf("create", !m.node.Get("bind", "create_host_path").False())
		p.Check(v, m.node, "This is a path on the pod's node. If one node has its files already, add a constraint for that node.")
	case !systemPath.MatchString(source):
		p.Check(v, m.node, "This path must exist on the pod's node. Add a constraint for that node, or use a volume instead.")
	}
}

// stayTogether keeps the pods that share a path of the host on one node, by a volume that they all mount.
func (p *pod) stayTogether(s *service) {
	i := slices.IndexFunc(s.mounts, func(m *mount) bool { return m.shared })
	if i < 0 || p.object.Kind == object.KindDaemonSet {
		return
	}
	anchor := p.volume("anchor", volume{name: "same-node", small: true})
	first := anchor.object == nil
	s.block.Add("mount", p.persistentVolume(anchor).Label).Set("path", draft.Text("/.same-node"))
	if first {
		p.Check(anchor.object.Block, s.mounts[i].node, "This volume stays empty. It keeps the pods that share a host_path on one node.")
	}
}

// persistentVolume returns the volume block of the pod for a volume.
func (p *pod) persistentVolume(v *volume) *draft.Block {
	return p.podVolume(fmt.Sprintf("%p", v), v.name, func(b *draft.Block) { p.persistent(b, v) })
}

func (p *pod) persistent(b *draft.Block, v *volume) {
	switch kind := p.object.Kind; {
	case p.owns(v) && kind == object.KindJob && !p.single():
		b.Add("empty_dir", "")
	case p.owns(v) && kind == object.KindStatefulSet:
		p.guessSize(b, v, p.object.Name+"-0-"+b.Label)
	case len(v.users) == 1 && kind == object.KindDaemonSet:
		p.guessSize(b, &volume{at: v.at, small: v.small}, "")
	default:
		if v.object == nil {
			v.object = p.Place(p.Declare(object.KindVolume, p.Namespace, v.name))
			p.guessSize(v.object.Block, v, v.object.Label)
			v.object.SetIf("shared", len(v.users) != 1 || !p.single())
		}
		b.Set("volume", v.object.Ref("name"))
	}
}

// smallSize is reserved for a volume that may well stay empty. It is not a limit.
const smallSize draft.Text = "512Mi"

// guessSize sets the size of a volume, and says how to bring its data along.
func (c *converter) guessSize(b *draft.Block, v *volume, address string) {
	switch b.Set("size", draft.GuessedSize); {
	case v.small:
		b.Set("size", smallSize)
	case v.existing == "":
		c.Check(b, v.at, "The volume for this mount reserves %s, because Compose gives no size. Adjust that before the first apply.", draft.GuessedSize)
	default:
		c.Check(b, v.at, "The volume starts empty and reserves %s, because Compose gives no size. To adopt existing data, add an import block with to = volume.%s and id = %q.", draft.GuessedSize, address, "NODE:"+v.existing)
	}
}
