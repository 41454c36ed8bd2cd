package simulation

import (
	"fmt"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// gpuKind is the kind of the nodes' counted devices.
const gpuKind = "vendor.example/gpu"

// devicesOfNodes are the devices by node; the first node has none.
var devicesOfNodes = map[string]object.NodeDevices{
	nodeNames[1]: {Counted: []string{gpuKind + "=0", gpuKind + "=1", gpuKind + "=2", gpuKind + "=3"}, Paths: []string{"/dev/dri/card0"}},
	nodeNames[2]: {Counted: []string{gpuKind + "=0"}, Paths: []string{"/dev/dri/card0"}},
}

// devicesSuffice checks the nodes that have just been given a pod: the pods of a node request no more
// devices than it has, and name none that it lacks.
func devicesSuffice(v *state.Snapshot, events []state.Event) error {
	for i := range events {
		before, _ := events[i].Before.(*object.Pod)
		bound, ok := events[i].After.(*object.Pod)
		if !ok || bound.Spec.Node == "" || before != nil && before.Spec.Node != "" {
			continue
		}
		has, requested := devicesOfNodes[bound.Spec.Node], 0
		for p := range v.PodsOn(bound.Spec.Node) {
			t := v.Template(p)
			if t == nil || p.Terminal() && !p.Returns() {
				continue
			}
			for _, c := range t.Containers {
				if len(c.Devices) > 0 && len(has.Paths) == 0 {
					return fmt.Errorf("%s is on %s, which lacks %q", p.Ref(), p.Spec.Node, c.Devices)
				}
				for _, n := range c.Resources.DeviceCounts() {
					requested += n
				}
			}
		}
		if requested > len(has.Counted) {
			return fmt.Errorf("with %s, the pods of %s request %d of its %d devices", bound.Ref(), bound.Spec.Node, requested, len(has.Counted))
		}
	}
	return nil
}
