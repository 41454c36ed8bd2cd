//go:build linux || darwin

package machine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/daemon/preflight"
	"github.com/berthdev/berth/cmd/internal/dev"
)

// devUpTimeout limits the wait for a cluster that should take seconds.
const devUpTimeout = 2 * time.Minute

// Run creates what is missing and starts what does not run, except hosts that `dev stop` has
// stopped.
func (c *DevUpCmd) Run(s *cli.Session, d *DevCmd) error {
	if c.Masters != nil && !slices.Contains([]int{1, 3, 5}, *c.Masters) {
		return &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("there cannot be %d masters", *c.Masters), Hint: "Choose 1, 3 or 5: an even number survives no more failures than one less."}
	}
	began := time.Now()
	d.locate(s, true)
	if !d.Simulate && (runtime.GOOS != "linux" || os.Geteuid() != 0) { // it could not even take the lock
		return requireMachine(s, c.check(s, d), devJob, devAlternative)
	}
	unlock, err := d.lock(s)
	if err != nil {
		return err
	}
	defer unlock()
	s.EndsItself.Store(true)
	cluster, err := c.prepare(s, d)
	if err != nil {
		return err
	}
	c.settings(&cluster.File)
	masters, nodes := 3, 3
	if len(cluster.File.Hosts) > 0 {
		masters, nodes = cluster.Count(dev.RoleMaster), cluster.Count(dev.RoleNode)
	}
	if c.Masters != nil {
		masters = *c.Masters
	}
	if c.Nodes != nil {
		nodes = *c.Nodes
	}
	if err := cluster.Add(dev.RoleMaster, masters, nil); err != nil {
		return err
	}
	if err := cluster.Add(dev.RoleNode, nodes, c.zones(cluster.File.Split)); err != nil {
		return err
	}
	if err := connectHosts(s.Ctx, cluster); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(s.Ctx, devUpTimeout)
	defer cancel()
	up := devUp{s: s, cluster: cluster}
	up.restartStopped()
	if err := up.masters(ctx); err != nil {
		return err
	}
	if err := up.nodes(ctx); err != nil {
		return err
	}
	if err := up.publish(); err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "The cluster is ready (%.1fs): %s\n", time.Since(began).Seconds(), up.addresses())
	if d.Simulate {
		fmt.Fprintln(s.Stdout, "Its masters are real, and its nodes are simulated: no container runs.")
	}
	return nil
}

// prepare returns the cluster of the directory, or a new one, if this machine can run it as the flags say.
func (c *DevUpCmd) prepare(s *cli.Session, d *DevCmd) (*dev.Cluster, error) {
	cluster, err := dev.Open(d.Dir)
	switch {
	case errors.Is(err, dev.ErrNone):
		if cluster, err = c.describe(d); err == nil {
			err = cluster.CheckDir()
		}
	case err == nil:
		err = c.checkUnchanged(cluster, d)
	}
	switch {
	case err != nil:
		return nil, err
	case d.Simulate && (c.Subnet != "" || len(c.Split) > 0 || c.Latency > 0 || c.ResolvConf != "" || len(c.Insecure) > 0):
		return nil, &object.Error{Code: object.CodeInvalid, Message: "a simulated cluster has no network", Hint: "Omit --subnet, --split, --latency, --resolv-conf and --insecure."}
	case d.Simulate:
		return cluster, nil
	}
	if err := requireMachine(s, c.check(s, d), devJob, devAlternative); err != nil {
		return nil, err
	}
	return cluster, nil
}

// longestStateDir is the limit of berth node run --state.
const longestStateDir = 64

// check checks this machine for the cluster with containers that exists, or that the flags describe.
func (c *DevUpCmd) check(s *cli.Session, d *DevCmd) (report preflight.Report) {
	needs, free := preflight.Needs{Containers: true, Dir: d.Dir}, false
	cluster, err := dev.Open(d.Dir)
	if errors.Is(err, dev.ErrNone) {
		cluster, err = c.describe(d)
	}
	if err == nil {
		free, err = cluster.NameIsFree()
	}
	if free { // otherwise the cluster uses its ranges itself
		f := cluster.File
		needs.Ranges = rangesOf("--subnet", f.Subnet, "--pods", f.Pods, "--services", f.Services)
	}
	if report = preflight.Run(s.Ctx, needs); c.Latency > 0 && len(report.With(preflight.Problem)) == 0 {
		err = errors.Join(err, dev.CanDelay())
	}
	if most := longestStateDir - len("/n1/run"); len(d.Dir) > most {
		report = append(report, preflight.Result{Check: "disk", Status: preflight.Problem,
			Detail: fmt.Sprintf("the path %s is too long for the Unix sockets below it", d.Dir), Fix: fmt.Sprintf("Choose one of at most %d bytes with --dir.", most)})
	}
	if err != nil {
		report = append(report, preflight.Result{Check: "cluster", Status: preflight.Problem, Detail: err.Error()})
	}
	return report
}

