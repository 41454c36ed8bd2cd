package compose

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
)

// owns reports whether each pod of the workload can have the volume for itself.
func (p *pod) owns(v *volume) bool { return len(v.users) == 1 && (v.anonymous || p.single()) }

// keepsData reports whether the workload needs a stateful set: its pod has a volume of its own, or has to
// return to the node on which it has written a directory.
func (p *pod) keepsData() bool {
	return slices.ContainsFunc(p.members, func(s *service) bool {
		return slices.ContainsFunc(s.mounts, func(m *mount) bool { return m.volume != nil && p.owns(m.volume) || m.hostData && p.single() })
	})
}

// podVolume returns the volume block of the pod for a source. fill is called if it is new.
func (p *pod) podVolume(id, name string, fill func(*draft.Block)) *draft.Block {
	if p.volumeOf[id] == nil {
		if p.volumeOf == nil {
			p.volumeOf = map[string]*draft.Block{}
		}
		name = draft.Name(name)
		b := &draft.Block{Type: "volume", Label: p.volumeNames.Take(strings.TrimPrefix(name, p.object.Name+"-"))}
		p.volumeOf[id], p.volumeBlocks = b, append(p.volumeBlocks, b)
		fill(b)
	}
	return p.volumeOf[id]
}

func (p *pod) containerMounts(s *service) {
	for _, m := range s.mounts {
		b := s.block.Add("mount", "").Set("path", draft.Literal(m.target))
		switch {
		case m.files != nil:
			p.mountFiles(b, m)
		case m.memory:
			b.Label = p.podVolume(s.Key+m.target, path.Base(m.target), func(v *draft.Block) {
				m.access(v).Add("empty_dir", "").Set("memory", draft.True).Set("size", m.size)
			}).Label
		case m.volume != nil:
			b.Label = p.podVolume(fmt.Sprintf("%p", m.volume), m.volume.name, func(v *draft.Block) { p.persistent(v, m) }).Label
			b.Set("directory", draft.Literal(m.directory))
			p.exclusive = p.exclusive || !m.readOnly
			if m.unfit || m.volume.filled && !m.volume.written {
				p.Lost(b, m.node, "A config map holds up to %d plain files of %s in all, and never the project itself. The container gets an empty directory; add the files to the image.", maxFilesCount, draft.Bytes(maxFilesSize))
			}
		default:
			b.Label = p.podVolume(string(m.hostPath), path.Base(m.target), func(v *draft.Block) { p.hostPath(v, m) }).Label
		}
		b.SetIf("from_image", m.fromImage).SetIf("read_only", m.readOnly && m.files == nil)
	}
}

func (m *mount) access(volume *draft.Block) *draft.Block {
	if m.mode != 0 {
		volume.Set("mode", draft.Mode(m.mode))
	}
	return volume.Set("owner", m.owner)
}

func (p *pod) mountFiles(b *draft.Block, m *mount) {
	x := p.contentOf(m.files)
	if m.mode == 0 && m.files.executable {
		m.mode = 0o755
	}
	b.Label = p.podVolume(fmt.Sprint(x.Address(), m.mode, m.owner), x.Name, func(v *draft.Block) { m.access(v.Set(string(x.Kind), x.Ref("name"))) }).Label
	if !m.files.directory {
		b.Set("file", draft.Literal(m.files.entries[0].key))
	}
	if !m.readOnly {
		p.Check(b, m.node, "%s is read-only now. If the program writes there, use a volume instead.", m.target)
	}
}

func (p *pod) hostPath(v *draft.Block, m *mount) {
	v.Set("host_path", m.hostPath).SetIf("shared", !p.single() && !m.readOnly)
	switch source := m.node.Get("source").Peek(); {
	case draft.IsRuntimePath(source):
		p.Lost(v, m.node, "%s belongs to Docker, which Berth's nodes do not run. Remove the mount, or the service if it cannot work without it.", source)
	case !systemPath.MatchString(source):
		p.Check(v, m.node, "This path must exist on the pod's node. Add a constraint for that node, or use a volume instead.")
	}
}

func (p *pod) persistent(b *draft.Block, m *mount) {
	v := m.volume
	switch kind := p.object.Kind; {
	case p.owns(v) && v.anonymous && kind == object.KindJob:
		b.Add("empty_dir", "")
	case p.owns(v) && kind == object.KindStatefulSet:
		p.guessSize(b, v, p.object.Name+"-0-"+b.Label)
	case len(v.users) == 1 && kind == object.KindDaemonSet:
		p.guessSize(b, &volume{at: v.at}, "")
	default:
		if v.object == nil {
			v.object = p.Place(p.Declare(object.KindVolume, p.Namespace, v.name))
			p.guessSize(v.object.Block, v, v.object.Label)
			v.object.SetIf("shared", len(v.users) > 1 || !p.single())
		}
		b.Set("volume", v.object.Ref("name"))
	}
}

// guessSize sets the size of a volume, and says how to bring its data along.
func (c *converter) guessSize(b *draft.Block, v *volume, address string) {
	b.Set("size", draft.GuessedSize)
	if v.existing == "" {
		c.Check(b, v.at, "The size is a guess.")
		return
	}
	from := v.existing
	if !path.IsAbs(from) {
		from = "/PATH/TO/" + strings.TrimLeft(from, "~./")
	}
	empty := "the volume starts empty"
	if v.filled {
		empty = "the files in " + v.existing + " are taken for data and not copied"
	}
	c.Check(b, v.at, "The size is a guess, and %s. To adopt existing data, add an import block with to = volume.%s and id = %q.", empty, address, "NODE:"+from)
}
