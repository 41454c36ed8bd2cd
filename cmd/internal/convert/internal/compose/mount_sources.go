package compose

import (
	"cmp"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/loader"

	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// mount is something that a container mounts. One of volume, files, hostPath and memory is set, except that
// a volume may start with files.
type mount struct {
	node     *input.Node
	target   string
	readOnly bool

	volume    *volume
	directory string // of the volume
	fromImage bool
	files     *files
	hostPath  draft.Text
	source    string // the path of a bind mount, unless it belongs to the system
	shared    bool   // other pods mount the host path too
	noExec    bool
	memory    bool
	unfit     error // why the volume does not start with the files of its source

	size, owner draft.Text
	mode        int
}

// volume is persistent data: a named or anonymous volume, or paths of the project.
type volume struct {
	name      string
	at        *input.Node
	existing  string // where Docker has its data, if that is known
	small     bool   // it has no known directory of data
	anonymous bool
	users     map[*pod]bool
	object    *draft.Object
}

// findMounts decides what each mount becomes.
func (c *converter) findMounts() {
	for _, s := range c.services {
		s.state = &volume{name: s.Key + "-state", small: true, anonymous: true, users: map[*pod]bool{s.pod: true}}
		for _, n := range s.Get("volumes").Items() {
			if m := c.volumeMount(n); m != nil {
				s.mounts = append(s.mounts, m)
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
	c.dropCodeMounts()
	c.placeBinds()
	for _, s := range c.services {
		for _, m := range s.mounts {
			if m.volume != nil {
				if m.volume.users == nil {
					m.volume.users = map[*pod]bool{}
				}
				m.volume.users[s.pod] = true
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

func (c *converter) volumeMount(n *input.Node) *mount {
	m := &mount{node: n, target: path.Join("/", n.Get("target").Text()), readOnly: n.Get("read_only").True()}
	source := n.Get("source")
	n.Ignore("consistency")
	n.Get("bind").Ignore("selinux", "create_host_path")
	n.Get("bind", "propagation").OneOf("rprivate", "private")
	switch kind := n.Get("type"); {
	case c.known(n) == nil && source != nil:
		text, _, _ := strings.Cut(string(c.text(n)), ":")
		m.hostPath, m.source = draft.Text(text), text
		n.Ignore("type", "source")
	case source != nil && c.known(source) == nil:
		m.hostPath = c.text(source)
		m.source = string(m.hostPath)
		n.Ignore("type")
	case kind.OneOf("tmpfs"):
		m.memory, m.size, m.mode = true, c.size(n.Get("tmpfs", "size")), c.fileMode(n.Get("tmpfs", "mode"), 0o1777)
		m.noExec = true
	case kind.OneOf("bind"):
		c.bindMount(m, source.Text())
	case !kind.OneOf("volume"):
		return nil
	case source.Text() == "":
		m.volume, m.fromImage = c.volume("anonymous:"+n.Path()+m.target, volume{name: c.publicName(path.Base(m.target)), at: n, anonymous: true}), true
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
		m.memory, m.fromImage, m.volume = true, true, c.volume("named:"+name, volume{name: name, small: true})
		c.memoryOptions(m, options.Get("o").Peek())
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

// inheritMounts translates volumes_from.
func (c *converter) inheritMounts(s *service) {
	for _, n := range s.Get("volumes_from").Items() {
		name, mode, _ := strings.Cut(n.Peek(), ":")
		from := c.byName[name]
		if from == nil || from == s {
			continue
		}
		c.Lost(nil, n, "%s gets the mounts of %s, but not the VOLUME paths of its image. If it needs those, declare them as volumes.", s.Key, name)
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
	m.owner, m.mode = ownerOf(n), c.fileMode(n.Get("mode"), 0o777)
	return m
}

// memoryMounts translates tmpfs and shm_size.
func (c *converter) memoryMounts(s *service) {
	for _, n := range s.Get("tmpfs").Items() {
		target, list, _ := strings.Cut(n.Text(), ":")
		m := &mount{node: n, target: path.Join("/", target), memory: true, noExec: true} // Docker's default is noexec.
		c.memoryOptions(m, list)
		s.mounts = append(s.mounts, m)
	}
	if size := c.size(s.Get("shm_size")); size != "" {
		s.mounts = append(s.mounts, &mount{node: s.Get("shm_size"), target: "/dev/shm", memory: true, size: size})
	}
}

// memoryOptions translates the mount options of a tmpfs.
func (c *converter) memoryOptions(m *mount, list string) {
	options := &input.Node{Kind: input.Mapping, File: m.node.File}
	for option := range strings.SplitSeq(list, ",") {
		switch name, value, _ := strings.Cut(option, "="); name {
		case "", "rw", "nosuid", "nodev", "noatime", "relatime":
		case "exec", "noexec":
			m.noExec = name == "noexec"
		case "ro":
			m.readOnly = true
		case "mode":
			options.Add(name, input.Scalar, "0"+value)
		default:
			options.Add(name, input.Scalar, value)
		}
	}
	m.size, m.mode, m.owner = c.size(options.Get("size")), options.Get("mode").IntOr(0), ownerOf(options)
	for _, n := range options.Unread() {
		c.Differs(nil, m.node, "The option %s of the tmpfs is not translated.", n.Key)
	}
}

// ownerOf reads the keys uid and gid.
func ownerOf(n *input.Node) draft.Text {
	if group := n.Get("gid").Text(); group != "" {
		return draft.Literal(cmp.Or(n.Get("uid").Text(), "0") + ":" + group)
	}
	return draft.Literal(n.Get("uid").Text())
}

// fileMode reads a mode. A number above the highest mode, such as 644, lacks the zero that makes it octal.
func (c *converter) fileMode(n *input.Node, highest int) int {
	mode := n.IntOr(0)
	if mode <= highest {
		return mode
	}
	if octal, err := strconv.ParseInt(n.Peek(), 8, 0); err == nil && int(octal) <= highest {
		c.Check(nil, n, "The mode %d is a decimal number in YAML. It is taken for 0%[1]d.", mode)
		return int(octal)
	}
	c.Lost(nil, n, "The special bits of the mode are left out.")
	return mode & highest
}
