package client

import (
	"context"
	"net/http"
	"net/url"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// Drain is the progress of a node's drain. Pods are named NAMESPACE/NAME, in sorted order. Pods of
// daemon sets stay until the node stops, and do not count.
type Drain struct {
	Left    int      // pods that have yet to leave
	Runs    []string // those of them that belong to jobs, and run to their end
	Tied    []string // pods that stay, because their data is on the node
	Unowned []string // pods that stay, because no workload would replace them
}

// StartDrain cordons a node and has its pods moved. The masters refuse with CodeGuard if a workload would be left with
// too few ready pods, unless allowOutage is set.
func (c *Client) StartDrain(ctx context.Context, node string, allowOutage bool) error {
	for {
		n, err := Get[*object.Node](ctx, c, object.Ref{Kind: object.KindNode, Name: node})
		if err != nil {
			return err
		}
		n.Drain()
		err = c.exchange(ctx, http.MethodPut, "/v1/nodes/"+url.PathEscape(node), outageQuery(allowOutage), object.Any{Object: object.Complete(n)}, new(object.Written))
		if !object.IsCode(err, object.CodeConflict) || ctx.Err() != nil {
			return err
		}
	}
}

func outageQuery(allow bool) url.Values {
	if allow {
		return url.Values{"allow_outage": {"true"}}
	}
	return url.Values{}
}

// Outages returns the workloads that would have too few ready pods if a node were shut down now. It may wait for the
// next heartbeats of other nodes. Masters before format 4 answer with the code not_found.
func (c *Client) Outages(ctx context.Context, node string) (object.DrainOutages, error) {
	var out object.NodeOutages
	err := c.request(ctx, call{method: http.MethodGet, path: "/v1/nodes/" + url.PathEscape(node) + "/outages"}, nil, &out)
	return out.Outages, err
}

// AwaitDrained waits until no pod that can move is left on a node. It calls progress when the number of
// such pods is first known and whenever it changes. It returns the last state, also with an error.
func (c *Client) AwaitDrained(ctx context.Context, node string, progress func(left int)) (Drain, error) {
	var m Mirror
	d := Drain{Left: -1}
	err := c.WatchUntil(ctx, WatchOptions{Kinds: []object.Kind{object.KindPod}, Node: node}, &m, func([]object.WatchEvent) (bool, error) {
		before := d.Left
		d = Drain{}
		for ref, o := range m.Objects {
			switch p, name := o.(*object.Pod), ref.Namespace+"/"+ref.Name; {
			case p.Terminal(), p.Owner.Kind.PerNode():
			case p.Owner.Kind == object.KindJob:
				d.Left, d.Runs = d.Left+1, append(d.Runs, name)
			case p.Tied():
				d.Tied = append(d.Tied, name)
			case p.Owner.IsZero():
				d.Unowned = append(d.Unowned, name)
			default:
				d.Left++
			}
		}
		if d.Left != before {
			progress(d.Left)
		}
		return d.Left == 0, nil
	})
	slices.Sort(d.Runs)
	slices.Sort(d.Tied)
	slices.Sort(d.Unowned)
	return d, err
}
