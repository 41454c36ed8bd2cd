package browser

import (
	"context"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/problem"
	"github.com/berthdev/berth/cmd/internal/view/timeline"
)

// rolledBack returns a cluster in which a release was rolled back.
func rolledBack(t *testing.T) *problem.Cluster {
	store, apply := simulated(t)
	apply("00:10:00", "market", "11", nil)
	apply("01:36:00", "market", "12", nil)
	apply("01:47:00", "market", "11", nil)
	c := &problem.Cluster{Now: at("02:14:00")}
	for _, kind := range append(problem.Kinds(object.Format), object.KindEvent) {
		for o := range store.Snapshot().List(kind) {
			o = o.Clone()
			if r, ok := o.(*object.Revision); ok {
				r.Spec.Author = "admin"
				if r.Spec.Number == 3 {
					r.Spec.Cause = "rollback"
				}
			}
			c.Objects = append(c.Objects, o)
		}
	}
	return c
}

// Timeline returns a page with invented samples, which have errors from some minutes after the release until its rollback.
func (s *stillSource) Timeline(_ context.Context, q timeline.Query) (timeline.Page, error) {
	records := timeline.Records{Samples: map[object.Ref][]object.Sample{}}
	dice := rand.New(rand.NewPCG(1, 1))
	for minute := range uint64(125) {
		n := 900 + 3*minute + dice.Uint64N(120)
		x := object.Sample{Time: at("00:10:00").Add(time.Duration(minute) * time.Minute), Requests: n, CPU: object.CPU(n), Memory: object.Bytes(1400+n/8) << 20}
		if x.Time.After(at("01:40:00")) && x.Time.Before(at("01:48:00")) {
			x.Errors = n / 3
		}
		x.Took = []uint64{4: n / 2, 5: n / 3, 6: 50 + dice.Uint64N(20), 7: x.Errors / 4}
		records.Samples[q.Of] = append(records.Samples[q.Of], x)
	}
	for _, o := range s.rolledBack.Objects {
		if e, ok := o.(*object.Event); ok && e.Spec.Last.After(at("01:00:00")) {
			records.Events = append(records.Events, e)
		}
	}
	return timeline.NewSubject(q, s.rolledBack).Page(records)
}

const picturedLog = `GET /products/17 200
Traceback (most recent call last):
  File "/app/cart.py", line 41, in total
    rate = rates[order.currency]
KeyError: 'CHF'
POST /checkout 500`

func (s *stillSource) Logs(_ context.Context, q timeline.LogQuery, each func(timeline.LogEntry)) {
	for line := range strings.Lines(picturedLog) {
		each(timeline.LogLine("web-5c21e0-3", q.At.Add(time.Second), []byte(line)))
	}
	each(timeline.LogEntry{State: "These are the lines since 1 Dec 01:45:00."})
}
