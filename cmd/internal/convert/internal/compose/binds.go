package compose

import (
	"cmp"
	"errors"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
)

// systemPath matches the paths that belong to the host's system rather than to an application.
var systemPath = regexp.MustCompile(`^/(|run|var/(run|log)|(dev|proc|sys|lib|lib64|boot|(var/)?run/(dbus|udev|systemd)|usr/(src|lib|bin|share/zoneinfo)|etc/(localtime|timezone|machine-id|os-release|passwd|group|hosts|ssl|pki))(/.*)?)$`)

// windowsRoot matches the beginning of a path on a drive or a network share of Windows.
var windowsRoot = regexp.MustCompile(`^([A-Za-z]:(/|$)|\\)`)

// bindMount translates a path of the host. Absolute paths stay paths of the host, and placeBinds decides on
// those of the project.
func (c *converter) bindMount(m *mount, source string) {
	source = path.Clean(source)
	switch home := source == "~" || strings.HasPrefix(source, "~/"); {
	case path.IsAbs(source):
		m.hostPath = draft.Literal(source)
		if !systemPath.MatchString(source) && !draft.IsRuntimePath(source) {
			m.source = source
		}
		if t := c.templates[m.node]; len(t) > 1 && t[0].name != "" && len(t.names()) == 1 && t[0].name != "PWD" && m.node.Get("type").Peek() == "bind" {
			text, _, _ := strings.Cut(string(c.text(m.node)), ":")
			m.hostPath = draft.Text(text)
		}
	case home && m.readOnly:
		if c.shares["~"] == "" {
			c.shares["~"] = draft.Insert(c.Ask("home", draft.String, false, m.node, "the directory on the nodes that stands for ~").Ref())
		}
		m.hostPath = c.shares["~"] + draft.Literal(source[1:])
	case home:
		m.source, m.unfit = source, errors.New("it is in a home directory")
	case source == ".":
		m.source, m.unfit = source, errors.New("it is the whole project")
	case windowsRoot.MatchString(source):
		m.source = path.Join("_windows", strings.NewReplacer(":", "", `\`, "/").Replace(source))
		m.unfit = errors.New("it is an absolute Windows path")
	default:
		m.source = source
		c.readBind(m)
	}
}

// readBind reads the files with which a mount of the project starts.
func (c *converter) readBind(m *mount) {
	id := "bind:" + m.source
	if m.files = c.contents[id]; m.files != nil {
		return
	}
	f, err := readFiles(under(c.Dir, m.source))
	switch missing := errors.Is(err, fs.ErrNotExist); {
	case missing && draft.IsFileName(m.source):
		f = &files{entries: []entry{{key: path.Base(m.source)}}, at: m.node, missing: "the content of " + m.source + ", which does not exist", secret: holdsSecrets(m.source, nil)}
	case missing || errors.Is(err, errEmpty):
		return
	case err != nil:
		m.unfit = err
		return
	}
	if f.name = c.publicName(contentName(m.source), path.Base(m.target)); !f.directory {
		f.entries[0].key = c.publicName(f.entries[0].key)
	}
	m.files, c.contents[id] = f, f
}

// contentName returns a name for a path of the project: its last two elements.
func contentName(source string) string {
	name := path.Base(source)
	if parent := path.Base(path.Dir(source)); !strings.HasPrefix(parent, ".") && !strings.HasPrefix(name, parent) {
		name = parent + "-" + name
	}
	return name
}

// lineage returns a path and the directories above it, without the project's directory and the root.
func lineage(source string) []string {
	out := []string{source}
	for dir := path.Dir(source); dir != "." && dir != "/" && path.Base(dir) != ".."; dir = path.Dir(dir) {
		out = append(out, dir)
	}
	return out
}

// bindTree is the mounts of a directory and of the paths below it.
type bindTree struct {
	mounts []*mount
	pods   []*pod
}

// bindTrees groups the mounts that a config map cannot stand for: those of the host, those without files, and
// those in which a container can write.
func (c *converter) bindTrees() []*bindTree {
	each := func(visit func(*pod, *mount)) {
		for _, p := range c.pods {
			for _, s := range p.members {
				for _, m := range s.mounts {
					if m.source != "" {
						visit(p, m)
					}
				}
			}
		}
	}
	written, writtenBelow := map[string]bool{}, map[string]bool{}
	each(func(_ *pod, m *mount) {
		if !m.readOnly {
			written[m.source] = true
			for _, dir := range lineage(m.source) {
				writtenBelow[dir] = true
			}
		}
	})
	trees := map[string]*bindTree{}
	each(func(_ *pod, m *mount) {
		if m.files == nil || writtenBelow[m.source] || slices.ContainsFunc(lineage(m.source), func(dir string) bool { return written[dir] }) {
			trees[m.source] = &bindTree{}
		}
	})
	var out []*bindTree
	each(func(p *pod, m *mount) {
		t := trees[m.source]
		if t == nil {
			return
		}
		for _, dir := range lineage(m.source) {
			t = cmp.Or(trees[dir], t)
		}
		if t.mounts = append(t.mounts, m); len(t.mounts) == 1 {
			out = append(out, t)
		}
		if len(t.pods) == 0 || t.pods[len(t.pods)-1] != p {
			t.pods = append(t.pods, p)
		}
	})
	return out
}

// placeBinds gives the paths of the project their volumes. The paths that the same pods mount share one, in
// which they are laid out as in the project.
func (c *converter) placeBinds() {
	for _, t := range c.bindTrees() {
		first := t.pods[0]
		shared := len(t.pods) > 1 || !first.single()
		if t.mounts[0].hostPath != "" {
			for _, m := range t.mounts {
				m.shared = shared
			}
			continue
		}
		v := first.main.state
		if shared {
			var users []string
			for _, p := range t.pods {
				users = append(users, p.main.Key)
			}
			v = c.volume("bind:"+strings.Join(users, " "), volume{name: first.main.Key + "-shared", small: true})
		}
		for _, m := range t.mounts {
			m.volume, m.directory = v, volumeDirectory(m.source)
			if v.small && (m.files == nil || m.files.directory) {
				v.small, v.at = false, m.node
			}
		}
	}
}

// volumeDirectory returns the place of a path of the project in its volume.
func volumeDirectory(source string) string {
	elements := strings.Split(source, "/")
	for i, e := range elements {
		elements[i] = cmp.Or(reservedElements[e], e)
	}
	return path.Join(elements...)
}

var reservedElements = map[string]string{".": "_project", "..": "_parent", "~": "_home", "image-volumes": "_image-volumes"}
