package planview

import (
	"fmt"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// quotas prints the peaks of namespaces that have a quota.
func (p *printer) quotas(list []object.NamespacePeak) {
	for _, n := range list {
		if n.Quota == nil || len(against(n.Peak, *n.Quota)) == 0 {
			continue
		}
		line := "Quota of " + n.Namespace + ": peak " + strings.Join(against(n.Peak, *n.Quota), ", ") + "."
		if n.Need != nil && n.Quota.Devices != nil && n.Quota.Covers(*n.Need) {
			line += " " + p.Paint(display.Yellow, "Its limit for devices blocks pods") + "."
		} else if n.Need != nil && !n.Quota.Covers(*n.Need) {
			line += " " + p.Paint(display.Yellow, "The quota holds back pods") + ": the rollout needs " + strings.Join(against(*n.Need, *n.Quota), ", ") + "."
		}
		p.Line(line)
	}
}

// against returns the requests that a quota limits: "5 of 6 pods".
func against(ask, quota object.Quota) []string {
	var out []string
	if quota.Pods > 0 {
		out = append(out, fmt.Sprintf("%d of %s", ask.Pods, phrase.Plural(quota.Pods, "pod")))
	}
	if quota.CPU > 0 {
		out = append(out, fmt.Sprintf("cpu %s of %s", ask.CPU, quota.CPU))
	}
	if quota.Memory > 0 {
		out = append(out, fmt.Sprintf("memory %s of %s", ask.Memory.Human(), quota.Memory.Human()))
	}
	if quota.Storage > 0 {
		out = append(out, fmt.Sprintf("storage %s of %s", ask.Storage.Human(), quota.Storage.Human()))
	}
	return out
}
