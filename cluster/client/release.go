package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

// tooNew adds to the hint of a refusal if the master's release does not know something in the
// request: what that is, the release and its address.
func (c *Client) tooNew(ctx context.Context, addr string, r *http.Response, k call, e *object.Error) {
	have := object.ReadFormat(r.Header.Get(object.FormatHeader))
	if have >= object.Format {
		return
	}
	need := k.need()
	if need.Format <= have {
		return
	}
	if leader := r.Header.Get(object.LeaderHeader); leader != "" {
		addr = leader // the leader has answered
	}
	hint := fmt.Sprintf("The master %s runs %s, which does not know %s (new in format %d; it has %d): upgrade the masters first.",
		addr, c.release(ctx, addr), need.What, need.Format, have)
	e.Hint = strings.TrimSpace(hint + " " + e.Hint)
	if len(e.Diagnostics) > 0 { // commands print these in place of the hint
		e.Diagnostics = append(e.Diagnostics, object.Diagnostic{Severity: object.SeverityError, Summary: "Older masters", Detail: hint})
	}
	if k.path == restoresPath {
		e.Reason = plan.ReasonOlderMasters
	}
}

// need returns the format that a request needs, by its body or by the kind in its path.
func (k *call) need() object.Need {
	for _, info := range object.Kinds() {
		if since := info.Kind.Since(); since > 1 && slices.Contains(strings.Split(k.path, "/"), info.Plural) {
			return object.Need{Format: since, What: info.Plural}
		}
	}
	if strings.Contains(k.path, "/"+string(object.KindResource)+".") {
		return object.Need{Format: object.KindResource.Since(), What: "instances of resource types"}
	}
	if k.needs == nil {
		return object.Need{Format: 1}
	}
	return k.needs()
}

// needsOf returns the format that a request's body needs, for the kinds that it names, too.
func needsOf(in any) object.Need {
	need := object.Needs(in)
	if r, ok := in.(object.StackRequest); ok {
		for _, c := range r.Claims {
			if since := c.Ref.Kind.Since(); since > need.Format {
				need = object.Need{Format: since, What: "kind " + string(c.Ref.Kind)}
			}
		}
	}
	return need
}

// needsOfPlan returns the format that a request for a plan needs: that of its route, or of its newest declaration.
func needsOfPlan(r *plan.Request, route string) object.Need {
	need := object.Need{Format: 2, What: route}
	raise := func(format int, what string, in object.Ref) {
		if format > need.Format {
			need = object.Need{Format: format, What: what + " of " + in.Address()}
		}
	}
	for _, d := range r.Desires() {
		for _, o := range d.Objects {
			n := object.Needs(o.Object)
			raise(n.Format, n.What, o.Object.Ref())
			if hasComposedValues(o.Object) {
				raise(4, "a ciphertext inside a longer value", o.Object.Ref())
			}
		}
		for _, x := range d.Imports {
			if x.Empty || !x.From.IsZero() {
				raise(3, "this form of the import block", x.Ref)
			}
		}
	}
	return need
}

// needsFor returns the format of masters that know a message, for a request without a body. what is
// the command that people use for it.
func needsFor(what string, message any) func() object.Need {
	return func() object.Need { return object.Need{Format: object.Needs(message).Format, What: what} }
}

// release returns the release of a master, for messages.
func (c *Client) release(ctx context.Context, addr string) string {
	const unknown = "an older release of Berth"
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	r, err := c.send(ctx, addr, call{method: http.MethodGet, path: "/v1/status", query: map[string][]string{"stale": {"true"}}})
	if err != nil {
		return unknown
	}
	defer r.Body.Close()
	var s object.ClusterStatus
	if json.NewDecoder(r.Body).Decode(&s) != nil || s.Version == "" {
		return unknown
	}
	return "Berth " + s.Version
}

// MasterFormat returns the format of the master that answers.
func (c *Client) MasterFormat(ctx context.Context) (format int, err error) {
	err = c.request(ctx, call{method: http.MethodGet, path: "/v1/status", repeatable: true, format: &format}, nil, &object.ClusterStatus{})
	return format, err
}
