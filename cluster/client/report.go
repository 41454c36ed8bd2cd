package client

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// reportSeries numbers the reports of a client, so that the leader can recognize a copy that arrives late.
type reportSeries struct {
	name string
	turn chan struct{} // has an element while a report is being sent; guards sent
	sent uint64
}

// Report sends the status of a node (r.Node) and its pods; it is also its heartbeat. Whenever timing.SecondTry passes
// without an answer, it also tries another master. Concurrent calls are sent one after another.
func (c *Client) Report(ctx context.Context, r object.Report) (object.ReportAnswer, error) {
	select {
	case c.reports.turn <- struct{}{}:
		defer func() { <-c.reports.turn }()
	case <-ctx.Done():
		return object.ReportAnswer{}, contextError(ctx, nil)
	}
	c.reports.sent++
	k := call{
		method: http.MethodPost, path: "/v1/nodes/" + r.Node + "/report",
		query:  url.Values{"series": {c.reports.name}, "sequence": {strconv.FormatUint(c.reports.sent, 10)}},
		spread: true, // thousands of nodes keep a connection each, distributed among the masters
		prompt: true, repeatable: true, busy: new(sync.Map),
	}
	return c.firstAnswer(ctx, k, r)
}

// firstAnswer sends a report to more and more masters, until one answers or all tries have failed.
func (c *Client) firstAnswer(ctx context.Context, k call, r object.Report) (object.ReportAnswer, error) {
	type result struct {
		answer object.ReportAnswer
		err    error
	}
	var tries sync.WaitGroup
	defer tries.Wait() // they read the caller's report
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	masters := c.masters.order(false)
	results := make(chan result, len(masters))
	try := func() {
		var x result
		x.err = c.request(ctx, k, r, &x.answer)
		results <- x
	}
	next := time.NewTicker(c.secondTry)
	defer next.Stop()
	tries.Go(try)
	var failure error
	for started, failed := 1, 0; failed < started; {
		select {
		case <-next.C:
			if started < len(masters) {
				started++
				c.dropIdleConnections()
				tries.Go(try)
			}
		case x := <-results:
			if x.err != nil {
				failed++
				failure = cmp.Or(failure, x.err)
				continue
			}
			for _, addr := range masters {
				if _, overtaken := k.busy.Load(addr); overtaken {
					c.masters.failed(addr, false)
				}
			}
			return x.answer, nil
		}
	}
	return object.ReportAnswer{}, failure
}
