package ui

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/timeline"
)

// recordsTime is how long a page waits for its charts and events.
const recordsTime = 10 * time.Second

// Timeline returns the page of a workload or an ingress.
func (d *feed) Timeline(ctx context.Context, q timeline.Query) (timeline.Page, error) {
	ctx, cancel := context.WithTimeout(ctx, recordsTime)
	defer cancel()
	d.await(ctx, func() bool { return d.synced || d.fault != nil })
	now, _ := d.now()
	if now == nil || now.Waiting {
		return timeline.Page{}, errors.New("the masters have not answered yet")
	}
	cluster := now.Cluster()
	subject := timeline.NewSubject(q, cluster)
	if !cluster.LeaderlessSince.IsZero() {
		return subject.Page(timeline.Records{Failures: []error{errors.New("the masters have no leader, so charts and events are unavailable")}})
	}
	return subject.Page(recordsOf(ctx, d.connection(), subject))
}

func recordsOf(ctx context.Context, cl *client.Client, s *timeline.Subject) timeline.Records {
	r := timeline.Records{Samples: map[object.Ref][]object.Sample{}}
	for _, of := range slices.Compact(append([]object.Ref{s.Of}, s.Workloads...)) {
		statistics, err := cl.Statistics(ctx, of, time.Now().Add(-s.Span))
		if err != nil {
			r.Failures = append(r.Failures, fmt.Errorf("cannot read the statistics: %w", err))
			break
		}
		r.Samples[of] = statistics.Samples
	}
	if s.Of.Kind == object.KindIngress && len(r.Failures) == 0 {
		var err error
		if r.Paths, err = cl.IngressPaths(ctx, s.Of.Namespace, s.Of.Name); err != nil {
			r.Failures = append(r.Failures, fmt.Errorf("cannot read the paths: %w", err))
		}
	}
	events, err := client.List[*object.Event](ctx, cl, object.KindEvent, client.ListOptions{Namespace: s.Of.Namespace})
	if err != nil {
		r.Failures = append(r.Failures, fmt.Errorf("cannot read the events: %w", err))
	}
	r.Events = events
	return r
}
