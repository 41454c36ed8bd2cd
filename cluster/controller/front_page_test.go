package controller

import (
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestReleasesKeepTheFrontPage(t *testing.T) {
	for _, strategy := range []string{"rolling", "recreate", "blue_green"} {
		t.Run(strategy, func(t *testing.T) {
			site := func(image string) []object.Object {
				return one(web(image, 2, func(d *object.Deployment) {
					d.Spec.Update.Strategy = strategy
					d.Spec.Pod.Containers[0].Readiness = &object.Probe{HTTP: &object.HTTPProbe{Port: "80", FrontPage: true}}
				}))
			}
			w := newWorld(t, 2)
			w.waitForPhase(w.commit(site("api:1")), object.RevisionHealthy)
			w.waitForPhase(w.commit(site("api:2")), object.RevisionHealthy)
			// The revert of a later wave returns to a version without a front page.
			w.waitForPhase(w.commit(site("page:3"), one(web("crash:1", 1, named("worker")))), object.RevisionReverted)
			w.waitForPhase(w.commit(site("page:4")), object.RevisionHealthy)
			w.waitForPhase(w.commit(site("api:5")), object.RevisionReverted)
			w.waitForPhase(w.commit(site("api:5")), object.RevisionReverted)
			w.waitForPhase(w.commitAs(object.CauseRollback, site("api:2")), object.RevisionHealthy)
			w.waitForPhase(w.commit(site("api:6")), object.RevisionHealthy)
		})
	}
}
