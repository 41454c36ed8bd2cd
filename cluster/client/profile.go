package client

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// ProfileOptions select a profile of a master or a node's agent.
type ProfileOptions struct {
	// Type is cpu, heap, allocs or goroutine. The default is cpu.
	Type string
	// Duration is how long a CPU profile is recorded. The default is 30 seconds, and the limit is 5 minutes.
	Duration time.Duration
}

// MasterProfile returns a profile of a master in the format of pprof. It requires the role admin.
func (c *Client) MasterProfile(ctx context.Context, name string, o ProfileOptions) ([]byte, error) {
	return c.profile(ctx, "/v1/masters/"+url.PathEscape(name)+"/profile", o)
}

// NodeProfile returns a profile of a node's agent in the format of pprof. It requires the role admin.
func (c *Client) NodeProfile(ctx context.Context, name string, o ProfileOptions) ([]byte, error) {
	return c.profile(ctx, "/v1/nodes/"+url.PathEscape(name)+"/profile", o)
}

func (c *Client) profile(ctx context.Context, path string, o ProfileOptions) ([]byte, error) {
	query := url.Values{}
	if o.Type != "" {
		query.Set("type", o.Type)
	}
	if o.Duration != 0 {
		query.Set("duration", object.Duration(o.Duration).String())
	}
	needs := func() object.Need { return object.Need{Format: 3, What: "profiles"} }
	r, err := c.do(ctx, call{method: http.MethodGet, path: path, query: query, needs: needs})
	if err != nil {
		return nil, err
	}
	defer r.Body.Close()
	data, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, object.Errorf(object.CodeUnavailable, object.Ref{}, "the profile was cut off after %d bytes: %w", len(data), err)
	}
	return data, nil
}
