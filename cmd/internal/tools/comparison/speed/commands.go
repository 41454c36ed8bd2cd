package main

import (
	"context"
	"fmt"
	"strings"
	"time"
)

func (t *trial) commands(ctx context.Context) error {
	const times = 5
	a, err := t.deploy(ctx, workload{Replicas: 3})
	if err != nil {
		return err
	}
	var values []quantity
	deployment := "deployment/" + a.name
	for _, args := range [][]string{{"get", "pods"}, {"logs", deployment}, {"exec", deployment, "--", "true"}} {
		took, err := medianTime(times, func() (time.Duration, error) {
			r, err := t.Run(ctx, t.commandLine(), args...)
			return r.Wall, err
		})
		if err != nil {
			return err
		}
		values = append(values, took)
	}
	t.put("`get`; `logs`; `exec`", values...)
	if err := a.edit(ctx, workload{Replicas: 3, Version: 1}); err != nil {
		return err
	}
	took, err := medianTime(times, func() (time.Duration, error) { return a.plan(ctx) })
	if err != nil {
		return err
	}
	t.put("Plan or diff of 2 objects", took)
	return a.delete(ctx)
}

// diff measures the plan of one change among many deployments without pods, and their services.
func (t *trial) diff(ctx context.Context) error {
	workloads := make([]workload, t.size(50))
	for i := range workloads {
		workloads[i].Name = fmt.Sprint("d", i)
	}
	a, err := t.newApp(ctx, workloads...)
	if err != nil {
		return err
	}
	if err := t.applyDeployments(ctx, a, len(workloads)); err != nil {
		return err
	}
	workloads[0].Version = 1
	if err := a.edit(ctx, workloads...); err != nil {
		return err
	}
	time.Sleep(time.Second) // The controllers finish their writes.
	took, err := a.plan(ctx)
	if err == nil {
		t.put(fmt.Sprintf("Plan or diff of %d objects without pods", 2*len(workloads)), milliseconds(took))
	}
	return err
}

// applyDeployments returns when the controllers have seen all deployments of an application.
func (t *trial) applyDeployments(ctx context.Context, a app, count int) error {
	if t.System == berth {
		return a.apply(ctx)
	}
	if err := a.submit(ctx); err != nil {
		return err
	}
	return t.Await(ctx, "the status of all deployments", func() bool {
		list, err := t.api.Get(ctx, "/apis/apps/v1/deployments")
		return err == nil && strings.Count(list, `"observedGeneration"`) >= count
	})
}
