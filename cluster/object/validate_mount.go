package object

import (
	"cmp"
	"slices"
	"strings"
)

func (x *Container) checkMounts(c *checker, at *step, declared []Volume, used map[string]bool) {
	var volumes []string
	for _, v := range declared {
		volumes = append(volumes, v.Name)
	}
	use := func(at *step, name string) *Volume {
		used[name] = true
		if i := slices.Index(volumes, name); i >= 0 {
			return &declared[i]
		}
		if name != "" {
			c.fail(at, "No such volume", "The pod has no volume %q. %s", name, cmp.Or(DidYouMean(name, volumes), "Declare it in the pod: volume \""+name+"\" { … }."))
		}
		return nil
	}
	fills := func(at *step, attribute string, v *Volume) {
		if v != nil && !v.persistent() && v.EmptyDir == nil {
			c.fail(at.to(attribute), "Volume that cannot be filled", "%s fills a persistent volume or an empty_dir, and %q is neither. Remove %[1]s.", attribute, v.Name)
		}
	}
	if x.ImageVolumes != "" {
		fills(at, "image_volumes", use(at.to("image_volumes"), x.ImageVolumes))
	}
	paths := map[string]bool{}
	for _, m := range x.Mounts {
		here := &step{up: at, name: "mount", label: m.Volume, key: true}
		v := use(here, m.Volume)
		if m.FromImage {
			fills(here, "from_image", v)
		}
		if m.FromVolume != "" {
			fills(here, "from_volume", v)
			if from := use(here.to("from_volume"), m.FromVolume); from != nil && from.ConfigMap == "" && from.Secret == "" {
				c.fail(here.to("from_volume"), "Volume that cannot be copied", "from_volume names a volume with a config_map or a secret, and %q has neither.", from.Name)
			}
		}
		if paths[m.Path] {
			c.fail(here.to("path"), "Path used twice", "Something is mounted at %s already.", m.Path)
		}
		paths[m.Path] = true
	}
}

func (m *Mount) check(c *checker, at *step) {
	if m.Path != "" && !strings.HasPrefix(m.Path, "/") {
		c.fail(at.to("path"), "Relative path", "%q is not an absolute path.", m.Path)
	}
	if strings.HasPrefix(m.File, "/") || slices.Contains(strings.Split(m.File, "/"), "..") {
		c.fail(at.to("file"), "Invalid file", "%q is not the name of a file in the volume.", m.File)
	}
	if why := wrongFilePath(m.Directory); m.Directory != "" && why != "" {
		c.fail(at.to("directory"), "Invalid directory", "%q is not the relative path of a directory in the volume: %s.", m.Directory, why)
	}
	if m.File != "" && m.Directory != "" {
		c.fail(at.to("directory"), "Both a file and a directory", "A mount has either file or directory. For a file in that directory, write file = %q.", m.Directory+"/"+m.File)
	}
	if m.FromVolume != "" && m.FromImage {
		c.fail(at.to("from_volume"), "Two sources of files", "A mount has either from_image or from_volume. Remove one of them.")
	}
	if m.FromVolume != "" && m.File == "" && m.Directory == "" {
		c.fail(at.to("from_volume"), "Not for a whole volume", "from_volume fills a directory or a file of the volume. Add file, or directory = %q.", m.FromVolume)
	}
	if m.File != "" && m.FromImage {
		c.fail(at.to("from_image"), "Not for a file", "from_image fills a directory, and this mount has a single file. Remove from_image, or mount the file's directory.")
	}
}

func (v *Volume) check(c *checker, at *step) {
	n := 0
	for _, set := range []bool{v.ConfigMap != "", v.Secret != "", v.Projected != nil, v.EmptyDir != nil, v.HostPath != "", v.Size != 0, v.Volume != ""} {
		if set {
			n++
		}
	}
	if n != 1 {
		c.fail(at, "Not one source", "A volume must have exactly one of size, volume, config_map, secret, projected, empty_dir and host_path; this has %d.", n)
	}
	if v.Class != "" && v.Size == 0 {
		c.fail(at.to("class"), "Only with a size", "class says where the data of a volume with a size is stored.")
	}
	switch {
	case !v.Shared || v.HostPath != "":
	case v.Volume != "":
		c.fail(at.to("shared"), "Only for a host_path", "Whether several pods may write %s at the same time is said once, where it is declared: volume %q { shared = true }.", v.Volume, v.Volume)
	default:
		c.fail(at.to("shared"), "Only for a host_path", "Other volumes belong to one pod, or cannot be written.")
	}
	if v.HostPath != "" && !strings.HasPrefix(v.HostPath, "/") {
		c.fail(at.to("host_path"), "Relative path", "%q is not an absolute path.", v.HostPath)
	}
	if v.Create && v.HostPath == "" {
		c.fail(at.to("create"), "Only for a host_path", "Other volumes are always created. Remove create.")
	}
	v.checkAccess(c, at)
}

func (v *Volume) checkAccess(c *checker, at *step) {
	const ofNode = "A host_path belongs to the node, and other programs may use it: it keeps the mode and owner that it has there. Change them on the node, with chmod and chown."
	if v.HostPath != "" && v.Mode != 0 {
		c.fail(at.to("mode"), "Not for a host_path", ofNode)
	}
	if v.HostPath != "" && v.Owner != "" {
		c.fail(at.to("owner"), "Not for a host_path", ofNode)
	}
	if v.ChangeGroup != "" && (!v.persistent() || !strings.Contains(v.Owner, ":")) {
		c.fail(at.to("change_group"), "No group to apply", "change_group needs a persistent volume whose owner has a group, such as owner = \":1000\".")
	}
	if most := FileMode(0o7777); v.Mode < 0 || v.Mode > most {
		c.fail(at.to("mode"), "Invalid mode", "%d is not a mode; \"%s\" is the highest.", int(v.Mode), most)
	} else if v.Mode > 0o777 && v.EmptyDir == nil && !v.persistent() {
		c.fail(at.to("mode"), "Invalid mode", "%s is for directories: files have \"0777\" at most.", v.Mode)
	}
	if _, _, err := ParseOwner(v.Owner); err != nil {
		c.fail(at.to("owner"), "Invalid owner", "%s. Names are not known here: the containers of a pod may have different images. The command id shows a user's numbers.", sentence(err.Error()))
	}
}
