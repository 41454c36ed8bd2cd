package apply

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/machines"
)

// health reads the part of the cluster that gates check. It also returns the nodes, in the order of Cluster.Nodes.
func (a *api) health(ctx context.Context) (*machines.Cluster, []*object.Node, error) {
	nodes, err := list[*object.Node](ctx, a, object.KindNode, client.ListOptions{}) // waits for a leader, unlike Status
	if err != nil {
		return nil, nil, err
	}
	status, err := a.Status(ctx)
	if err != nil {
		return nil, nil, err
	}
	if status.Leader == "" || slices.ContainsFunc(status.Masters, func(m object.Master) bool { return m.Unknown }) {
		return nil, nil, &object.Error{Code: object.CodeNoLeader, Message: "the leader does not answer"}
	}
	if err := a.follow(status.Masters); err != nil {
		return nil, nil, err
	}
	c := &machines.Cluster{ID: status.Cluster, Masters: status.Masters}
	for i, m := range c.Masters {
		if strings.HasPrefix(m.Problem, object.ProblemOlderRelease) { // Waiting for this problem would prevent the upgrade.
			c.Masters[i].Problem = ""
		}
	}
	for _, n := range nodes {
		c.Nodes = append(c.Nodes, machines.NodeOf(n))
	}
	for _, kind := range []object.Kind{object.KindDeployment, object.KindStatefulSet, object.KindDaemonSet} {
		workloads, err := list[object.Workload](ctx, a, kind, client.ListOptions{Rows: true})
		if err != nil {
			return nil, nil, err
		}
		for _, w := range workloads {
			c.Workloads = append(c.Workloads, machines.WorkloadOf(w))
		}
	}
	return c, nodes, nil
}

// cluster reads all that a plan needs. It finds other sources for the volumes on the nodes that are given up.
func (a *api) cluster(ctx context.Context, givenUp []string) (*machines.Cluster, error) {
	c, nodes, err := a.health(ctx)
	if err != nil {
		return nil, err
	}
	pods, err := list[*object.Pod](ctx, a, object.KindPod, client.ListOptions{Rows: true})
	if err != nil {
		return nil, err
	}
	occupancy := map[string]int{}
	for _, p := range pods {
		if !p.Terminal() && !p.Owner.Kind.PerNode() {
			occupancy[p.Spec.Node]++
		}
	}
	for i, n := range nodes {
		c.Nodes[i].Pods = occupancy[n.Name]
		if _, labeled := n.Labels[object.LabelIngress]; labeled {
			c.Nodes[i].IngressStack = n.Stack // a node does not record which of its labels the stack has set
		}
	}
	if c.Sites, c.Ingresses, err = a.sites(ctx); err != nil {
		return nil, err
	}
	network, err := client.Get[*object.Network](ctx, a.Client, networkRef)
	if err != nil {
		return nil, err
	}
	c.Founding, c.Direct = founding(network.Spec), len(network.Spec.Entrance) == 0
	if c.Format, err = a.format(ctx); err != nil {
		return nil, err
	}
	all, err := a.listVolumes(ctx)
	if err != nil {
		return nil, err
	}
	if c.Volumes, err = a.volumes(ctx, all, givenUp); err != nil {
		return nil, err
	}
	c.Restores = machines.RestoresOf(all, pods)
	return c, nil
}

// Restores returns the volumes that do not have their data back yet. The masters continue these restores by themselves,
// unless a person has to choose between sources.
func (f *Fleet) Restores(ctx context.Context) ([]machines.Restore, error) {
	if f.api == nil {
		return nil, nil
	}
	all, err := f.api.listVolumes(ctx)
	if err != nil {
		return nil, err
	}
	pods, err := list[*object.Pod](ctx, f.api, object.KindPod, client.ListOptions{Rows: true})
	return machines.RestoresOf(all, pods), err
}

// sites returns the host names of the ingresses, and the number of ingresses.
func (a *api) sites(ctx context.Context) (hosts []string, count int, _ error) {
	ingresses, err := list[*object.Ingress](ctx, a, object.KindIngress, client.ListOptions{})
	for _, ingress := range ingresses {
		if ingress.Spec.Host != "" {
			hosts = append(hosts, ingress.Spec.Host)
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts), len(ingresses), err
}

// founding returns the current values of the founding flags.
func founding(spec object.NetworkSpec) map[string]string {
	return map[string]string{
		"pods":           spec.Pods,
		"node-bits":      strconv.Itoa(spec.NodeBits),
		"services":       spec.Services,
		"node-ports":     spec.NodePorts,
		"network-mode":   spec.Mode,
		"network-access": cmp.Or(spec.Access, "open"),
	}
}

// format returns the oldest format among the masters that answer. The cluster's format cannot be newer.
func (a *api) format(ctx context.Context) (int, error) {
	var formats []int
	var mu sync.Mutex
	errs := concurrently(a.config.Addrs, func(address string) error {
		format, err := a.direct[address].MasterFormat(ctx)
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		formats = append(formats, format)
		return nil
	})
	if len(formats) == 0 {
		return 0, cmp.Or(errs...)
	}
	return slices.Min(formats), nil
}
