package host

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/machines/programs"
	"github.com/berthdev/berth/cmd/internal/machines/ssh"
)

// Warnings returns what will not work on a machine that gets a new role.
func (r *Report) Warnings(m machines.Machine) object.Diagnostics {
	if !r.systemd || len(r.newServices(m)) == 0 {
		return nil
	}
	list := r.addressWarnings(m)
	onlyIPv6 := len(r.links) > 0 && !slices.ContainsFunc(r.links, func(l linkAddress) bool { return l.address.Is4() })
	if onlyIPv6 && m.Roles.Node {
		list = append(list, warning(m, "The pods on "+m.Name+" cannot reach the internet",
			"The machine has only IPv6, and pods have only IPv4. Visitors are served, but outgoing requests of pods fail. Add an IPv4 address to the server.")...)
	}
	if !r.has("restic") && !r.offersRestic() {
		list = append(list, warning(m, "Machine "+m.Name+" cannot make or restore backups",
			"Berth cannot install restic 0.14 or newer on "+r.distribution.name+". Install it yourself, or use Debian 12, Ubuntu 24.04 or a later release.")...)
	}
	return list
}

func warning(m machines.Machine, summary, detail string) object.Diagnostics {
	return object.Diagnostics{{Severity: object.SeverityWarning, Summary: summary, Detail: ssh.Printable(detail), Range: m.Range}}
}

// addressWarnings finds a mistyped private address. Providers often translate public ones, which no interface then has.
func (r *Report) addressWarnings(m machines.Machine) object.Diagnostics {
	address, err := netip.ParseAddr(m.Advertise)
	foreign := err == nil && len(r.addresses) > 0 && !slices.Contains(r.addresses, address)
	if !foreign || !address.IsPrivate() {
		return nil
	}
	return warning(m, fmt.Sprintf("Machine %s does not have the address %s", m.Name, address),
		fmt.Sprintf("Its addresses are %v. Correct advertise, unless a router translates that address.", r.addresses))
}

// ProgramWarnings warns if an executable will replace the file of a package. The package stays installed, so a later
// package takes the file over again, and removing the package still stops the services.
func (r *Report) ProgramWarnings(m machines.Machine, p *programs.Program) object.Diagnostics {
	if r.Packager == p.Packager {
		return nil
	}
	return warning(m, "The package of Berth on "+m.Name+" will keep its old version number",
		fmt.Sprintf("No .%s package of Berth %s was found, so only %s is replaced. Reinstalling the old package would undo that. "+
			"To install the new package instead, set programs in the machines block.", r.Packager, p.Version, r.path))
}
