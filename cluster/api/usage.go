package api

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

const (
	// usageTime is how long a node may take to return its usage.
	usageTime = 3 * time.Second
	// usageAsks is how many nodes are queried at the same time.
	usageAsks = 64
)

type usageInput struct {
	Selection
	Namespace string `query:"namespace" doc:"Pods of this namespace."`
	Pods      string `query:"pods" enum:"true,false" default:"true" doc:"false: nodes alone; stack and labels are theirs then."`
}

// getUsage returns the latest measurements of the nodes, with what they and their pods request and
// have. If pods are selected, it returns only nodes that run some of them.
func (s *Server) getUsage(ctx context.Context, in *usageInput) (*answer[object.Usage], error) {
	if err := s.catchUp(ctx); err != nil {
		return nil, err
	}
	r := s.reader(ctx)
	v := r.State
	match, err := in.predicate(r.Who)
	if err != nil {
		return nil, err
	}
	out := object.Usage{Nodes: []object.NodeUsage{}}
	on := map[string]bool{} // nodes with such pods
	if in.Pods != "false" {
		for p := range state.All[*object.Pod](v, object.KindPod) {
			if (in.Namespace == "" || p.Namespace == in.Namespace) && match(p) && r.May.Reads(p) && (!p.Terminal() || p.Status.Phase == object.PodLost) {
				out.Pods = append(out.Pods, podUsage(v, p))
				on[p.Spec.Node] = true
			}
		}
	}
	every := in.Pods == "false" || in.Namespace == "" && in.Stack == "" && in.Labels == ""
	for n := range state.All[*object.Node](v, object.KindNode) {
		if (every && r.May.Reads(n) || on[n.Name]) && (in.Pods != "false" || match(n)) && (in.Node == "" || in.Node == n.Name) {
			asked := v.UsageOf(n.Name)
			out.Nodes = append(out.Nodes, object.NodeUsage{Node: n.Name, Pods: asked.Pods,
				Requested: object.Resource{CPU: asked.CPU, Memory: asked.Memory}, Capacity: object.Resource{CPU: n.Status.CPU, Memory: n.Status.Memory}})
		}
	}
	measured := make([]map[incarnation]*object.PodUsage, len(out.Nodes)) // of each node
	slots := make(chan struct{}, usageAsks)
	var wg sync.WaitGroup
	for i := range out.Nodes {
		wg.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			measured[i] = s.queryUsage(ctx, v, &out.Nodes[i])
		})
	}
	wg.Wait()
	at := make(map[string]int, len(out.Nodes))
	for i := range out.Nodes {
		at[out.Nodes[i].Node] = i
	}
	for i := range out.Pods {
		p := &out.Pods[i]
		n, ok := at[p.Node]
		if !ok || p.Message != "" {
			continue
		}
		if got := measured[n][incarnationOf(p)]; got != nil {
			p.Used, p.Disk, p.Message = got.Used, got.Disk, got.Message
		} else if p.Message = "was not measured yet"; out.Nodes[n].Used == nil {
			p.Message = "node " + p.Node + ": " + out.Nodes[n].Message
		}
	}
	out.Nodes = slices.DeleteFunc(out.Nodes, func(n object.NodeUsage) bool {
		return !r.May.ReadsPlanned(object.Ref{Kind: object.KindNode, Name: n.Node})
	})
	return &answer[object.Usage]{Body: out}, nil
}

// incarnation identifies a pod among those that have had its name.
type incarnation struct {
	namespace, name string
	created         uint64
}

func incarnationOf(p *object.PodUsage) incarnation {
	return incarnation{p.Namespace, p.Name, p.Created}
}

// podUsage returns what the masters know of a pod's resources: all but what it uses.
func podUsage(v *state.Snapshot, p *object.Pod) object.PodUsage {
	u := object.PodUsage{Namespace: p.Namespace, Name: p.Name, Created: p.Created, Node: p.Spec.Node, Requested: object.Resource{CPU: p.Spec.CPU, Memory: p.Spec.Memory}}
	if t := v.Template(p); t != nil {
		u.Limit = t.Limit()
	}
	if p.Spec.Node == "" {
		u.Message = "is not on any node yet"
	}
	return u
}

// queryUsage adds the measurements of a node to u, or why they are missing, and returns those of
// its pods.
func (s *Server) queryUsage(ctx context.Context, v *state.Snapshot, u *object.NodeUsage) map[incarnation]*object.PodUsage {
	ctx, cancel := context.WithTimeout(ctx, usageTime)
	defer cancel()
	var got object.MeasuredUsage
	err := s.askNode(ctx, v, u.Node, func(ctx context.Context, address string) (*http.Request, error) {
		return http.NewRequestWithContext(ctx, http.MethodGet, "https://"+address+"/v1/usage", nil)
	}, &got)
	if err != nil {
		u.Message = err.Error()
		var e *object.Error
		if errors.As(err, &e) {
			u.Message = e.Message
		}
		return nil
	}
	u.Time, u.Used, u.Machine, u.MachineCapacity, u.Disk, u.Message = got.Time, got.Used, got.Machine, got.MachineCapacity, got.Disk, got.Message
	u.Contents, u.RebootNeeded = got.Contents, got.RebootNeeded
	pods := make(map[incarnation]*object.PodUsage, len(got.Measured))
	for i := range got.Measured {
		pods[incarnationOf(&got.Measured[i])] = &got.Measured[i]
	}
	return pods
}
