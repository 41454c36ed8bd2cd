package planner

import (
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestAssumedReplicasAreNoDifference(t *testing.T) {
	for autoscale, want := range map[*object.Autoscale]int{nil: 1, {Min: 1, Max: 9}: 0} {
		with := func(replicas int) map[object.Ref]object.Object {
			d := &object.Deployment{Meta: object.Meta{Kind: object.KindDeployment, Namespace: "default", Name: "web"}}
			d.Spec.Replicas, d.Spec.Autoscale = replicas, autoscale
			return map[object.Ref]object.Object{d.Ref(): d}
		}
		if changes := Between(with(5), with(2), nil); len(changes) != want {
			t.Errorf("with the block %+v, there are %d changes, want %d", autoscale, len(changes), want)
		}
	}
}
