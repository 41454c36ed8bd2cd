package machines

import (
	"net/netip"

	"github.com/berthdev/berth/cluster/object"
)

// NodeOf converts a node. The caller adds Pods and IngressStack, which depend on other objects.
func NodeOf(o *object.Node) Node {
	n := Node{
		Name:       o.Name,
		Address:    o.Status.Address,
		Condition:  o.Status.Condition,
		Message:    o.Status.Message,
		Scheduling: Schedulable,
		Ingress:    o.ServesIngress(),
		Stack:      o.Stack,
		Silent:     !o.Status.SilentSince.IsZero(),
		Network:    o.Status.Network.Problem,
	}
	n.Source, _ = netip.ParseAddr(o.Status.Machine.Source) // older masters do not record it
	switch {
	case o.Spec.Drain:
		n.Scheduling = Drained
	case o.Spec.Unschedulable:
		n.Scheduling = Cordoned
	}
	testsPaths := o.Status.Network.Mode != ""
	if testsPaths && !o.Status.Network.Probed && n.Network == "" {
		n.Network = "the test is still running"
	}
	return n
}

// WorkloadOf converts a workload.
func WorkloadOf(o object.Workload) Workload {
	desired, have := o.Pods()
	w := Workload{Ref: o.Ref(), Ready: have.Ready, Desired: desired}
	if set, ok := o.(*object.StatefulSet); ok {
		w.NoPrimary = !set.Status.NoPrimarySince.IsZero()
		w.CatchingUp = have.Ready - set.Status.Rollout.Available
	}
	return w
}

// RestoresOf returns the unfinished restores of the volumes that are declared. A volume gets a node, and then its data,
// only when a pod needs it.
func RestoresOf(all []*object.PersistentVolume, pods []*object.Pod) (restores []Restore) {
	needed := map[object.Ref]bool{}
	for _, pod := range pods {
		for _, mount := range pod.Spec.Volumes {
			needed[object.Ref{Kind: object.KindVolume, Namespace: pod.Namespace, Name: mount.Volume}] = true
		}
	}
	for _, v := range all {
		unused := v.Spec.Node == "" && v.Status.Data.Trouble == "" && !needed[v.Ref()]
		switch {
		case v.Unclaimed(), v.Destroyed():
		case v.AwaitsSource():
			restores = append(restores, Restore{Ref: v.Ref(), Obstacle: v.Spec.Restoration.Waits})
		case v.Refilling() && !unused:
			restores = append(restores, Restore{Ref: v.Ref(), Obstacle: v.Status.Data.Trouble})
		}
	}
	return restores
}

func (c *Cluster) master(name string) *object.Master {
	for i := range c.Masters {
		if c.Masters[i].Name == name {
			return &c.Masters[i]
		}
	}
	return nil
}

func (c *Cluster) node(name string) *Node {
	for i := range c.Nodes {
		if c.Nodes[i].Name == name {
			return &c.Nodes[i]
		}
	}
	return nil
}

func (n *Node) reports() bool { return n.Condition != object.NodeLost && !n.Silent }
func (n *Node) ready() bool   { return n.Condition == object.NodeReady && !n.Silent }
