package planner

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

func TestRejectedVersionTakesItsStepsAgain(t *testing.T) {
	const pause = time.Minute
	c := newCluster(t, 2)
	version := func(tag string) *object.Plan {
		return c.make(request(deployment("web", "web:"+tag, 2, func(d *object.Deployment) {
			d.Spec.Update.Steps = []object.CanaryStep{{Name: "try", Scale: object.Amount{N: 1}, Pause: object.Duration(pause)}}
		})))
	}
	apply := func(what string, p *object.Plan, skips bool) {
		t.Helper()
		rev := c.apply(*p, time.Second)
		took, announced := rev.Status.Ended.Sub(rev.Spec.Time), len(p.Forecast.SkippedSteps) == 1
		if rev.Status.Phase != object.RevisionHealthy || (took < pause) != skips || announced != skips {
			t.Fatalf("%s is %s after %s, and its plan skips the steps of %v", what, rev.Status.Phase, took, p.Forecast.SkippedSteps)
		}
	}
	first := version("1")
	c.apply(*first, time.Second)
	rollback := func() *object.Plan {
		return c.makeFor(&plan.Request{Revision: &plan.Revision{Stack: first.Stack, Number: 1}})
	}
	apply("a new version", version("2"), false)
	apply("its rollback", rollback(), true)
	apply("the rejected version", version("2"), false)
	apply("a revert in git", version("1"), true)
	apply("the version that git has reverted", version("2"), false)
	apply("another version", version("3"), false)
	apply("a rollback over two versions", rollback(), true)
	apply("the version that it has rejected", version("3"), false)
}
