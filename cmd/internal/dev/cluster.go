//go:build linux

package dev

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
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
	Zone     string  `json:"zone,omitempty"`
	PodRange string  `json:"pod_range,omitempty"` // assigned by the masters
	Process  Process `json:"process,omitzero"`
	Stopped  bool    `json:"stopped,omitempty"` // by `dev stop`: `up` does not start it
}

// File is the content of dev.json: everything that was created or is about to be.
type File struct {
	Name   string `json:"name"`
	Bridge string `json:"bridge"`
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
	ResolvConf string  `json:"resolv_conf,omitempty"`
	Hosts      []*Host `json:"hosts"`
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
}

// nameSyntax limits the length, so that "-m1" fits in the kernel's 15 characters.
var nameSyntax = regexp.MustCompile(`^[a-z][a-z0-9]{0,7}$`)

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
		h.Process = c.running(h)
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

// Add adds hosts until there are count of the role, with the zones assigned in turn.
func (c *Cluster) Add(role string, count int, zones []string) error {
	for n := c.Count(role); n < count; n++ {
		h := &Host{Name: fmt.Sprintf("%c%d", role[0], n+1), Role: role}
		if role == RoleNode && len(zones) > 0 {
			h.Zone = zones[n%len(zones)]
		}
		address, err := c.address(h)
		if err != nil {
			return err
		}
		h.Address = address.String()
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
	tmp := filepath.Join(c.Dir, "dev.json.new")
	if err := os.WriteFile(tmp, b, 0o644); err != nil {
		return err
	}
	return os.Rename(tmp, filepath.Join(c.Dir, "dev.json"))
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
	if err := c.Free(); err != nil {
		return err
	}
	if err := c.save(); err != nil { // before anything is created that Down has to find
		return err
	}
	for _, s := range c.segments() {
		if err := c.ensureSegment(s); err != nil {
			return err
		}
	}
	if err := os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0o644); err != nil {
		return fmt.Errorf("cannot enable forwarding: %w", err)
	}
	for _, h := range c.File.Hosts {
		if err := c.ensureHost(h); err != nil {
			return fmt.Errorf("host %s: %w", h.Name, err)
		}
	}
	return c.Routes()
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
	if h.Role == RoleNode {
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
	for range 3 { // new processes may have been started meanwhile
		pids := c.family(h)
		if h.Process.Alive() {
			pids = append(pids, h.Process.PID)
		}
		for _, pid := range pids {
			if err := syscall.Kill(pid, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
				return err
			}
		}
		if len(pids) == 0 {
			break
		}
	}
	if h.Role != RoleNode {
		return nil
	}
	return errors.Join(sweep(c.DataDir(h)), unmountBelow(c.DataDir(h)))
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
		errs = append(errs, c.Kill(h, sweep), c.removeHost(h))
	}
	bridges, err := bridgesOf(c.Dir)
	errs = append(errs, err)
	if c.File.Subnet != "" {
		for _, s := range c.segments() {
			bridges = append(bridges, s.bridge)
		}
	}
	for _, name := range bridges {
		errs = append(errs, removeLink(name))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return c.removeFiles()
}

// removeFiles removes the files of the cluster, and the directory if it is empty then.
func (c *Cluster) removeFiles() error {
	made := []string{"dev.json", "dev.json.new", "config", "logs"}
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

var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// unmountBelow detaches every mount below a directory, the deepest first, which killed nodes leave
// behind.
func unmountBelow(dir string) error {
	b, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return err
	}
	lines := strings.Split(string(b), "\n")
	for i := len(lines) - 1; i >= 0; i-- {
		f := strings.Fields(lines[i])
		if len(f) < 5 {
			continue
		}
		if m := unescape.Replace(f[4]); m == dir || strings.HasPrefix(m, dir+"/") {
			if err := unix.Unmount(m, unix.MNT_DETACH); err != nil && !errors.Is(err, unix.EINVAL) {
				return fmt.Errorf("cannot unmount %s: %w", m, err)
			}
		}
	}
	return nil
}
