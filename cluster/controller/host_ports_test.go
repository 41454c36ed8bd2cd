package controller

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestPodWithHostPortAwaitsReboot(t *testing.T) {
	for name, c := range map[string]struct {
		port         int
		reason       string
		lost         time.Duration
		drain, waits bool
	}{
		"reboot":       {port: 80, reason: object.ReasonNodeStopped, lost: time.Minute, waits: true},
		"too long":     {port: 80, reason: object.ReasonNodeStopped, lost: rebootPatience},
		"drained":      {port: 80, reason: object.ReasonNodeStopped, drain: true},
		"power cut":    {port: 80},
		"no host port": {reason: object.ReasonNodeStopped},
	} {
		n := &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "n1"}}
		n.Spec.Drain, n.Status.Condition, n.Status.Since = c.drain, object.NodeLost, time.Unix(1000, 0)
		stored := &object.Template{Meta: object.Meta{Kind: object.KindTemplate, Namespace: "default", Name: "t"}, Spec: template("web:1")}
		stored.Spec.Containers[0].Ports = []object.ContainerPort{{Port: 80, HostPort: c.port}}
		p := &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "default", Name: "web-0", Owner: ref(object.KindReplicaSet, "web")}}
		p.Spec.Node, p.Spec.Template, p.Status.Phase, p.Status.Reason = "n1", "t", object.PodPending, c.reason
		r, err := nodes{}.Reconcile(state.Load(1, []object.Object{n, stored, p}).Snapshot(), n.Ref(), n.Status.Since.Add(c.lost))
		if err != nil {
			t.Fatal(err)
		}
		if waits := len(r.Changes.Changes) == 0; waits != c.waits || waits && !r.Wake.Equal(n.Status.Since.Add(rebootPatience)) {
			t.Errorf("%s: got %d changes and a wake-up at %v", name, len(r.Changes.Changes), r.Wake)
		}
	}
}
