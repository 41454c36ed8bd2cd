package machineview

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

const openPortsAdvice = "Berth's ports 7400, 7401 and 7410 accept connections from any address, unless your own firewall limits them. " +
	"To admit only members and pods, set api_from = [] in the machines block. List there the clients and monitoring servers that do not connect through SSH."

// networkDetails returns the addresses and ports that a step uses or changes.
func networkDetails(s *machines.Step) (notes []note) {
	add := func(format string, args ...any) { notes = append(notes, note{text: fmt.Sprintf(format, args...)}) }
	switch {
	case s.FromAddress != "":
		add("advertise = %q -> %q", s.FromAddress, s.Address)
	case s.Address != "":
		add("advertise = %q", s.Address)
	}
	if s.NetworkMode != "" {
		add("network_mode = %q", s.NetworkMode)
	}
	if len(s.Opens) > 0 {
		add("Opens the TCP %s to everyone that the machine's firewall does not ban.", portList(s.Opens))
	}
	if g := s.Guard; g != nil {
		add("Besides api_from, only pods and these members reach the TCP %s: %s.", portList(g.Ports.List()), strings.Join(slices.Sorted(maps.Keys(g.Members)), ", "))
		var clients []string
		for _, r := range g.APIFrom {
			clients = append(clients, r.String())
		}
		add("api_from = %s", list(clients))
	}
	if len(s.Sites) > 0 {
		notes = append(notes, note{display.Yellow, "If DNS leads " + phrase.Names(s.Sites) + " to this machine, the apply prints the new records and waits for them."})
	}
	return notes
}

func portList(ports []uint16) string {
	var numbers []string
	for _, port := range ports {
		numbers = append(numbers, fmt.Sprint(port))
	}
	if len(numbers) == 1 {
		return "port " + numbers[0]
	}
	return "ports " + strings.Join(numbers, ", ")
}
