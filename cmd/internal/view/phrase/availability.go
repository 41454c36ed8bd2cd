package phrase

import (
	"fmt"

	"github.com/berthdev/berth/cluster/object"
)

// Availability returns how many of a workload's pods are ready for clients: "3/3", or "0/3 (3 more without traffic)".
func Availability(a object.Availability) string {
	if a.Unserved == 0 {
		return fmt.Sprintf("%d/%d", a.Ready, a.Want)
	}
	return fmt.Sprintf("%d/%d (%d more without traffic)", a.Serving().Ready, a.Want, a.Unserved)
}
