package object

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

// DeviceCounts is a number of devices for each key. A key is a kind of the Container Device
// Interface (CDI), such as "nvidia.com/gpu", or only its class, such as "gpu".
type DeviceCounts map[string]int

// AllDevices is the CDI name that stands for all devices of a kind: "nvidia.com/gpu=all".
const AllDevices = "all"

// mostDevices bounds a request for devices of one key.
const mostDevices = 1024

// The grammar of the CDI specification.
const (
	cdiPart = `[A-Za-z](?:[A-Za-z0-9_.-]*[A-Za-z0-9])?`
	cdiOwn  = `[A-Za-z0-9](?:[A-Za-z0-9_.:-]*[A-Za-z0-9])?`
)

var (
	deviceKey = regexp.MustCompile(`^(?:` + cdiPart + `/)?` + cdiPart + `$`)
	cdiName   = regexp.MustCompile(`^` + cdiPart + `/` + cdiPart + `=` + cdiOwn + `$`)
)

// IsCDIName reports whether a text is the full name of a CDI device: "vendor.example/gpu=0".
func IsCDIName(text string) bool { return cdiName.MatchString(text) }

// DevicePaths splits an element of Container.Devices into the path on the node and the path in the
// container. It returns false for a CDI name.
func DevicePaths(device string) (onNode, inContainer string, ok bool) {
	if !strings.HasPrefix(device, "/") {
		return "", "", false
	}
	onNode, inContainer, mapped := strings.Cut(device, ":/") // names in /dev/serial/by-path contain colons
	if onNode = path.Clean(onNode); !mapped {
		return onNode, onNode, true
	}
	return onNode, path.Clean("/" + inContainer), true
}

func deviceKind(name string) string {
	kind, _, _ := strings.Cut(name, "=")
	return kind
}

// deviceClass returns the class of a key of DeviceCounts.
func deviceClass(key string) string { return key[strings.IndexByte(key, '/')+1:] }

// DeviceMatches reports whether the device of a CDI name is of the kind or class that a key of
// DeviceCounts names.
func DeviceMatches(name, key string) bool {
	kind := deviceKind(name)
	return kind == key || deviceClass(kind) == key
}

// Against returns how many of the devices count against the limit for a kind or class. A request for a class counts
// against each of its kinds, because it can receive any of them.
func (counts DeviceCounts) Against(limit string) (n int) {
	for key, count := range counts {
		if key == limit || deviceClass(key) == limit || key == deviceClass(limit) {
			n += count
		}
	}
	return n
}

// DeviceCounts returns the exclusive devices that the container requests. The result must not be changed.
func (r Resources) DeviceCounts() DeviceCounts {
	if r.Devices == nil {
		return nil
	}
	return *r.Devices
}

// DeviceCounts returns the exclusive devices that a pod needs, or nil. As in Asks, init containers
// use the devices that the other containers get later.
func (t *PodTemplate) DeviceCounts() DeviceCounts {
	var out DeviceCounts
	raise := func(key string, n int) {
		if n <= out[key] {
			return
		}
		if out == nil {
			out = DeviceCounts{}
		}
		out[key] = n
	}
	for i := range t.Containers {
		for key, n := range t.Containers[i].Resources.DeviceCounts() {
			raise(key, out[key]+n)
		}
	}
	for i := range t.Init {
		for key, n := range t.Init[i].Resources.DeviceCounts() {
			raise(key, n)
		}
	}
	return out
}

