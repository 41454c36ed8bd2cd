//go:build linux || darwin

package dev

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/berthdev/berth/cluster/durable"
)

// Roles of hosts.
const (
	RoleMaster = "master"
	RoleNode   = "node"
)

// Host is a simulated machine.
type Host struct {
	Name     string  `json:"name"`
	Role     string  `json:"role"`
	Address  string  `json:"address"`
	Port     int     `json:"port,omitempty"` // of a simulated host; a master also uses the next one
	Zone     string  `json:"zone,omitempty"`
	PodRange string  `json:"pod_range,omitempty"` // assigned by the masters
	Process  Process `json:"process,omitzero"`
	Stopped  bool    `json:"stopped,omitempty"` // by `dev stop`: `up` does not start it
}

// File is the content of dev.json: everything that was created or is about to be.
type File struct {
	Name   string `json:"name"`
	Bridge string `json:"bridge"`
	// Simulated says that the hosts have no network of their own, and the nodes no containers.
	Simulated bool `json:"simulated,omitempty"`
	Ranges
	// Split has the zones whose nodes have a network segment of their own, and Latency the delay of
	// packets to each of them.
	Split   []string      `json:"split,omitempty"`
	Latency time.Duration `json:"latency,omitempty"`
	// NodeTimeout is the value of the masters' flag: how long a node may be silent.
	NodeTimeout string `json:"node_timeout,omitempty"`
	// LeaveTimeout is the value of the nodes' flag: how long nodes wait for one another.
	LeaveTimeout string `json:"leave_timeout,omitempty"`
	// ResolvConf is the value of the nodes' flag: the file with their name servers.
	ResolvConf string `json:"resolv_conf,omitempty"`
	// Insecure is the value of the nodes' flag: the registries without TLS.
	Insecure []string `json:"insecure,omitempty"`
	// Relay is the process that lets the hosts use servers on this machine's loopback; see StartRelay.
	Relay Process `json:"relay,omitzero"`
	// Forwards says that this machine did not forward packets before the cluster was created.
	Forwards bool    `json:"forwards,omitempty"`
	Hosts    []*Host `json:"hosts"`
}

// Ranges has the address ranges of a cluster.
type Ranges struct {
	Subnet   string `json:"subnet"`              // of the hosts
	Pods     string `json:"pods"`                // the masters assign a part of it to each node
	NodeBits int    `json:"node_bits,omitempty"` // prefix length of that part
	Services string `json:"services,omitempty"`
}

// Cluster is the development cluster of a directory.
type Cluster struct {
	Dir  string
	File File

	claims []io.Closer // see reserve
}

// nameSyntax limits the length, so that "-m1" fits in the kernel's 15 characters.
var nameSyntax = regexp.MustCompile(`^[a-z][a-z0-9]{0,7}$`)

// mostSplit is how many zones can have a segment of their own: they share the upper half of the
// subnet's first 256 addresses.
const mostSplit = 4

// ErrNone means that there is no cluster in the directory.
var ErrNone = errors.New("there is no development cluster here; create one with: berth dev up")

// Open returns the cluster of a directory, or ErrNone.
func Open(dir string) (*Cluster, error) {
	b, err := os.ReadFile(filepath.Join(dir, "dev.json"))
	if errors.Is(err, os.ErrNotExist) {
		return nil, ErrNone
	}
	if err != nil {
		return nil, err
	}
	c := &Cluster{Dir: dir}
	if err := json.Unmarshal(b, &c.File); err != nil {
		return nil, fmt.Errorf("%s is damaged: %w; remove it, then run: berth dev down", filepath.Join(dir, "dev.json"), err)
	}
	for _, h := range c.File.Hosts {
		if !c.File.Simulated {
			h.Process = c.running(h)
		}
	}
	return c, nil
}

