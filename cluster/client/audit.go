package client

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// AuditOptions select entries of the audit trail.
type AuditOptions struct {
	object.AuditQuery
	// Stale accepts the answer of a master that cannot reach a majority of the others.
	Stale bool
}

func (o AuditOptions) query() url.Values {
	q := url.Values{}
	set := func(name, value string) {
		if value != "" {
			q.Set(name, value)
		}
	}
	moment := func(name string, t time.Time) {
		if !t.IsZero() {
			q.Set(name, t.UTC().Format(time.RFC3339Nano))
		}
	}
	moment("since", o.Since)
	moment("until", o.Until)
	set("who", o.Who)
	set("namespace", o.Namespace)
	set("action", o.Action)
	if o.Object.Kind == "" {
		set("object", o.Object.Name)
	} else {
		set("object", o.Object.String())
	}
	if o.Refused {
		q.Set("refused", "true")
	}
	if o.Limit > 0 {
		q.Set("limit", strconv.Itoa(o.Limit))
	}
	if o.Stale {
		q.Set("stale", "true")
	}
	return q
}

// Audit calls each with the entries of the audit trails of all masters, the oldest first. The
// result has the masters whose entries are missing.
func (c *Client) Audit(ctx context.Context, o AuditOptions, each func(*object.AuditEntry) error) (object.AuditEnd, error) {
	r, err := c.do(ctx, call{method: http.MethodGet, path: "/v1/audit", query: o.query()})
	if err != nil {
		return object.AuditEnd{}, err
	}
	defer r.Body.Close()
	lines := json.NewDecoder(bufio.NewReaderSize(r.Body, 64<<10))
	for {
		var line struct {
			object.AuditEntry
			object.AuditEnd
		}
		if err := lines.Decode(&line); err != nil {
			if ctx.Err() != nil {
				return object.AuditEnd{}, contextError(ctx, nil)
			}
			if errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF
			}
			return object.AuditEnd{}, object.Errorf(object.CodeUnavailable, object.Ref{}, "the audit trail was interrupted: %w", err)
		}
		if line.Time.IsZero() {
			return line.AuditEnd, nil
		}
		if err := each(&line.AuditEntry); err != nil {
			return object.AuditEnd{}, err
		}
	}
}
