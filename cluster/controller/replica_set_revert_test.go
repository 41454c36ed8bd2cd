package controller

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// A set has one pod of 500 millicores too many, and its deployment goes on to pods of 1,000. The younger pod fills n1,
// and the older one runs on n2, which has 750 millicores free.
func TestRevertStopsThePodThatMakesRoom(t *testing.T) {
	const older, younger = "web-failed-0", "web-failed-1"
	cases := []struct {
		name   string
		change func(d *object.Deployment, n1 *object.Node, onN1 *object.Pod)
		stops  string
	}{
		{"revert", func(*object.Deployment, *object.Node, *object.Pod) {}, older},
		{"release", func(d *object.Deployment, _ *object.Node, _ *object.Pod) { d.Status.Baseline.Revert = false }, younger},
		{"both make room", func(_ *object.Deployment, n *object.Node, _ *object.Pod) { n.Status.CPU = 1000 }, younger},
		{"unready pod", func(_ *object.Deployment, _ *object.Node, p *object.Pod) { p.Status.Ready = false }, younger},
		{"silent node", func(_ *object.Deployment, n *object.Node, p *object.Pod) { n.Status.SilentSince = p.Status.Since }, younger},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			now := time.Date(2024, time.January, 1, 0, 0, 0, 0, time.UTC)
			d := web("ok:1", 2)
			d.Spec.Pod.Containers[0].Resources.CPU = 1000
			d.Status.Set = "web-restored"
			d.Status.Baseline = &object.Baseline{Revert: true}
			set := &object.ReplicaSet{
				Meta: object.Meta{Kind: object.KindReplicaSet, Namespace: "default", Name: "web-failed", Owner: d.Ref()},
				Spec: object.ReplicaSetSpec{Replicas: 1, Pod: template("ok:2")},
			}
			set.Spec.Pod.Containers[0].Resources.CPU = 500
			node := func(name string, cpu object.CPU) *object.Node {
				return &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: name}, Status: object.NodeStatus{Condition: object.NodeReady, CPU: cpu, Memory: 1 << 30}}
			}
			pod := func(ordinal int, node string) *object.Pod {
				return &object.Pod{
					Meta:   object.Meta{Kind: object.KindPod, Namespace: "default", Name: fmt.Sprint("web-failed-", ordinal), Owner: set.Ref(), Created: uint64(1 + ordinal)},
					Spec:   object.PodSpec{Ordinal: ordinal, Node: node, CPU: 500},
					Status: object.PodStatus{Phase: object.PodRunning, Ready: true, Since: now},
				}
			}
			n1, onN1 := node("n1", 500), pod(1, "n1")
			c.change(d, n1, onN1)
			v := state.Load(3, []object.Object{d, set, n1, onN1, node("n2", 1250), pod(0, "n2")}).Snapshot()

			r, err := replicaSets{}.Reconcile(v, set.Ref(), now)
			if err != nil {
				t.Fatal(err)
			}
			var stopped []string
			for _, change := range r.Changes.Changes {
				if p, ok := change.Object.Object.(*object.Pod); ok && p.Spec.Stop {
					stopped = append(stopped, p.Name)
				}
			}
			if !slices.Equal(stopped, []string{c.stops}) {
				t.Errorf("the set stops %v, want %s", stopped, c.stops)
			}
		})
	}
}
