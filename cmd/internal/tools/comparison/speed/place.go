package main

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/berthdev/berth/cmd/internal/tools/bench/lab"
	"github.com/berthdev/berth/cmd/internal/tools/bench/load"
	"github.com/berthdev/berth/cmd/internal/tools/bench/table"
	"github.com/berthdev/berth/cmd/internal/tools/comparison/box"
)

// placedCounter returns how many pods have a node.
type placedCounter func(context.Context) (int, error)

func placeOn(nodes int) func(*trial, context.Context) error {
	return func(t *trial, ctx context.Context) error { return t.place(ctx, t.size(nodes), 10*t.size(nodes)) }
}

// place measures one master with nodes in three zones that only register, until each pod of a deployment has a node.
func (t *trial) place(ctx context.Context, nodes, pods int) error {
	a, err := t.newApp(ctx, workload{Replicas: pods, Unprobed: true, NoService: true})
	if err != nil {
		return err
	}
	start, pause, limit := t.startKubernetesNodes, 500*time.Millisecond, 3*time.Minute
	switch t.System {
	case berth:
		start, pause = t.startBerthNodes, 50*time.Millisecond
	case kubernetes:
		limit = 15 * time.Second // The default limit of the controller manager keeps the rate constant.
	}
	count, err := start(ctx, nodes)
	if err != nil {
		return err
	}
	time.Sleep(2 * time.Second) // The master finishes the work for the new nodes.
	began, placed := time.Now(), 0
	if err := a.submit(ctx); err != nil {
		return err
	}
	err = lab.Until(ctx, pause, func() (done bool, err error) {
		placed, err = count(ctx)
		return placed >= pods || time.Since(began) > limit, err
	})
	if err != nil {
		return err
	}
	rate, peak := measured(float64(placed)/time.Since(began).Seconds(), "pods/s"), measured(0, "MB")
	for _, pid := range t.Daemons() {
		cost, err := lab.Group{pid}.Measure(func() error { return nil })
		if err != nil {
			return err
		}
		peak.Number += cost.Peak
	}
	if placed < pods {
		rate.State, peak.State = table.Unfinished, table.MoreThan
	}
	t.put(fmt.Sprintf("Place %s pods on %s nodes; peak memory", table.Count(pods), table.Count(nodes)), rate, peak)
	return nil
}

var (
	podsMetric      = regexp.MustCompile(`(?m)^berth_pods (\d+)$`)
	pendingMetric   = regexp.MustCompile(`(?m)^berth_pods_pending (\d+)$`)
	scheduledMetric = regexp.MustCompile(`(?m)^scheduler_schedule_attempts_total\{.*"scheduled"\} (\d+)$`)
)

// metric returns 0 for a metric that does not exist yet.
func metric(pattern *regexp.Regexp, metrics string) int {
	match := pattern.FindStringSubmatch(metrics)
	if match == nil {
		return 0
	}
	value, _ := strconv.Atoi(match[1]) // The patterns match only digits.
	return value
}

func (t *trial) startBerthNodes(ctx context.Context, nodes int) (placedCounter, error) {
	t.Setenv("BERTH_PIN_IMAGES", "off") // No node has the image.
	master, err := t.StartMaster(ctx, "--pods=10.0.0.0/10", "--node-timeout=1h")
	if err != nil {
		return nil, err
	}
	fleet, err := load.StartFleet(ctx, t.Bed, load.Nodes{Masters: master.Config.Addrs, Token: master.NodeToken, Mode: load.RegisterOnly, Count: nodes})
	if err != nil {
		return nil, err
	}
	if _, err := fleet.Await(ctx, func(n load.Counts) bool { return n.Joined == nodes }); err != nil {
		return nil, err
	}
	admin := &http.Client{Transport: &http.Transport{TLSClientConfig: master.Config.TLS, DisableCompression: true}}
	known := 0
	return func(ctx context.Context) (int, error) {
		metrics, err := box.Get(ctx, admin, "https://"+master.Config.Addrs[0]+"/metrics")
		if err == nil && !pendingMetric.MatchString(metrics) {
			err = fmt.Errorf("no metric matches %s", pendingMetric)
		}
		// The gauges are not read at the same moment, so only the pods of the previous call count.
		placed := max(0, known-metric(pendingMetric, metrics))
		known = metric(podsMetric, metrics)
		return placed, err
	}, nil
}

const registeredNode = `metadata:
  name: n%[1]d
  labels: {kubernetes.io/hostname: n%[1]d, topology.kubernetes.io/zone: z%[2]d}
status:
  capacity: {cpu: "64", memory: 256Gi, pods: "250"}
  allocatable: {cpu: "64", memory: 256Gi, pods: "250"}
  conditions: [{type: Ready, status: "True"}]
`

func (t *trial) startKubernetesNodes(ctx context.Context, nodes int) (placedCounter, error) {
	k, err := t.StartKubernetes(ctx, box.KubernetesOptions{Tuned: t.System == tuned, WithoutNode: true})
	if err != nil {
		return nil, err
	}
	err = load.Each(ctx, nodes, func(i int) error { return k.Create(ctx, "/api/v1/nodes", fmt.Sprintf(registeredNode, i, i%3)) })
	if err != nil {
		return nil, err
	}
	count := func(ctx context.Context) (int, error) {
		metrics, err := k.SchedulerMetrics(ctx)
		return metric(scheduledMetric, metrics), err
	}
	return count, t.Await(ctx, "the scheduler and nodes without taints", func() bool {
		_, schedulerErr := count(ctx)
		list, err := k.Get(ctx, "/api/v1/nodes")
		return schedulerErr == nil && err == nil && !strings.Contains(list, `"taints"`)
	})
}
