package phrase

import (
	"fmt"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// Hidden is printed in place of a sensitive value.
const Hidden = "(sensitive value)"

// Drift returns one change as text: "deployment.web.replicas 4 -> 6 by token ops-2 via scale, 2h
// ago, index 8123".
func Drift(d object.Drift, now time.Time) string {
	s := d.Address + "." + d.Path + " "
	switch {
	case d.Path == "":
		s = d.Address + " was deleted"
	case d.Sensitive:
		s += Hidden
	case d.Before == "":
		s += "= " + d.After
	case d.After == "":
		s += d.Before + " -> null"
	default:
		s += d.Before + " -> " + d.After
	}
	s += " by " + d.By
	switch d.Why {
	case "":
	case "changed through the API", "deleted through the API":
		s += " through the API"
	default:
		if strings.Contains(d.Why, " was ") { // a sentence, not the name of a command
			s += " (" + d.Why + ")"
		} else {
			s += " via " + d.Why
		}
	}
	s += fmt.Sprintf(", %s ago", Duration(now.Sub(d.At)))
	if d.Index > 0 {
		s += fmt.Sprintf(", index %d", d.Index)
	}
	return s
}

// OperationTitle returns the title of an operation: "Drain of n2".
func OperationTitle(o *object.Operation) string {
	if o.Name == object.OperationScheduling {
		return "Other weights of the scheduler"
	}
	var on []string
	for i, r := range o.On {
		x := r.Address()
		if r.Kind == object.KindNode {
			x = r.Name
		}
		if r.Kind == object.KindPod {
			x = r.Namespace + "/" + r.Name
		}
		if o.Name == object.OperationScale && i < len(o.Replicas) {
			x = fmt.Sprintf("%s to %d", x, o.Replicas[i])
		}
		on = append(on, x)
	}
	switch {
	case o.Loss == nil:
	case o.Loss.Zones:
		on = []string{"each machine and each zone"}
	case len(on)+len(o.Loss.Masters) == 0:
		on = []string{"each machine"}
	default:
		on = append(on, o.Loss.Masters...)
	}
	title := map[string]string{object.OperationDrain: "Drain", object.OperationNodeLoss: "Loss", object.OperationRestart: "Restart", object.OperationScale: "Scale", object.OperationRebalance: "Move", object.OperationMove: "Move"}[o.Name]
	switch {
	case o.Hold:
		title = "Scale and hold"
	case o.Release:
		title = "End of the hold"
	}
	return title + " of " + Names(on)
}

// ShortDigest returns the start of a digest, long enough to recognize it.
func ShortDigest(d string) string {
	algorithm, hex, ok := strings.Cut(d, ":")
	if !ok || len(hex) <= 12 {
		return d
	}
	return algorithm + ":" + hex[:12]
}
