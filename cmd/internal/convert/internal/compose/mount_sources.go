package compose

import (
	"cmp"
	"errors"
	"io/fs"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/loader"

	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// mount is something that a container mounts. One of volume, files, hostPath and memory is set.
type mount struct {
	node     *input.Node
	target   string
	readOnly bool

	volume    *volume
	directory string // of the volume
	fromImage bool
	files     *files
	hostPath  draft.Text
	hostData  bool // the host path has data that the container writes
	memory    bool
	unfit     bool // the volume stands for files of the project that a config map cannot hold

	size, owner draft.Text
	mode        int
}

// volume is persistent data: a named or anonymous volume, or a directory of the project.
type volume struct {
	name      string
	at        *input.Node
	existing  string // where Docker has its data, if that is known
	filled    bool   // it is a directory that has files
	written   bool
	anonymous bool
	users     map[*pod]bool
	object    *draft.Object
}

// findMounts decides what each mount becomes.
func (c *converter) findMounts() {
	// Whether a directory is data depends on how it and the directories above it are written, so those come first.
	var nodes []*input.Node
	for _, s := range c.services {
		nodes = append(nodes, s.Get("volumes").Items()...)
	}
	slices.SortStableFunc(nodes, func(a, b *input.Node) int {
		return cmp.Or(cmp.Compare(a.Get("read_only").Peek(), b.Get("read_only").Peek()), len(a.Get("source").Peek())-len(b.Get("source").Peek()))
	})
	mounts := map[*input.Node]*mount{}
	for _, n := range nodes {
		mounts[n] = c.volumeMount(n)
	}
	for _, s := range c.services {
		for _, n := range s.Get("volumes").Items() {
			if mounts[n] != nil {
				s.mounts = append(s.mounts, mounts[n])
			}
		}
	}
	for _, s := range c.services {
		c.inheritMounts(s)
		for _, section := range [][2]string{{"secrets", "/run/secrets"}, {"configs", "/"}} {
			for _, n := range s.Get(section[0]).Items() {
				s.mounts = append(s.mounts, c.fileMount(section[0], section[1], n))
			}
		}
		c.memoryMounts(s)
	}
	for _, s := range c.services {
		for _, m := range s.mounts {
			if m.volume != nil {
				if m.volume.users == nil {
					m.volume.users = map[*pod]bool{}
				}
				m.volume.users[s.pod], m.volume.written = true, m.volume.written || !m.readOnly
			}
		}
	}
}

func (c *converter) volume(id string, v volume) *volume {
	if c.volumes[id] == nil {
		c.volumes[id] = &v
	}
	return c.volumes[id]
}

const bindPrefix = "bind:"

// enclosing returns the volume of a directory of the project, or of one above it, with the path below that.
func (c *converter) enclosing(source string) (*volume, string) {
	for dir := source; dir != "." && path.Base(dir) != ".."; dir = path.Dir(dir) {
		if v := c.volumes[bindPrefix+dir]; v != nil {
			return v, strings.TrimPrefix(source[len(dir):], "/")
		}
	}
	return nil, ""
}

func (c *converter) volumeMount(n *input.Node) *mount {
	m := &mount{node: n, target: path.Join("/", n.Get("target").Text()), readOnly: n.Get("read_only").True()}
	source := n.Get("source")
	n.Ignore("consistency")
	n.Get("bind").Ignore("selinux", "create_host_path")
	n.Get("bind", "propagation").OneOf("rprivate", "private")
	switch kind := n.Get("type"); {
	case c.known(n) == nil && source != nil:
		text, _, _ := strings.Cut(string(c.text(n)), ":")
		m.hostPath, m.hostData = draft.Text(text), !m.readOnly
		n.Ignore("type", "source")
	case source != nil && c.known(source) == nil:
		m.hostPath, m.hostData = c.text(source), !m.readOnly
		n.Ignore("type")
	case kind.OneOf("tmpfs"):
		m.memory, m.size, m.mode = true, c.size(n.Get("tmpfs", "size")), n.Get("tmpfs", "mode").IntOr(0)
	case kind.OneOf("bind"):
		c.bindMount(m, filepath.ToSlash(source.Text()))
	case !kind.OneOf("volume"):
		return nil
	case source.Text() == "":
		m.volume, m.fromImage = c.volume("anonymous:"+n.Path()+m.target, volume{name: path.Base(m.target), at: n, anonymous: true}), true
	default:
		c.namedVolume(m, source.Peek())
	}
	m.fromImage = !n.Get("volume", "nocopy").True() && m.fromImage
	if sub := n.Get("volume", "subpath"); m.volume != nil && sub != nil {
		m.directory = sub.Text()
	}
	return m
}

func (c *converter) namedVolume(m *mount, name string) {
	n := c.declared("volumes", name)
	options := n.Get("driver_opts")
	n.Get("driver").OneOf("local")
	switch kind := options.Get("type").Peek(); {
	case kind == "tmpfs":
		m.memory, m.fromImage = true, true
	case strings.Contains(options.Get("o").Peek(), "bind"):
		c.bindMount(m, options.Get("device").Peek())
	case kind == "nfs" || kind == "nfs4" || kind == "cifs":
		if c.shares[name] == "" {
			c.shares[name] = draft.Insert(c.Ask(name+"_path", draft.String, false, options, "the directory at which all nodes have mounted the share of the volume %s", name).Ref())
		}
		m.hostPath = c.shares[name]
	default:
		stored := cmp.Or(n.Get("name").Peek(), loader.NormalizeProjectName(c.env["COMPOSE_PROJECT_NAME"])+"_"+name)
		if n.Get("external").True() {
			stored = cmp.Or(n.Get("name").Peek(), name)
		}
		m.volume, m.fromImage = c.volume("named:"+name, volume{name: name, at: m.node, existing: "/var/lib/docker/volumes/" + stored + "/_data"}), true
		return
	}
	options.Done()
}

var (
	// systemPath matches the paths that belong to the host's system rather than to an application.
	systemPath = regexp.MustCompile(`^/(|(dev|proc|sys|run|lib|lib64|boot|tmp|usr/(src|lib|bin|share/zoneinfo)|var/(run|log)|etc/(localtime|timezone|machine-id|os-release|passwd|group|hosts|ssl|pki))(/.*)?)$`)
	// dataPath matches the directories of a project, and the paths in a container, that usually have data.
	dataPath = regexp.MustCompile(`(?i)(^|/)(data|db|database|pgdata|storage|uploads|media|logs?|backups?|volumes?)$|^/(var/lib|bitnami)/[^/]+(/data)?$`)
)

// bindMount translates a path of the host. Small files of the project are configuration, its other
// directories are data, and paths outside of it stay paths of the host.
func (c *converter) bindMount(m *mount, source string) {
	source = path.Clean(source)
	home := source == "~" || strings.HasPrefix(source, "~/")
	if !path.IsAbs(source) && !draft.IsFileName(source) {
		if m.volume, m.directory = c.enclosing(source); m.volume != nil {
			return
		}
	}
	switch {
	case path.IsAbs(source):
		m.hostPath, m.hostData = draft.Literal(source), !m.readOnly && !systemPath.MatchString(source)
		if t := c.templates[m.node]; len(t) > 1 && t[0].name != "" && len(t.names()) == 1 && t[0].name != "PWD" && m.node.Get("type").Peek() == "bind" {
			text, _, _ := strings.Cut(string(c.text(m.node)), ":")
			m.hostPath = draft.Text(text)
		}
		return
	case home && m.readOnly:
		if c.shares["~"] == "" {
			c.shares["~"] = draft.Insert(c.Ask("home", draft.String, false, m.node, "the directory on the nodes that stands for ~").Ref())
		}
		m.hostPath = c.shares["~"] + draft.Literal(source[1:])
		return
	}
	if m.files = c.contents[bindPrefix+source]; m.files != nil {
		return
	}
	filled := source == "."
	if !home && !filled && c.volumes[bindPrefix+source] == nil {
		f, err := readFiles(under(c.Dir, source))
		filled = !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, errEmpty)
		switch {
		case errors.Is(err, fs.ErrNotExist) && draft.IsFileName(source):
			f = &files{entries: []entry{{key: path.Base(source)}}, at: m.node, missing: "the content of " + source + ", which does not exist", secret: holdsSecrets(source, nil)}
		case err != nil || f.live && !m.readOnly && path.Ext(source) != ".log" || f.directory && !m.readOnly && !strings.Contains(m.target, "initdb") && (dataPath.MatchString(source) || dataPath.MatchString(m.target)):
			f = nil
		}
		if f != nil {
			f.name = contentName(source)
			m.files, c.contents[bindPrefix+source] = f, f
			return
		}
	}
	m.volume = c.volume(bindPrefix+source, volume{name: contentName(source), at: m.node, existing: source, filled: filled})
	m.unfit = source == "." || !home && draft.IsFileName(source) && draft.IsFileName(m.target)
}

