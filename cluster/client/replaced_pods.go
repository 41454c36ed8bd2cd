package client

import (
	"context"
	"io"
	"net/http"

	"github.com/berthdev/berth/cluster/object"
)

// ReplacedPods lists the former pods whose logs the nodes have kept. of is a pod, a workload, or only a namespace.
// Of the options it uses Since and From.
func (c *Client) ReplacedPods(ctx context.Context, of object.Ref, o LogOptions) (object.ReplacedPods, error) {
	q := LogOptions{Tail: -1, Since: o.Since, From: o.From}.query()
	q.Set("kind", string(of.Kind))
	q.Set("name", of.Name)
	needs := needsFor("berth logs --replaced", object.ReplacedPods{Items: []object.ReplacedPod{}})
	var out object.ReplacedPods
	err := c.request(ctx, call{method: http.MethodGet, path: replacedPodsPath(of.Namespace), query: q, needs: needs}, nil, &out)
	return out, err
}

// ReplacedLogs reads the log of a former pod, including that from before its last restart. It ignores the options
// Follow and Previous. The caller closes it.
func (c *Client) ReplacedLogs(ctx context.Context, p *object.ReplacedPod, o LogOptions) (io.ReadCloser, error) {
	o.Follow, o.Previous = false, false
	q := o.query()
	q.Set("node", p.Node)
	q.Set("id", p.ID)
	q.Set("notes", "true")
	r, err := c.do(ctx, call{method: http.MethodGet, path: replacedPodsPath(p.Namespace) + "/" + p.Name + "/logs", query: q}) //nolint:bodyclose // the caller closes it
	if err != nil {
		return nil, err
	}
	return newNotedLog(r.Body, o.Note), nil
}

func replacedPodsPath(namespace string) string {
	return "/v1/namespaces/" + namespace + "/replaced-pods"
}
