package review

import (
	"fmt"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

const lenientProbeText = `This probe accepts a release that answers every visitor with a status from 400 to 499. If the application redirects to HTTPS, it also misses server errors. Replace allow_4xx and headers with these lines:

  front_page = true
  headers    = { Host = %q, X-Forwarded-Proto = "https" }`

// warnOfLenientProbes recognizes the readiness probe that berth init wrote up to format 5.
func (rv *reviewer) warnOfLenientProbes(_ *state.Snapshot, p *object.Plan) {
	for d := range query.WrittenBy[*object.Deployment](p) {
		for i := range d.Spec.Pod.Containers {
			container := &d.Spec.Pod.Containers[i]
			if container.Readiness == nil || container.Readiness.HTTP == nil {
				continue
			}
			h := container.Readiness.HTTP
			sendsOnlyHost := len(h.Headers) == 1 && h.Headers["Host"] != ""
			if h.Allow4xx && !h.FrontPage && sendsOnlyHost {
				path := fmt.Sprintf("pod.container[%q].readiness.http.allow_4xx", container.Name)
				rv.warn(d.Ref(), path, "The probe accepts a broken site", lenientProbeText, h.Headers["Host"])
			}
		}
	}
}
