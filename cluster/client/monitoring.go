package client

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func needsStatistics(what string) func() object.Need {
	return func() object.Need { return object.Need{Format: object.StatisticsSince, What: what} }
}

// Statistics returns the requests and the resource usage of a workload or an ingress for each minute since a time. The
// masters keep them for 24 hours.
func (c *Client) Statistics(ctx context.Context, of object.Ref, since time.Time) (object.Statistics, error) {
	q := url.Values{"kind": {string(of.Kind)}, "name": {of.Name}, "since": {since.UTC().Format(time.RFC3339)}}
	var out object.Statistics
	err := c.request(ctx, call{method: http.MethodGet, path: "/v1/namespaces/" + of.Namespace + "/statistics", query: q, needs: needsStatistics("a chart")}, nil, &out)
	return out, err
}

func needsPaths(what string) func() object.Need {
	return func() object.Need { return object.Need{Format: object.PathsSince, What: what} }
}

// IngressPaths returns the requests for each path of an ingress, for up to two hours. A new leader starts without any.
func (c *Client) IngressPaths(ctx context.Context, namespace, name string) (object.PathStatistics, error) {
	var out object.PathStatistics
	err := c.request(ctx, call{method: http.MethodGet, path: "/v1/namespaces/" + namespace + "/ingresses/" + name + "/paths", needs: needsPaths("a list of paths")}, nil, &out)
	return out, err
}

// ResolveIngressErrors ends the problem of an ingress that answers with errors or slowly, and returns it.
func (c *Client) ResolveIngressErrors(ctx context.Context, namespace, name string) (object.IngressErrors, error) {
	var out object.IngressErrors
	err := c.request(ctx, call{method: http.MethodPost, path: "/v1/namespaces/" + namespace + "/ingresses/" + name + "/resolve", needs: needsPaths("berth status --resolve")}, nil, &out)
	return out, err
}

// AccessLog reads the requests that one node has logged for an ingress, as JSON lines. It ignores the options Container
// and Previous. The caller closes it.
func (c *Client) AccessLog(ctx context.Context, ingress object.Ref, node string, o LogOptions) (io.ReadCloser, error) {
	p, err := path(ingress)
	if err != nil {
		return nil, err
	}
	o.Container, o.Previous = "", false
	q := o.query()
	q.Set("node", node)
	q.Set("notes", "true")
	r, err := c.do(ctx, call{method: http.MethodGet, path: p + "/logs", query: q, needs: needsStatistics("the access log")}) //nolint:bodyclose // the caller closes it
	if err != nil {
		return nil, err
	}
	return newNotedLog(r.Body, o.Note), nil
}

// TestNotification makes the leader send a test message, and returns when the receiver has accepted it.
func (c *Client) TestNotification(ctx context.Context, notification object.Ref) error {
	p, err := path(notification)
	if err != nil {
		return err
	}
	return c.request(ctx, call{method: http.MethodPost, path: p + "/test"}, nil, &struct{}{})
}
