package autoscale

import (
	"strconv"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// newSetWithVolumes returns a cluster whose workload has one member, and a volume for each.
func newSetWithVolumes(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t, 1, object.Autoscale{Min: 1, Max: 9, Queries: []object.QueryTarget{{Name: "queue", PerPod: 1}}})
	set, _ := state.Find[*object.StatefulSet](c.store.Snapshot(), web)
	next := *set
	next.Spec.Pod.Volumes = []object.Volume{{Name: "data", Size: 1 << 20}}
	var x object.Changeset
	x.Update(set, &next)
	node, _ := state.Find[*object.Node](c.store.Snapshot(), object.Ref{Kind: object.KindNode, Name: "n1"})
	status := node.Status
	status.Attributes = map[string]string{object.FormatAttribute: strconv.Itoa(object.Format)}
	x.SetStatus(node, &status)
	c.write(x)
	return c
}

// markRecovered records a recovery in the state.
func (c *cluster) markRecovered() {
	var x object.Changeset
	x.Create(&object.Uptime{Meta: object.Meta{Kind: object.KindUptime, Name: object.UptimeName}, Spec: object.UptimeSpec{Recovery: &object.Recovery{Time: c.now, Index: 1}}})
	c.write(x)
}

func TestNewMembersWaitForTheirDataAfterARecovery(t *testing.T) {
	c := newSetWithVolumes(t)
	c.total.Number = 2
	c.expect(Period, 2)

	c.markRecovered()
	c.total.Number = 4
	c.expect(searchTime, 2)
	c.expect(Period, 4)
}

func TestNewMembersWaitForAllNodesAfterARecovery(t *testing.T) {
	c := newSetWithVolumes(t)
	c.markRecovered()
	node := &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "n2"}, Status: object.NodeStatus{Resync: object.ResyncAwaited}}
	var join, remove object.Changeset
	join.Create(node)
	c.write(join)
	c.total.Number = 2
	if s := c.expect(time.Hour, 1); s.Problem == "" {
		t.Error("the status does not say why the set does not grow")
	}
	stored, _ := c.store.Snapshot().Get(node.Ref())
	remove.Delete(stored)
	c.write(remove)
	c.expect(searchTime-Period, 1)
	c.expect(Period, 2)
}
