package host

import (
	"context"
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/machines/ssh"
)

// PathPhase is a part of a test of paths. All machines finish one before any begins the next.
type PathPhase string

// The phases, in their order.
const (
	Listen PathPhase = "listen"
	Send   PathPhase = "send"
	End    PathPhase = "end"
)

// MostPaths is how many paths one test can have. The position of a path determines the length of its packets.
const MostPaths = 500

// TestPaths runs a phase on the machine with a name, and returns the paths that it has found blocked, with the reasons.
func (h *Host) TestPaths(ctx context.Context, phase PathPhase, name string, paths []machines.Path) (map[machines.Path]string, error) {
	args := []string{string(phase)}
	for id, p := range paths {
		listens := phase == Listen && p.To == name && (p.UDP || p.Unserved)
		sends := phase == Send && p.From == name
		if listens || sends {
			args = append(args, fmt.Sprintf("%s,%s,%d,%d", strings.ToLower(p.Protocol()), p.Address, p.Port, id))
		}
	}
	out, err := h.conn.Run(ctx, ssh.Command{Script: script("paths.sh"), Args: args, Step: true})
	if err != nil {
		return nil, fmt.Errorf("cannot test the network of %s: %w", name, err)
	}
	blocked := map[machines.Path]string{}
	for line := range strings.Lines(string(out)) {
		number, reason, _ := strings.Cut(strings.TrimSpace(line), " ")
		if id, err := strconv.Atoi(number); err == nil && id >= 0 && id < len(paths) {
			blocked[paths[id]] = strings.ToLower(ssh.Printable(reason))
		}
	}
	return blocked, nil
}

// FirewallCommand returns the command that lets a source through the machine's own firewall, or "" if none is known.
// Berth's rules already pass ufw on a machine that guards its ports.
func (r *Report) FirewallCommand(source netip.Addr, port uint16, guarded bool) string {
	family, nftFamily := "ipv4", "ip"
	if source.Is6() {
		family, nftFamily = "ipv6", "ip6"
	}
	switch {
	case r.firewall == "ufw" && !guarded:
		return fmt.Sprintf("sudo ufw allow proto tcp from %s to any port %d", source, port)
	case r.firewall == "firewalld":
		rule := fmt.Sprintf("rule family=%s source address=%s port port=%d protocol=tcp accept", family, source, port)
		return "sudo firewall-cmd --permanent --add-rich-rule='" + rule + "' && sudo firewall-cmd --reload"
	case r.firewall == "nftables":
		return fmt.Sprintf("sudo nft insert rule inet filter input %s saddr %s tcp dport %d accept  # add it to /etc/nftables.conf too", nftFamily, source, port)
	}
	return ""
}
