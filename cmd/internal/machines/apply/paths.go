package apply

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/machines/host"
)

// testPaths sends packets along the paths, and returns an error that names those that are needed and blocked.
func (r *run) testPaths(ctx context.Context, paths []machines.Path) error {
	reasons := map[machines.Path]string{}
	var recording sync.Mutex
	for batch := range slices.Chunk(paths, host.MostPaths) {
		for _, phase := range []host.PathPhase{host.Listen, host.Send, host.End} {
			errs := concurrently(r.connected(), func(m *machine) error {
				if !slices.ContainsFunc(batch, func(p machines.Path) bool { return p.From == m.Name || p.To == m.Name }) {
					return nil
				}
				blocked, err := m.host().TestPaths(ctx, phase, m.Name, batch)
				recording.Lock()
				defer recording.Unlock()
				maps.Copy(reasons, blocked)
				return err
			})
			if err := errors.Join(errs...); err != nil {
				return err
			}
		}
	}
	obstacles := machines.Obstacles(paths, func(p machines.Path) bool { return reasons[p] != "" })
	if len(obstacles) == 0 {
		return nil
	}
	return &object.Error{Code: object.CodeUnavailable, Message: "the machines cannot reach each other", Hint: r.describeObstacles(obstacles, reasons)}
}

func (r *run) describeObstacles(obstacles []machines.Path, reasons map[machines.Path]string) string {
	const mostLines = 20
	guarded := r.Config.APIFrom != nil
	var lines []string
	var private bool
	for _, p := range obstacles[:min(len(obstacles), mostLines)] {
		lines = append(lines, fmt.Sprintf("%s cannot reach %s port %d of %s at %s: %s.", p.From, p.Protocol(), p.Port, p.To, p.Address, reasons[p]))
		from := r.machine(p.From)
		source, err := netip.ParseAddr(from.report.Address(from.Machine, p.Address))
		if command := r.machine(p.To).report.FirewallCommand(source, p.Port, guarded); command != "" && err == nil && !p.UDP {
			lines = append(lines, "  On "+p.To+": "+command)
		}
		destination, _ := netip.ParseAddr(p.Address)
		private = private || source.IsPrivate() || destination.IsPrivate()
	}
	if more := len(obstacles) - mostLines; more > 0 {
		lines = append(lines, fmt.Sprintf("%d more paths are blocked.", more))
	}
	lines = append(lines, "Open these ports between the machines, in your provider's firewall and in their own.")
	if private {
		lines = append(lines, "If they are in different private networks, set advertise to their public addresses. A new cluster then uses WireGuard.")
	}
	if private && guarded {
		lines = append(lines, "For a node behind a shared router, add the router's public address to api_from.")
	}
	return strings.Join(lines, "\n")
}