// connectHosts creates or repairs the network of a cluster.
func connectHosts(ctx context.Context, cluster *dev.Cluster) error {
	if err := cluster.Network(); err != nil || cluster.File.Simulated {
		return err
	}
	exe, err := os.Executable()
	if err != nil {
		return err
	}
	return cluster.StartRelay(ctx, []string{exe, "dev", "relay"})
}

// settings stores the given flags of masters and nodes, and the defaults in a new cluster.
func (c *DevUpCmd) settings(f *dev.File) {
	set := func(to *string, given *object.Duration, otherwise string) {
		if given != nil {
			*to = given.String()
		} else if *to == "" {
			*to = otherwise
		}
	}
	set(&f.NodeTimeout, c.NodeTimeout, "30s")
	set(&f.LeaveTimeout, c.LeaveTimeout, "1s")
	f.ResolvConf = cmp.Or(c.ResolvConf, f.ResolvConf, "/etc/resolv.conf")
	if len(c.Insecure) > 0 {
		f.Insecure = c.Insecure
	}
}

// describe returns a new cluster as the flags describe it.
func (c *DevUpCmd) describe(d *DevCmd) (*dev.Cluster, error) {
	for _, zone := range c.Split {
		if zones := c.zones(c.Split); !slices.Contains(zones, zone) {
			return nil, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("no node would be in zone %q of --split; the zones are %s", zone, strings.Join(zones, ", ")), Hint: "Add it to --zones."}
		}
	}
	r := dev.Ranges{Subnet: cmp.Or(c.Subnet, "10.77.0.0/24"), Pods: cmp.Or(c.Pods, "10.78.0.0/16"), NodeBits: cmp.Or(c.NodeBits, 24), Services: c.Services}
	if r.Services == "" && d.Simulate {
		r.Services = object.ServicesDefault
	} else if r.Services == "" {
		r.Services = freeServices(r.Subnet, r.Pods)
	}
	if _, err := object.FoundNetwork(object.NetworkSpec{Pods: r.Pods, NodeBits: r.NodeBits, Services: r.Services}); err != nil {
		return nil, err
	}
	if d.Simulate {
		return dev.NewSimulated(d.Dir, cmp.Or(d.Name, "simulated"), r)
	}
	return dev.New(d.Dir, cmp.Or(d.Name, "berth"), r, c.Split, c.Latency.D())
}

// checkUnchanged returns an error if flags differ from the existing cluster. It names all of them.
func (c *DevUpCmd) checkUnchanged(cluster *dev.Cluster, d *DevCmd) error {
	f := cluster.File
	var others []string
	differs := func(flag, has string, differs bool) {
		if differs {
			others = append(others, fmt.Sprintf("--%s: it has %s", flag, has))
		}
	}
	count := func(flag, role string, asked *int) {
		there := cluster.Count(role)
		differs(flag, strconv.Itoa(there)+", and none can be removed", asked != nil && *asked < there)
	}
	count("masters", dev.RoleMaster, c.Masters)
	count("nodes", dev.RoleNode, c.Nodes)
	differs("simulate", "real containers", d.Simulate && !f.Simulated)
	differs("name", f.Name, d.Name != "" && d.Name != f.Name)
	differs("subnet", f.Subnet, c.Subnet != "" && c.Subnet != f.Subnet)
	differs("pods", f.Pods, c.Pods != "" && c.Pods != f.Pods)
	differs("node-bits", strconv.Itoa(f.NodeBits), c.NodeBits != 0 && c.NodeBits != f.NodeBits)
	differs("services", f.Services, c.Services != "" && c.Services != f.Services)
	differs("split", cmp.Or(strings.Join(f.Split, ","), "none"), len(c.Split) > 0 && !slices.Equal(c.Split, f.Split))
	differs("latency", f.Latency.String(), c.Latency > 0 && c.Latency.D() != f.Latency)
	if len(others) == 0 {
		return nil
	}
	return &object.Error{Code: object.CodeInvalid, Message: "the cluster in " + cluster.Dir + " exists already, and differs from these flags",
		Hint: strings.Join(others, "\n") + "\nTo use it, omit these flags. To create another one, delete it first with berth dev down, or choose another --dir, --name and ranges."}
}

func (c *DevUpCmd) zones(split []string) []string {
	switch {
	case len(c.Zones) > 0:
		return c.Zones
	case len(split) > 0:
		return split
	}
	return []string{"a", "b", "c"}
}

// freeServices returns a range for services that this machine does not use: several development
// clusters can exist at once.
func freeServices(others ...string) string {
	for i := 199; i < 255; i++ {
		r := fmt.Sprintf("10.%d.0.0/16", i)
		if i == 199 {
			r = object.ServicesDefault
		}
		p := netip.MustParsePrefix(r)
		taken := slices.ContainsFunc(others, func(s string) bool {
			o, ok := object.Prefix(s)
			return ok && o.Overlaps(p)
		})
		if !taken && preflight.InUse(p) == nil {
			return r
		}
	}
	return object.ServicesDefault // the check of all ranges returns the error
}
