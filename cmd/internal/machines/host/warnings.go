package host

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/machines/programs"
	"github.com/berthdev/berth/cmd/internal/machines/ssh"
)

// Warnings returns what may keep a machine with a new role from reaching the others. reports has those of the machines
// that have answered, by name.
func Warnings(config machines.Config, reports map[string]*Report) (list object.Diagnostics) {
	members := slices.DeleteFunc(slices.Clone(config.Machines), func(m machines.Machine) bool { return reports[m.Name] == nil || !m.Roles.Any() })
	joins := func(m machines.Machine) bool { return len(reports[m.Name].newServices(m)) > 0 }
	for _, m := range members {
		var newPeers []string
		for _, peer := range members {
			if peer.Name != m.Name && (joins(m) || joins(peer)) {
				newPeers = append(newPeers, reports[peer.Name].sourceAddress(peer))
			}
		}
		list = append(list, reports[m.Name].firewallWarnings(m, newPeers)...)
		if joins(m) {
			list = append(list, reports[m.Name].addressWarnings(m)...)
		}
	}
	return list
}

func warning(m machines.Machine, summary, detail string) object.Diagnostics {
	return object.Diagnostics{{Severity: object.SeverityWarning, Summary: summary, Detail: ssh.Printable(detail), Range: m.Range}}
}

// sourceAddress returns the IP address from which the machine probably connects to the others, or else a placeholder.
func (r *Report) sourceAddress(m machines.Machine) string {
	address, err := netip.ParseAddr(cmp.Or(m.Advertise, r.advertised(), r.firstAddress()))
	if err != nil {
		return "ADDRESS_OF_" + m.Name
	}
	return address.WithZone("").String()
}

// firewallWarnings names the commands that open a machine's firewall to peers. Nodes open their other ports themselves.
func (r *Report) firewallWarnings(m machines.Machine, peers []string) object.Diagnostics {
	if r.firewall == "" || len(peers) == 0 {
		return nil
	}
	var ports []string
	for _, address := range r.memberAddresses(m) {
		ports = append(ports, strconv.Itoa(int(address.Port())))
	}
	commands := firewalldCommands(peers, ports)
	if r.firewall == "ufw" {
		commands = ufwCommands(peers, ports)
	}
	return warning(m, "The firewall of "+m.Name+" may block other machines",
		fmt.Sprintf("Unless %s already allows these connections, run this on %s before you apply:\n  %s", r.firewall, m.Name, strings.Join(commands, "\n  ")))
}

func ufwCommands(peers, ports []string) (commands []string) {
	for _, peer := range peers {
		commands = append(commands, fmt.Sprintf("sudo ufw allow proto tcp from %s to any port %s", peer, strings.Join(ports, ",")))
	}
	return commands
}

func firewalldCommands(peers, ports []string) (commands []string) {
	for _, peer := range peers {
		family := "ipv4"
		if strings.Contains(peer, ":") {
			family = "ipv6"
		}
		for _, port := range ports {
			rule := fmt.Sprintf("rule family=%s source address=%s port port=%s protocol=tcp accept", family, peer, port)
			commands = append(commands, "sudo firewall-cmd --permanent --add-rich-rule='"+rule+"'")
		}
	}
	return append(commands, "sudo firewall-cmd --reload")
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