// New returns a cluster that has not been created yet. The name is that of its bridge and the
// prefix of its network namespaces. The zones in split get a network segment each, and packets to
// them are delayed by latency.
func New(dir, name string, r Ranges, split []string, latency time.Duration) (*Cluster, error) {
	if !nameSyntax.MatchString(name) {
		return nil, fmt.Errorf("%q cannot be the name of a development cluster: 1 to 8 lower-case letters and digits, beginning with a letter", name)
	}
	var all []netip.Prefix
	for _, p := range []string{r.Subnet, r.Pods, r.Services} {
		x, err := netip.ParsePrefix(p)
		if err != nil || !x.Addr().Is4() || x.Bits() > 24 || x.Masked() != x {
			return nil, fmt.Errorf("%q is not an IPv4 range of at least 256 addresses, such as 10.77.0.0/24", p)
		}
		for _, other := range all {
			if other.Overlaps(x) {
				return nil, fmt.Errorf("the ranges %s and %s overlap; choose others with --subnet, --pods and --services", other, x)
			}
		}
		all = append(all, x)
	}
	if len(split) > mostSplit {
		return nil, fmt.Errorf("%d zones cannot each have a segment of their own; %d can", len(split), mostSplit)
	}
	if latency > 0 && len(split) == 0 {
		return nil, errors.New("--latency is between segments; name the zones that have one of their own with --split")
	}
	return &Cluster{Dir: dir, File: File{Name: name, Bridge: name, Ranges: r, Split: split, Latency: latency}}, nil
}

// simulatedNameSyntax allows longer names, because no network interface is named after a simulated cluster.
var simulatedNameSyntax = regexp.MustCompile(`^[a-z][a-z0-9-]{0,62}$`)

// NewSimulated works like New for a cluster whose hosts have no network of their own.
func NewSimulated(dir, name string, r Ranges) (*Cluster, error) {
	if !simulatedNameSyntax.MatchString(name) {
		return nil, fmt.Errorf("%q cannot be the name of a simulated cluster: 1 to 63 lower-case letters, digits and hyphens, beginning with a letter", name)
	}
	return &Cluster{Dir: dir, File: File{Name: name, Simulated: true, Ranges: r}}, nil
}

// ownFile matches the names that a cluster uses in its directory, apart from dev.json.
var ownFile = regexp.MustCompile(`^(logs|config|[mn]\d+|masters-.*\.json)$`)

// CheckDir returns an error if the directory of a new cluster has files that Down would delete.
func (c *Cluster) CheckDir() error {
	entries, _ := os.ReadDir(c.Dir) // it need not exist
	for _, e := range entries {
		if !ownFile.MatchString(e.Name()) {
			continue
		}
		if _, err := c.NameIsFree(); err != nil && !c.File.Simulated {
			return err // the files may be those of a cluster that has lost its dev.json
		}
		return fmt.Errorf("%s exists, and the cluster needs that name for its own data; choose an empty directory with --dir", filepath.Join(c.Dir, e.Name()))
	}
	return nil
}

// Add adds hosts until there are count of the role, with the zones assigned in turn.
func (c *Cluster) Add(role string, count int, zones []string) error {
	for n := c.Count(role); n < count; n++ {
		h := &Host{Name: fmt.Sprintf("%c%d", role[0], n+1), Role: role}
		if role == RoleNode && len(zones) > 0 {
			h.Zone = zones[n%len(zones)]
		}
		if err := c.assignAddress(h); err != nil {
			return err
		}
		c.File.Hosts = append(c.File.Hosts, h)
	}
	return nil
}

// Count returns how many hosts of a role there are.
func (c *Cluster) Count(role string) int {
	n := 0
	for _, h := range c.File.Hosts {
		if h.Role == role {
			n++
		}
	}
	return n
}

func (c *Cluster) save() error {
	b, err := json.MarshalIndent(c.File, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Join(c.Dir, "logs"), 0o755); err != nil {
		return err
	}
	file := filepath.Join(c.Dir, "dev.json")
	return durable.Swap(file, file+".new", b, 0o644, (*os.File).Sync) // the cluster's data outlasts a power cut
}

// DataDir returns the data directory of a host's process.
func (c *Cluster) DataDir(h *Host) string { return filepath.Join(c.Dir, h.Name) }

// LogFile returns the log file of a host's process.
func (c *Cluster) LogFile(h *Host) string { return filepath.Join(c.Dir, "logs", h.Name+".log") }

