package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/berthdev/berth/cmd/internal/tools/bench/lab"
	"github.com/berthdev/berth/cmd/internal/tools/comparison/box"
)

// roll updates one deployment three times. A hook delays the rollout that stops its pods, so the first rollout
// adds the hook for the second. A missing probe affects the rollout that starts its pods.
func (t *trial) roll(ctx context.Context) error {
	count := t.size(20)
	a, err := t.deploy(ctx, workload{Replicas: count})
	if err != nil {
		return err
	}
	for _, update := range []struct {
		work string
		next workload
	}{
		{fmt.Sprintf("Roll %d pods until the old ones are gone; requests", count), workload{Replicas: count, Version: 1, PreStop: true}},
		{"The same with a `preStop` sleep of 5 s", workload{Replicas: count, Version: 2}},
		{"The same without a readiness probe", workload{Replicas: count, Version: 3, Unprobed: true}},
	} {
		if err := t.rollOnce(ctx, a, update.work, update.next); err != nil {
			return err
		}
	}
	return a.delete(ctx)
}

func (t *trial) rollOnce(ctx context.Context, a app, work string, next workload) error {
	if err := a.edit(ctx, next); err != nil {
		return err
	}
	time.Sleep(1500 * time.Millisecond) // The cluster finishes the work of the previous rollout.
	var took time.Duration
	failed, sent, err := underTraffic(ctx, a.url(), func() error {
		began := time.Now()
		if err := a.apply(ctx); err != nil {
			return err
		}
		if err := t.awaitProcesses(ctx, next.Replicas, appProcess); err != nil {
			return err
		}
		took = time.Since(began)
		return lab.Sleep(ctx, time.Second) // The service may still have old endpoints.
	})
	if err != nil {
		return err
	}
	err = t.Await(ctx, "an answer of the new version", func() bool {
		answer, err := box.Get(ctx, client, a.url())
		return err == nil && strings.Contains(answer, fmt.Sprint("version", next.Version))
	})
	if err == nil {
		t.put(work, seconds(took), measured(float64(sent), "sent"), measured(float64(failed), "failed"))
	}
	return err
}