// NamedDevices returns the paths on the node and the CDI names that the containers list, sorted.
func (t *PodTemplate) NamedDevices() []string {
	var out []string
	for _, list := range [][]Container{t.Init, t.Containers} {
		for i := range list {
			for _, d := range list[i].Devices {
				if onNode, _, ok := DevicePaths(d); ok {
					d = onNode
				}
				out = append(out, d)
			}
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// NodeDevices are the devices of a node. All lists are sorted.
type NodeDevices struct {
	// Paths are the device files, and the links to them, for which ReportsDevice is true.
	Paths []string `json:"paths,omitempty"`
	// Unlisted says that the node has too many device files to list them.
	Unlisted bool `json:"unlisted,omitempty"`
	// Counted has one CDI name for each device that can be assigned to a container.
	Counted []string `json:"counted,omitempty"`
	// Aliases are the other CDI names: second names of counted devices, and names of all devices of a kind.
	Aliases []string `json:"aliases,omitempty"`
	// Any says that the node is simulated, and has any number of every device.
	Any bool `json:"any,omitempty"`
}

// unreportedDevices matches the device files that are numerous on every machine, or come and go with its
// processes and volumes.
var unreportedDevices = regexp.MustCompile(`^/dev/(?:(?:pts|shm|fd|mqueue|char|block|cpu|disk/by-(?:diskseq|loop-ref|loop-inode|path|partuuid|partlabel))(?:/|$)|(?:tty|ttyS|loop|ram|nbd|vcs[au]?)[0-9]|std(?:in|out|err)$)`)

// ReportsDevice reports whether nodes list the device files at a path. The scheduler assumes that every
// node has the others, and the node checks them when it starts the container.
func ReportsDevice(path string) bool {
	return strings.HasPrefix(path, "/dev/") && !unreportedDevices.MatchString(path)
}

// Has reports whether the node has a device by its CDI name, or a device at or below a path.
func (d *NodeDevices) Has(device string) bool {
	switch {
	case d.Any:
		return true
	case strings.HasPrefix(device, "/"):
		return d.Unlisted || !ReportsDevice(device) || slices.ContainsFunc(d.Paths, func(p string) bool { return inside(p, device) })
	case slices.Contains(d.Counted, device) || slices.Contains(d.Aliases, device):
		return true
	}
	kind, all := strings.CutSuffix(device, "="+AllDevices)
	return all && d.Count(kind) > 0
}

// Count returns the number of counted devices of a kind or class.
func (d *NodeDevices) Count(key string) int {
	n := 0
	for _, name := range d.Counted {
		if DeviceMatches(name, key) {
			n++
		}
	}
	return n
}

// Kinds returns the number of counted devices of each kind.
func (d *NodeDevices) Kinds() DeviceCounts {
	out := DeviceCounts{}
	for _, name := range d.Counted {
		out[deviceKind(name)]++
	}
	return out
}

// Shortage returns the first key of asks for which the node has too few devices besides those that are used,
// and how many it has for it. The key is empty if all fit.
//
// The masters do not know which devices a request for a class has received. It therefore counts
// against each kind of that class that some pod on the node requests by name.
func (d *NodeDevices) Shortage(used, asks DeviceCounts) (key string, free int) {
	if d.Any {
		return "", 0
	}
	for k, n := range asks {
		if key != "" && k > key {
			continue
		}
		class := deviceClass(k)
		others := func(x string) int { // what is taken of a key, apart from this request
			if x == k {
				return used[x]
			}
			return used[x] + asks[x]
		}
		left, seen := d.Count(class), map[string]bool{}
		kindLeft := left
		for _, counts := range []DeviceCounts{used, asks} {
			for x, count := range counts {
				if count == 0 || seen[x] || deviceClass(x) != class {
					continue
				}
				seen[x] = true
				left -= others(x)
				if x != class && (x == k || k == class) {
					kindLeft = min(kindLeft, d.Count(x)-others(x)-others(class))
				}
			}
		}
		if left = min(left, kindLeft); n > left {
			key, free = k, max(0, left)
		}
	}
	return key, free
}

// deviceFilter returns a function that reports whether a node without pods has the devices of the template.
func (t *PodTemplate) deviceFilter() func(*Node) bool {
	named, counts := t.NamedDevices(), t.DeviceCounts()
	return func(n *Node) bool {
		has := &n.Status.Devices
		short, _ := has.Shortage(nil, counts)
		return short == "" && !slices.ContainsFunc(named, func(d string) bool { return !has.Has(d) })
	}
}

func (x *Container) checkDevices(c *checker, at *step) {
	at = at.to("devices")
	targets := map[string]bool{}
	for _, d := range x.Devices {
		_, target, isPath := DevicePaths(d)
		access := d[strings.LastIndexByte(d, ':')+1:]
		switch {
		case !isPath && !IsCDIName(d):
			c.fail(at, "Invalid device", "%q is neither an absolute path such as \"/dev/dri\" or \"/dev/ttyUSB0:/dev/zigbee\" nor a CDI name such as \"nvidia.com/gpu=0\".", d)
		case !isPath:
		case access != "" && strings.Trim(access, "rwm") == "":
			c.fail(at, "Invalid device", "%q ends with permissions. Containers can always read and write their devices; remove \":%s\".", d, access)
		case strings.ContainsRune(d, 0) || access == "" || target == "/" || strings.Count(d, ":/") > 1:
			c.fail(at, "Invalid device", "%q is not PATH or PATH:PATH_IN_CONTAINER.", d)
		case targets[target]:
			c.fail(at, "Path used twice", "Two devices have the path %s in the container.", target)
		}
		targets[target] = true
	}
}

func (r *Resources) checkDevices(c *checker, at *step) { r.DeviceCounts().validate(c, at) }

func (counts DeviceCounts) validate(c *checker, at *step) {
	for _, key := range slices.Sorted(maps.Keys(counts)) {
		here := &step{up: at, name: "devices", label: key, key: true}
		if !deviceKey.MatchString(key) {
			c.fail(here, "Invalid kind of device", "%q is neither a CDI kind such as \"nvidia.com/gpu\" nor a class such as \"gpu\". To name a particular device, use the container's devices attribute.", key)
		}
		if n := counts[key]; n < 0 || n > mostDevices {
			c.fail(here, "Invalid number of devices", "%d is not a number of devices from 0 to %d.", n, mostDevices)
		}
	}
}