// Host returns a host by name.
func (c *Cluster) Host(name string) (*Host, error) {
	var names []string
	for _, h := range c.File.Hosts {
		if h.Name == name {
			return h, nil
		}
		names = append(names, h.Name)
	}
	return nil, fmt.Errorf("there is no host %q; there are %s", name, strings.Join(names, ", "))
}

// Network creates the segments and every host's network, or repairs them.
func (c *Cluster) Network() error {
	if c.File.Simulated {
		return c.save()
	}
	return c.connect()
}

// Routes adds routes on this machine to the addresses of pods, and to services through a running
// node. They disappear with the bridges.
func (c *Cluster) Routes() error {
	if c.File.Simulated {
		return nil
	}
	return c.addRoutes()
}

// Given stores the pod range that the masters have assigned to a node, and adds a route to it on
// this machine.
func (c *Cluster) Given(h *Host, podRange string) error {
	h.PodRange = podRange
	if err := c.save(); err != nil {
		return err
	}
	return c.Routes()
}

// Start starts the host's process unless it is running; env is added to this process's environment.
func (c *Cluster) Start(h *Host, argv, env []string) error {
	h.Stopped = false
	if h.Process.Alive() {
		return c.save()
	}
	return c.start(h, argv, env)
}

// Stop shuts the host down: a node stops its pods, which start again with it. For sweep see Kill.
func (c *Cluster) Stop(ctx context.Context, h *Host, sweep func(data string) error) error {
	h.Stopped = true
	if err := c.save(); err != nil {
		return err
	}
	if h.Role == RoleNode && !c.File.Simulated {
		if err := h.Process.powerDown(ctx); err != nil {
			return err
		}
	}
	if err := h.Process.end(ctx, syscall.SIGTERM); err != nil || h.Role != RoleNode {
		return err
	}
	return c.Kill(h, sweep)
}

// Kill simulates a power failure: it kills all processes of the host at once and removes what a
// real machine loses with its memory. sweep does the same for what a node has outside of its data
// directory.
func (c *Cluster) Kill(h *Host, sweep func(data string) error) error {
	h.Stopped = true
	if err := c.save(); err != nil {
		return err
	}
	if c.File.Simulated {
		return h.Process.end(context.Background(), syscall.SIGKILL)
	}
	return c.cutPower(h, sweep)
}

// Down stops all processes, nodes first, and removes everything that was created. For sweep see
// Kill.
func (c *Cluster) Down(ctx context.Context, report func(string), sweep func(data string) error) error {
	var errs []error
	for _, role := range []string{RoleNode, RoleMaster} {
		done := make(chan error)
		n := 0
		for _, h := range c.File.Hosts {
			if h.Role != role {
				continue
			}
			n++
			report("stopping " + h.Name)
			go func() {
				ctx, cancel := context.WithTimeout(ctx, 45*time.Second)
				defer cancel()
				done <- h.Process.end(ctx, syscall.SIGTERM)
			}()
		}
		for range n {
			errs = append(errs, <-done)
		}
	}
	for _, h := range c.File.Hosts {
		errs = append(errs, c.Kill(h, sweep))
	}
	if !c.File.Simulated {
		errs = append(errs, c.disconnect(ctx))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return c.removeFiles()
}

// removeFiles removes the files of the cluster, and the directory if it is empty then.
func (c *Cluster) removeFiles() error {
	made := []string{"dev.json", "dev.json.new", "config", "logs"}
	if c.File.Simulated {
		made = append(made, "elections")
	}
	for _, h := range c.File.Hosts {
		made = append(made, h.Name)
	}
	masters, _ := filepath.Glob(filepath.Join(c.Dir, "masters-*.json"))
	for _, path := range masters {
		made = append(made, filepath.Base(path))
	}
	for _, name := range made {
		if err := os.RemoveAll(filepath.Join(c.Dir, name)); err != nil {
			return err
		}
	}
	if err := os.Remove(c.Dir); err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTEMPTY) {
		return err
	}
	return nil
}
