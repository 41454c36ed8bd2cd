package draft

import (
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// needs is what the pods ask of nodes, so that the generated test has nodes on which they fit.
type needs struct {
	groups  []Map // the attributes that the constraints of each workload require
	seen    map[string]bool
	devices []string
	most    int // replicas of the largest workload
	pods    int
	private bool // they have values of a private file
}

// NeedPods records a workload's replicas, and the attributes that its nodes must have.
func (c *Config) NeedPods(replicas int, attributes Map) {
	n := &c.needs
	n.most, n.pods = max(n.most, replicas), n.pods+replicas
	if id := oneLine(attributes); len(attributes) > 0 && !n.seen[id] {
		if n.seen == nil {
			n.seen = map[string]bool{}
		}
		n.seen[id], n.groups = true, append(n.groups, attributes)
	}
}

// NeedDevice records a path or CDI name that a container needs.
func (c *Config) NeedDevice(name string) {
	path, _, _ := strings.Cut(name, ":")
	if kind, all := strings.CutSuffix(path, "="+object.AllDevices); all {
		c.NeedDevices(kind, 1)
	}
	c.needs.devices = append(c.needs.devices, path)
}

// NeedDevices records a number of exclusive devices of a CDI kind or class.
func (c *Config) NeedDevices(kind string, count int) {
	if !strings.Contains(kind, "/") {
		kind = "vendor.example/" + kind
	}
	for i := range min(count, maxTestDevices) {
		c.needs.devices = append(c.needs.devices, kind+"="+strconv.Itoa(i))
	}
}

// Limits of the test's nodes.
const (
	podsPerNode    = 50
	maxTestNodes   = 200
	maxTestDevices = 64
)

// testFile returns a test that applies the configuration to a simulated cluster.
func (c *Config) testFile() string {
	n := &c.needs
	count := min(max(3, n.most+1, n.pods/podsPerNode+1), maxTestNodes)
	slices.Sort(n.devices)
	devices := Strings(slices.Compact(n.devices))
	node := func(name string) *Block {
		return (&Block{Type: "node", Label: name}).Set("cpu", Int(64)).Set("memory", Text("256Gi")).Set("devices", devices)
	}
	blocks := []*Block{node("node").Set("count", Int(count))}
	blocks[0].comments = []comment{{text: "These nodes are large enough for all pods. Describe your own nodes to see whether the pods fit on them."}}
	var names Names
	for i, g := range n.groups {
		b, name := node("special"+strconv.Itoa(i+1)), ""
		var labels, attributes Map
		for _, p := range g {
			switch value, _ := p.Value.(Text); p.Key {
			case "node":
				name = string(value)
			case "zone":
				b.Set("zone", value)
			case "os", "arch":
				attributes = append(attributes, p)
			default:
				labels = append(labels, p)
			}
		}
		b.Set("labels", labels).Set("attributes", attributes)
		if name == "" {
			b.Set("count", Int(count))
		} else if b.Label = name; names.Has(name) {
			continue
		}
		names.Take(b.Label)
		blocks = append(blocks, b)
	}
	blocks = append(blocks, (&Block{Type: "run", Label: "the application becomes healthy"}).Set("command", Text("apply")))
	blocks[len(blocks)-1].Add("assert", "").Set("condition", Code(`plan.outcome == "healthy"`)).Set("error_message", Text("Not all workloads become healthy."))
	var out strings.Builder
	writeBlocks(&out, blocks)
	return out.String()
}
