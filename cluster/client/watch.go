package client

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/timing"
)

// WatchOptions select the objects to watch; the zero value selects all.
type WatchOptions struct {
	Kinds     []object.Kind
	Namespace string
	Name      string // of one object
	Stack     string
	Labels    map[string]string
	Selector  object.Selector // besides Labels
	Node      string          // pods bound to it, whole
	Since     uint64          // begin after this index; 0: begin with the objects that exist
	Rows      bool            // pods without their templates
	Stale     bool            // accept the state of any master at the start, which may be behind

	network bool // see WatchNetworkChanges
}

// Watch follows changes until ctx ends or each returns an error, which it then returns. It
// reconnects automatically, to another master if necessary, and continues after the last index. If
// that is too old, it sends a WatchReset, then the existing objects as creates, and WatchSynced. It
// returns other errors only if a retry cannot help.
func (c *Client) Watch(ctx context.Context, o WatchOptions, each func(object.WatchEvent) error) error {
	began, pauses := o.Since != 0, retryPauses(timing.SecondTry)
	if len(o.Selector) > 0 {
		each = filterEvents(o, each)
	}
	for {
		if o.Since == 0 {
			// An incomplete list cannot be resumed: until WatchSynced every connection begins
			// again.
			if began {
				if err := each(object.WatchEvent{Op: object.WatchReset}); err != nil {
					return err
				}
			}
			began = true
		}
		synced, certificate := o.Since != 0, c.config.files.current()
		var own error // of each
		err := c.watch(ctx, o, func(e object.WatchEvent) error {
			pauses.Reset()
			if e.Op == object.WatchSynced {
				synced = true
			}
			if own = each(e); own != nil {
				return own
			}
			if synced {
				o.Since = max(o.Since, completeIndex(e))
			}
			return nil
		})
		switch {
		case own != nil:
			return own
		case ctx.Err() != nil:
			return ctx.Err()
		case object.IsCode(err, object.CodeGone):
			o.Since = 0
		case object.IsCode(err, object.CodeUnauthorized) && c.config.files.current() != certificate:
			// The masters ended the watch with the certificate, which has been renewed.
		case !isRetryable(err) && !object.IsCode(err, object.CodeTimeout):
			return err
		}
		t := time.NewTimer(pauses.NextBackOff())
		select {
		case <-ctx.Done():
			t.Stop()
			return ctx.Err()
		case <-t.C:
		}
	}
}

// filterEvents returns each for the objects that match the selector of a watch. As with the
// masters, an object that no longer matches counts as deleted.
func filterEvents(o WatchOptions, each func(object.WatchEvent) error) func(object.WatchEvent) error {
	chosen := map[object.Ref]bool{}
	resumed := o.Since != 0 // the caller may know objects that have not arrived yet
	return func(e object.WatchEvent) error {
		if e.Op == object.WatchReset {
			clear(chosen)
			resumed = false
		}
		if e.Ref.IsZero() {
			return each(e)
		}
		was, seen := chosen[e.Ref]
		if !seen {
			was = resumed && e.Op != object.WatchCreate
		}
		is := !e.Object.IsZero() && o.Selector.Matches(e.Object.Head().Labels)
		if chosen[e.Ref] = is; e.Op == object.WatchDelete {
			delete(chosen, e.Ref)
		}
		switch {
		case is && was:
			e.Op = object.WatchUpdate
		case is:
			e.Op = object.WatchCreate
		case was:
			e.Op, e.Object = object.WatchDelete, object.Any{}
		default:
			return nil
		}
		return each(e)
	}
}

// completeIndex returns the index up to which all events have arrived: one entry of the log may
// have many lines, and only a synced or bookmark line ends it.
func completeIndex(e object.WatchEvent) uint64 {
	if e.Op == object.WatchSynced || e.Op == object.WatchBookmark || e.Index == 0 {
		return e.Index
	}
	return e.Index - 1
}

// watch is a watch on one connection.
func (c *Client) watch(ctx context.Context, o WatchOptions, each func(object.WatchEvent) error) error {
	q := ListOptions{Stack: o.Stack, Labels: o.Labels, Selector: o.Selector, Node: o.Node, Rows: o.Rows}.query()
	var kinds []string
	for _, k := range o.Kinds {
		kinds = append(kinds, string(k))
	}
	for k, v := range map[string]string{"kinds": strings.Join(kinds, ","), "namespace": o.Namespace, "name": o.Name} {
		if v != "" {
			q.Set(k, v)
		}
	}
	if o.Stale {
		q.Set("stale", "true")
	}
	if o.network {
		q.Set("network", "true")
	}
	if o.Since != 0 {
		q.Set("since", strconv.FormatUint(o.Since, 10))
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r, err := c.do(ctx, call{method: http.MethodGet, path: "/v1/watch", query: q, prompt: true, repeatable: true, watch: true})
	if err != nil {
		return err
	}
	defer r.Body.Close()
	// A master that has disappeared must not block the watch forever.
	silent := time.AfterFunc(c.maxSilence, func() {
		c.masters.failed(r.Request.URL.Host, false)
		cancel()
	})
	defer silent.Stop()
	history := object.History(r.Header.Get(object.HistoryHeader))
	lines := json.NewDecoder(r.Body)
	for {
		var e object.WatchEvent
		if err := lines.Decode(&e); err != nil {
			if errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF
			}
			return object.Errorf(object.CodeUnavailable, object.Ref{}, "the watch was interrupted: %w", err)
		}
		silent.Reset(c.maxSilence)
		if seen := c.masters.history(); history < seen { // another request has reached newer masters
			return c.masters.outdated(r.Request.URL.Host, seen)
		}
		if e.Op == object.WatchError && e.Error != nil {
			if isRetryable(e.Error) {
				c.masters.failed(r.Request.URL.Host, false)
			}
			return e.Error
		}
		if err := each(e); err != nil {
			return err
		}
	}
}

// WaitFor watches an object until done returns true, and returns it. A nil object means that it
// does not exist.
func (c *Client) WaitFor(ctx context.Context, r object.Ref, done func(object.Object) (bool, error)) (object.Object, error) {
	var last object.Object
	err := c.WatchUntil(ctx, WatchOptions{Kinds: []object.Kind{r.Kind}, Namespace: r.Namespace, Name: r.Name}, new(Mirror), func(changes []object.WatchEvent) (bool, error) {
		for _, e := range changes {
			last = e.Object.Object
		}
		return done(last)
	})
	return last, err
}
