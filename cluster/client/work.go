package client

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// Dequeue waits for an item of a work queue and leases it for a minute (object.WorkLease). A queue
// has the name of a resource type, whose controller the client has to be, or is object.QueuePods,
// for the scheduler that pods name. It returns nil if there was no item for half a minute: then ask
// again.
func (c *Client) Dequeue(ctx context.Context, queue string) (*object.WorkItem, error) {
	k := call{method: http.MethodPost, path: "/v1/work/" + queue, needs: needsFor("work queues", object.WorkItem{Deleting: true}),
		repeatable: true} // an item whose answer was lost comes again
	// With these numbers, the leader takes back at once what it has sent through a master that has failed.
	k.query = url.Values{"series": {rand.Text()}}
	tries := 0
	k.beforeTry = func() {
		tries++
		k.query.Set("sequence", strconv.Itoa(tries))
	}
	r, err := c.do(ctx, k)
	if err != nil {
		return nil, err
	}
	defer r.Body.Close()
	if r.StatusCode == http.StatusNoContent {
		return nil, nil
	}
	item := new(object.WorkItem)
	if err := json.NewDecoder(r.Body).Decode(item); err != nil {
		if ctx.Err() != nil {
			return nil, contextError(ctx, nil)
		}
		return nil, object.Errorf(object.CodeUnavailable, object.Ref{}, "the work item was interrupted or cannot be read: %w", err)
	}
	return item, nil
}

// Complete sends the result of a work item, which ends its lease. It returns CodeConflict if the
// lease has ended before: the result is not written, and the item comes again.
func (c *Client) Complete(ctx context.Context, r object.WorkResult) error {
	id := r.ID
	r.ID = ""
	return c.request(ctx, call{method: http.MethodPut, path: "/v1/work/" + id}, r, nil)
}

// longestOutput is the most that Output returns, in bytes.
const longestOutput = 16 << 20

// Output runs a program in the first container of a pod and returns what it has written to its
// standard output, without the newlines at the end. If its exit code is not 0, the error has that
// and what it has written to its standard error.
func (c *Client) Output(ctx context.Context, pod object.Ref, command ...string) (string, error) {
	out, problems := &limited{room: longestOutput}, &limited{room: 4 << 10, cut: true}
	code, err := c.Exec(ctx, pod, ExecOptions{Command: command, Stdout: out, Stderr: problems})
	output := strings.TrimRight(out.String(), "\n")
	switch {
	case errors.Is(err, errLongOutput):
		return "", object.Errorf(object.CodeTooLarge, pod, "%s has written more than %s", command[0], object.Bytes(longestOutput))
	case err != nil:
		return "", err
	case code != 0:
		text := fmt.Sprintf("%s ended with exit code %d", command[0], code)
		if said := strings.TrimSpace(problems.String()); said != "" {
			text += ": " + said
		}
		return output, object.Errorf(object.CodeUnavailable, pod, "%s", text)
	}
	return output, nil
}

var errLongOutput = errors.New("the output is too long")

// limited keeps what is written up to a size. Then it fails, or drops the rest if cut is set.
type limited struct {
	bytes.Buffer
	room int
	cut  bool
}

var _ io.Writer = (*limited)(nil)

// Write implements io.Writer.
func (b *limited) Write(p []byte) (int, error) {
	n := min(len(p), b.room)
	b.room -= n
	b.Buffer.Write(p[:n])
	if n < len(p) && !b.cut {
		return n, errLongOutput
	}
	return len(p), nil
}