// contentName returns a name for a path of the project: its last two elements.
func contentName(source string) string {
	name := path.Base(source)
	if parent := path.Base(path.Dir(source)); !strings.HasPrefix(parent, ".") && parent != "~" && !strings.HasPrefix(name, parent) {
		name = parent + "-" + name
	}
	if source == "." {
		return "project"
	}
	return name
}

// inheritMounts translates volumes_from.
func (c *converter) inheritMounts(s *service) {
	for _, n := range s.Get("volumes_from").Items() {
		name, mode, _ := strings.Cut(n.Peek(), ":")
		from := c.byName[name]
		if from == nil || from == s {
			continue
		}
		n.Done()
		for _, m := range from.mounts {
			if m.node.Parent.Key == "volumes" && !slices.ContainsFunc(s.mounts, func(own *mount) bool { return own.target == m.target }) {
				inherited := *m
				inherited.readOnly = m.readOnly || mode == "ro"
				s.mounts = append(s.mounts, &inherited)
			}
		}
	}
}

// fileMount translates the use of a secret or config.
func (c *converter) fileMount(section, dir string, n *input.Node) *mount {
	m := &mount{node: n, readOnly: true, files: c.namedFiles(section, cmp.Or(n.Get("source"), n))}
	if m.target = n.Get("target").Text(); m.target == "" {
		m.target = n.Get("source").Peek()
	}
	if !path.IsAbs(m.target) {
		m.target = path.Join(dir, m.target)
	}
	m.owner, m.mode = draft.Literal(strings.TrimSuffix(n.Get("uid").Text()+":"+n.Get("gid").Text(), ":")), n.Get("mode").IntOr(0)
	return m
}

// memoryMounts translates tmpfs and shm_size.
func (c *converter) memoryMounts(s *service) {
	for _, n := range s.Get("tmpfs").Items() {
		target, list, _ := strings.Cut(n.Text(), ":")
		options := &input.Node{Kind: input.Mapping}
		for option := range strings.SplitSeq(list, ",") {
			name, value, _ := strings.Cut(option, "=")
			if name == "mode" {
				value = "0" + value
			}
			options.Add(name, input.Scalar, value)
		}
		s.mounts = append(s.mounts, &mount{node: n, target: path.Join("/", target), memory: true, size: c.size(options.Get("size")), mode: options.Get("mode").IntOr(0),
			owner: draft.Literal(strings.TrimSuffix(options.Get("uid").Text()+":"+options.Get("gid").Text(), ":"))})
	}
	if size := c.size(s.Get("shm_size")); size != "" {
		s.mounts = append(s.mounts, &mount{node: s.Get("shm_size"), target: "/dev/shm", memory: true, size: size})
	}
}
