package client

import (
	"context"
	"net/http"
	"net/url"

	"github.com/berthdev/berth/cluster/object"
)

// CreateOneOff creates a job with one pod like those of a workload. When its container has the reason
// object.ReasonAwaitsCommand, call StartOneOff within a minute.
func (c *Client) CreateOneOff(ctx context.Context, q object.OneOff) (*object.Job, error) {
	var job object.Job
	k := call{method: http.MethodPost, path: "/v1/runs", once: true, needs: needsFor("berth run", q)}
	if err := c.request(ctx, k, q, &job); err != nil {
		return nil, err
	}
	return &job, nil
}

// StartOneOff starts the command of a one-off pod, and returns its exit code. Without Stdout, it returns 0 as soon as the
// command runs. If ctx or the connection ends, the command continues, unless it has a terminal or only a part of its input.
func (c *Client) StartOneOff(ctx context.Context, pod object.Ref, o ExecOptions) (int, error) {
	q := url.Values{"start": {"true"}}
	if o.Stdout == nil {
		q.Set("detach", "true")
	}
	return c.exec(ctx, pod, q, o)
}

// DeleteOneOff stops a one-off job, and deletes it with its log. It needs only the right to exec.
func (c *Client) DeleteOneOff(ctx context.Context, job object.Ref) error {
	p, err := path(job)
	if err != nil {
		return err
	}
	return c.request(ctx, call{method: http.MethodDelete, path: p + "/run"}, nil, &object.Written{})
}
