package view

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// deviceFacts returns the lines about the devices of a node or a pod.
func deviceFacts(d Description) (out [][2]string) {
	switch x := d.Object.(type) {
	case *object.Node:
		return nodeDeviceFacts(&x.Status.Devices, d.Pods)
	case *object.Pod:
		if names := assignedDevices(x); len(names) > 0 {
			out = append(out, [2]string{"Devices", strings.Join(names, ", ")})
		}
	}
	return out
}

func assignedDevices(p *object.Pod) (names []string) {
	for _, c := range p.Status.Containers {
		names = append(names, c.Devices...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func nodeDeviceFacts(has *object.NodeDevices, pods []*object.Pod) (out [][2]string) {
	if has.Any {
		return [][2]string{{"Devices", "any, because the node is simulated"}}
	}
	users := map[string]string{}
	for _, p := range pods {
		for _, name := range assignedDevices(p) {
			if !p.Terminal() || p.Returns() {
				users[name] = "pod " + p.Namespace + "/" + p.Name
			}
		}
	}
	var lines []string
	kinds := has.Kinds()
	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		var used []string
		for _, name := range has.Counted {
			if object.DeviceMatches(name, kind) && users[name] != "" {
				used = append(used, "  "+name+": "+users[name])
			}
		}
		lines = append(append(lines, fmt.Sprintf("%s: %d of %d assigned", kind, len(used), kinds[kind])), used...)
	}
	if len(lines) > 0 {
		out = append(out, [2]string{"Devices", strings.Join(lines, "\n")})
	}
	if names := slices.Concat(has.Counted, has.Aliases); len(names) > 0 {
		out = append(out, [2]string{"CDI names", strings.Join(names, ", ")})
	}
	if has.Unlisted {
		out = append(out, [2]string{"Device files", "too many to list"})
	} else if len(has.Paths) > 0 {
		out = append(out, [2]string{"Device files", fmt.Sprintf("%d (--json lists them)", len(has.Paths))})
	}
	return out
}
