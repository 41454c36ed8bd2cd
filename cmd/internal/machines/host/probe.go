package host

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/daemon/preflight"
	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/machines/programs"
	"github.com/berthdev/berth/cmd/internal/machines/ssh"
)

// Report is what the probe has found on a machine, whatever its desired roles are.
type Report struct {
	Arch     string            // as in GOARCH; empty if Berth does not support it
	Packager programs.Packager // of the package that owns the installed program, if one does

	system, kernel, hardware string // as uname prints them
	systemd                  bool   // without it, the remaining fields are empty

	bootID       string
	rebootNeeded bool
	controllers  []string // of cgroups
	programs     []string // the package managers and required programs that exist
	unconfigured []string // packages whose installation was interrupted
	unmounted    []string // mount points that are configured, but not in use

	distribution distribution
	updater      string   // on, off or refused; empty without apt
	timeServices []string // the names and states of their units

	addresses []netip.Addr
	links     []linkAddress
	routes    []route
	listeners []listener
	firewall  string // "ufw", "firewalld" or "nftables", if it is active
	guard     *machines.Guard

	path         string // of the program
	installed    build
	previous     build
	master, node service
	mark         *machines.Mark
}

// build is the output of berth version --json.
type build struct {
	Version string `json:"berth"`
	Format  int    `json:"format,string"`
}

// architectures maps the output of uname -m to GOARCH.
var architectures = map[string]string{"x86_64": "amd64", "aarch64": "arm64"}

// Probe describes the machine in one round trip, and changes nothing.
func (h *Host) Probe(ctx context.Context) (*Report, error) {
	var required []string
	for _, p := range preflight.Programs(true) {
		required = append(required, p.Name)
	}
	out, err := h.read(ctx, ssh.Command{Script: script("periodic.sh", "probe.sh"), Args: required})
	if err != nil {
		return nil, err
	}
	return parseReport(out)
}

func parseReport(out sections) (*Report, error) {
	uname := out.words("uname")
	if len(uname) != 3 {
		return nil, fmt.Errorf("cannot read the output of uname: %.100q", out["uname"])
	}
	r := &Report{system: uname[0], kernel: uname[1], hardware: uname[2], systemd: out.has("systemd")}
	r.Arch = architectures[r.hardware]
	if !r.systemd {
		return r, nil
	}
	if r.bootID = out["boot"]; r.bootID == "" {
		return nil, errNoBootID
	}
	r.rebootNeeded = out["reboot"] != ""
	r.controllers = out.words("controllers")
	r.programs = out.words("programs")
	r.unconfigured = out.words("unconfigured")
	r.unmounted = without(out.words("mountpoints"), out.words("mounted"))
	r.addresses = parseAddresses(out.words("addresses"))
	r.links = parseLinks(out["links"])
	r.firewall = out["firewall"]
	r.guard = parseGuard(out["guard"])
	r.distribution = parseDistribution(out["distribution"])
	r.updater = out["updater"]
	r.timeServices = out.words("time")
	r.path = out["program"]
	if packager := programs.Packager(out["packager"]); packager == programs.Deb || packager == programs.RPM {
		r.Packager = packager
	}

	var err error
	if r.Arch != "" { // the tables of /proc/net have the machine's byte order
		r.routes = parseRoutes(out["routes"])
		r.listeners = parseListeners(out["listeners"], out["owners"])
	}
	if r.installed, err = parseBuild(out["installed"]); err != nil {
		return nil, err
	}
	r.previous, _ = parseBuild(out["previous"]) // a damaged one is as good as none
	if r.mark, err = parseMark(out["mark"]); err != nil {
		return nil, err
	}
	if r.master, err = parseService(out, object.RoleMaster); err != nil {
		return nil, err
	}
	if r.node, err = parseService(out, object.RoleNode); err != nil {
		return nil, err
	}
	return r, nil
}

var errNoBootID = errors.New("the machine has not reported its boot ID")

func parseBuild(text string) (build, error) {
	if text == "" {
		return build{}, nil
	}
	b := build{Format: 1} // the first release does not print its format
	if err := json.Unmarshal([]byte(text), &b); err != nil || b.Version == "" {
		return build{}, fmt.Errorf("cannot read the output of berth version: %.100q", text)
	}
	return b, nil
}

// Facts returns the input of a plan. Problems and missing packages depend on the desired roles of m.
func (r *Report) Facts(m machines.Machine) machines.Facts {
	return machines.Facts{
		Problems:       r.problems(m),
		BootID:         r.bootID,
		RebootNeeded:   r.rebootNeeded,
		Arch:           r.Arch,
		Packages:       r.missingPackages(m),
		Installed:      r.installed.Version,
		Format:         r.installed.Format,
		Previous:       r.previous.Version,
		PreviousFormat: r.previous.Format,
		Packaged:       r.Packager != "",
		ClusterID:      cmp.Or(r.master.cluster, r.node.cluster),
		Name:           cmp.Or(r.master.name, r.node.name),
		Advertise:      r.advertised(),
		Founder:        r.master.founder(),
		HasData:        r.node.hasVolumes,
		Master:         r.master.facts(),
		Node:           r.node.facts(),
		Mark:           r.mark,
		Sources:        r.sources(m),
		Ports:          r.ports(m),
		Opens:          r.openedPorts(m),
		Guard:          r.guard,
		Updates:        r.updates(),
		Recovery:       r.master.recovery,
	}
}

// API returns the advertised address of the machine's master, or "" if it has none.
func (r *Report) API() string {
	if !r.master.joined() {
		return ""
	}
	if r.master.address != "" {
		return r.master.address
	}
	_, port, _ := net.SplitHostPort(r.master.flag("--listen"))
	return net.JoinHostPort(cmp.Or(r.master.flag("--advertise"), r.firstAddress()), cmp.Or(port, strconv.Itoa(preflight.APIPort)))
}

// advertised returns the host in the services' flags, or "" if they choose it themselves.
func (r *Report) advertised() string {
	host := cmp.Or(r.master.flag("--advertise"), r.node.flag("--advertise"))
	if host == "auto" {
		return ""
	}
	return host
}

func (r *Report) firstAddress() string {
	if len(r.addresses) == 0 {
		return ""
	}
	return r.addresses[0].String()
}

// newServices returns the services that m needs and that the machine has not set up yet.
func (r *Report) newServices(m machines.Machine) (list []service) {
	if m.Roles.Master && !r.master.hasSettings {
		list = append(list, r.master)
	}
	if m.Roles.Node && !r.node.hasSettings {
		list = append(list, r.node)
	}
	return list
}
