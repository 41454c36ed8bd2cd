package logs

import (
	"context"
	"io"
	"slices"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
)

// ingressNodes returns the nodes that serve the ingress.
func (h *History) ingressNodes(ctx context.Context) ([]object.IngressNode, error) {
	in, err := client.Get[*object.Ingress](ctx, h.Client, h.Of)
	if err != nil {
		return nil, err
	}
	nodes := in.Status.Nodes // it has only the first few, but a user with grants may not list the others
	all, _ := client.List[*object.Node](ctx, h.Client, object.KindNode, client.ListOptions{})
	for _, n := range all {
		isListed := func(x object.IngressNode) bool { return x.Name == n.Name }
		if n.ServesIngress() && !slices.ContainsFunc(in.Status.Nodes, isListed) {
			nodes = append(nodes, object.IngressNode{Name: n.Name, Condition: n.Status.Condition})
		}
	}
	return nodes, nil
}

func (h *History) addIngressNodes(ctx context.Context) error {
	nodes, err := h.ingressNodes(ctx)
	if err != nil {
		return err
	}
	if len(nodes) == 0 {
		return object.Errorf(object.CodeNotFound, h.Of, "has no access log, because no node serves ingresses")
	}
	h.found = true
	for _, n := range nodes {
		h.sources = append(h.sources, &logSource{
			pod:  n.Name,
			open: func() (io.ReadCloser, error) { return h.Client.AccessLog(ctx, h.Of, n.Name, h.optionsFor(n.Name)) },
			ended: func(err error) {
				if err != nil {
					h.fail(ctx, n.Name, err)
				}
			},
		})
	}
	return nil
}
