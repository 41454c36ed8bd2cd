package loss

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cluster/timing"
)

const zoneLabel = "zone"

// powerCut is what fails at one moment.
type powerCut struct {
	zone     string
	machines []string // named after their nodes, or else after their masters
	nodes    []string
	masters  []string
}

// cutsOf returns the scenarios that an operation asks for.
func (in *Input) cutsOf(o *object.Operation) ([]powerCut, error) {
	options := cmp.Or(o.Loss, &object.LossOptions{})
	if len(o.On)+len(options.Masters) == 0 {
		return in.everyCut(options.Zones)
	}
	if options.Zones {
		return nil, &object.Error{Code: object.CodeInvalid, Message: "a plan cannot both name machines and try every zone", Hint: "Omit the names or --zones."}
	}
	for _, name := range options.Masters {
		if !slices.ContainsFunc(in.Masters, func(m Master) bool { return m.Name == name }) {
			return nil, &object.Error{Code: object.CodeNotFound, Message: fmt.Sprintf("there is no voting master %.63q", name), Hint: "See berth master list."}
		}
	}
	var nodes []string
	for _, r := range o.On {
		nodes = append(nodes, r.Name)
	}
	return []powerCut{in.cutOf(nodes, options.Masters)}, nil
}

// everyCut returns a scenario for each machine that is not down yet, and optionally for each zone.
func (in *Input) everyCut(withZones bool) ([]powerCut, error) {
	var cuts []powerCut
	zones := map[string][]string{}
	for n := range state.All[*object.Node](in.State, object.KindNode) {
		if isDown(n) {
			continue
		}
		cuts = append(cuts, in.cutOf([]string{n.Name}, nil))
		if zone := n.Labels[zoneLabel]; zone != "" {
			zones[zone] = append(zones[zone], n.Name)
		}
	}
	for _, m := range in.Masters {
		if !m.Down {
			cuts = append(cuts, in.cutOf(nil, []string{m.Name}))
		}
	}
	slices.SortStableFunc(cuts, func(a, b powerCut) int { return slices.Compare(a.machines, b.machines) })
	cuts = slices.CompactFunc(cuts, func(a, b powerCut) bool { return slices.Equal(a.machines, b.machines) })
	if !withZones {
		return cuts, nil
	}
	if len(zones) == 0 {
		return nil, &object.Error{Code: object.CodeInvalid, Message: "no node is in a zone", Hint: "Give the nodes the label zone, or try only the machines."}
	}
	for _, zone := range slices.Sorted(maps.Keys(zones)) {
		c := in.cutOf(zones[zone], nil)
		c.zone = zone
		cuts = append(cuts, c)
	}
	return cuts, nil
}

// cutOf returns the loss of the machines of some nodes and masters, with everything else that runs on them.
func (in *Input) cutOf(nodes, masters []string) powerCut {
	c := powerCut{nodes: slices.Clone(nodes)}
	for _, m := range in.Masters {
		besideNode := slices.ContainsFunc(m.Nodes, func(n string) bool { return slices.Contains(nodes, n) })
		if !besideNode && !slices.Contains(masters, m.Name) {
			continue
		}
		c.masters = append(c.masters, m.Name)
		c.nodes = append(c.nodes, m.Nodes...)
		if len(m.Nodes) == 0 {
			c.machines = append(c.machines, m.Name)
		}
	}
	slices.Sort(c.nodes)
	c.nodes = slices.Compact(c.nodes)
	c.machines = append(c.machines, c.nodes...)
	return c
}

// isDown reports whether a node has stopped reporting.
func isDown(n *object.Node) bool {
	return n.Status.Condition == object.NodeLost || !n.Status.SilentSince.IsZero()
}

func (in *Input) alreadyDown() (names []string) {
	for _, m := range in.Masters {
		if m.Down {
			names = append(names, "master "+m.Name)
		}
	}
	for n := range state.All[*object.Node](in.State, object.KindNode) {
		if isDown(n) {
			names = append(names, "node "+n.Name)
		}
	}
	return names
}

func (in *Input) mastersLeft(c powerCut) (left int) {
	for _, m := range in.Masters {
		if !m.Down && !slices.Contains(c.masters, m.Name) {
			left++
		}
	}
	return left
}

// timeoutFor returns how long the masters wait before they mark some silent nodes as lost. It follows isMassSilence of
// package master, but does not count on the path tests of the remaining nodes, which leave out silent nodes.
func (in *Input) timeoutFor(silent, reporting []*object.Node) time.Duration {
	timeout := cmp.Or(in.NodeTimeout, timing.NodeTimeout)
	if len(silent) < 2 || len(silent) <= len(reporting) {
		return timeout
	}
	elsewhere := func(n *object.Node) bool { return n.Labels[zoneLabel] != silent[0].Labels[zoneLabel] }
	oneZone := !slices.ContainsFunc(silent, elsewhere) && slices.ContainsFunc(reporting, elsewhere)
	if oneZone {
		return timeout
	}
	return timeout * timing.MassSilenceFactor
}
