package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/berthdev/berth/cmd/internal/tools/comparison/box"
)

const manyPods = 50

func readyWork(pods int) string { return fmt.Sprintf("%d pods ready", pods) }

// startCluster starts a cluster with one node and runs one pod, so that all rows find the same warm node.
func (t *trial) startCluster(ctx context.Context) error {
	a, err := t.newApp(ctx, workload{Replicas: 1})
	if err != nil {
		return err
	}
	began := time.Now()
	if t.System == berth {
		err = t.StartBerth(ctx)
	} else {
		t.api, err = t.StartKubernetes(ctx, box.KubernetesOptions{Tuned: t.System == tuned})
	}
	if err != nil {
		return err
	}
	startup := time.Since(began)
	took, err := t.timeToAnswer(ctx, a.url(), a.apply)
	if err != nil {
		return err
	}
	t.put("New cluster to first answer", seconds(startup+took))
	return a.delete(ctx)
}

// pods are web servers that an orchestrator or a bare runtime can start and delete.
type pods interface {
	// apply returns when all of them are ready, or on a bare runtime when they run.
	apply(context.Context) error
	delete(context.Context) error
	url() string
}

func (t *trial) newPods(ctx context.Context, count int) (pods, error) {
	if t.floor != nil {
		return t.floor.newContainers(count), nil
	}
	return t.newApp(ctx, workload{Replicas: count})
}

func (t *trial) first(ctx context.Context) error {
	took, err := medianTime(3, func() (time.Duration, error) {
		p, err := t.newPods(ctx, 1)
		if err != nil {
			return 0, err
		}
		time.Sleep(rand.N(time.Second)) // The kubelet polls its containers once a second.
		took, err := t.timeToAnswer(ctx, p.url(), p.apply)
		if err != nil {
			return 0, err
		}
		return took, p.delete(ctx)
	})
	if err == nil {
		t.put("Apply to first answer", took)
	}
	return err
}

func (t *trial) unprobed(ctx context.Context) error {
	a, err := t.newApp(ctx, workload{Replicas: 1, Unprobed: true})
	if err != nil {
		return err
	}
	if err := t.putTime(ctx, "First apply without a readiness probe returns", a.apply); err != nil {
		return err
	}
	return a.delete(ctx)
}

func (t *trial) many(ctx context.Context) error {
	count := t.size(manyPods)
	p, err := t.newPods(ctx, count)
	if err != nil {
		return err
	}
	if err := t.putTime(ctx, readyWork(count), p.apply); err != nil {
		return err
	}
	if t.selects("loaded") {
		if err := t.putUsage(ctx, fmt.Sprintf("With %d pods, probed each second", count)); err != nil {
			return err
		}
	} else {
		time.Sleep(time.Second) // The work that follows the start must not count for the deletion.
	}
	return t.putTime(ctx, fmt.Sprintf("%d pods deleted", count), p.delete)
}

// loaded is measured between the start and the deletion of the row many, so that the pods start only once.
func (t *trial) loaded(ctx context.Context) error {
	if t.selects("many") {
		return nil
	}
	return t.many(ctx)
}

func (t *trial) putTime(ctx context.Context, work string, do func(context.Context) error) error {
	began := time.Now()
	if err := do(ctx); err != nil {
		return err
	}
	t.put(work, seconds(time.Since(began)))
	return nil
}
