package scale

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// row is a piece of work. Its function runs once for the release and once for this build.
type row struct {
	name, title string
	run         func(context.Context, *trial) error

	extra     bool          // it is measured only on request
	buildOnly bool          // the release is left out
	newest    bool          // it compares with the newest release
	together  bool          // the release and this build run at the same time, because the figure is not a time
	slow      bool          // it takes minutes, so each figure is also printed as soon as it is known
	limit     time.Duration // for a whole trial with its preparations; the default is trialLimit
}

const trialLimit = 10 * time.Minute

var rows = []row{
	{name: "place", title: "10,000 pods on 1,000 live nodes, three masters", run: placeOnLiveNodes},
	{name: "place5000", title: "10,000 pods on 5,000 live nodes", run: placeOnManyLiveNodes},
	{name: "network", title: "10,000 pods on 1,000 live nodes that also watch the network", run: placeWithNetwork},
	{name: "register", title: "10,000 pods on 1,000 register-only nodes", run: placeOnRegistered(1000)},
	{name: "write", title: "one write beside 1,000 nodes, against 10", run: writeBesideNodes},
	{name: "roll", title: "roll 1,000 pods behind a service on 1,000 nodes", run: rollBehindService},
	{name: "forecast", title: "forecast of a deployment's one-by-one roll, 1,000 pods against 100", run: deploymentRoll.forecast},
	{name: "daemon", title: "forecast of a daemon set's one-by-one roll, 5,000 pods against 500", run: daemonSetRoll.forecast},
	{name: "stateful", title: "forecast of a stateful set's one-by-one roll, 1,000 pods against 100", run: statefulSetRoll.forecast},
	{name: "job", title: "forecast of a job that runs one pod at a time, 2,000 pods against 400", run: serialJob},
	{name: "mixed", title: "preemption and the loss of a zone: 300 nodes and stacks, 7,200 pods, 90% full", run: mixedCluster, slow: true, limit: 20 * time.Minute},
	{name: "policies", title: "a node joins 300 others, with 300 network policies", run: joinBesidePolicies},
	{name: "stacks", title: "release of 20 unrelated stacks, against the same pods in one", run: unrelatedStacks},
	{name: "trips", title: "round trips of describe and why", run: roundTrips},
	{name: "small", title: "a small plan and describe beside 100,000 pods, against 1,000", run: smallRequests},
	{name: "spread", title: "writes spread over three masters, 1, 100 and 1,000 clients", run: spreadWrites},
	{name: "fmt", title: "fmt of 10,000 blocks", run: format},
	{name: "blocks", title: "validate, plan and apply of 50,000 deployments without pods, against 10,000", run: manyBlocks},
	{name: "ready", title: "apply to ready pod, with real containers", run: applyToReady},
	{name: "idle", title: "three idle masters and three real nodes, against the newest release", run: idleWithRealNodes, newest: true},
	{name: "idle1000", title: "three idle masters and 1,000 simulated nodes, against the newest release", run: idleWithSimulatedNodes, newest: true},
	{name: "autoscale", title: "1,000 autoscaled deployments under steady load on 100 nodes, three masters", run: steadyAutoscaling, buildOnly: true},
	{name: "applies", title: "a small master after 2,000 applies", run: manyApplies, together: true},

	{name: "register5000", title: "10,000 pods on 5,000 register-only nodes", run: placeOnRegistered(5000), extra: true},
	{name: "tofu", title: "validate, plan and apply of 10,000 deployments with two pods each, beside OpenTofu", run: blocksBesideTofu, slow: true, extra: true, limit: 30 * time.Minute},
	{name: "million", title: "1,000,000 pods on 5,000 register-only nodes", run: million, extra: true, buildOnly: true, limit: millionLimit + trialLimit},
}

// selectRows returns the rows with these names, or the default table if there are no names.
func selectRows(names []string) ([]row, error) {
	if len(names) == 0 {
		return slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return r.extra }), nil
	}
	var selected []row
	for _, name := range names {
		i := slices.IndexFunc(rows, func(r row) bool { return r.name == name })
		if i < 0 {
			var list strings.Builder
			for _, r := range rows {
				fmt.Fprintf(&list, "\n  %-13s %s", r.name, r.title)
			}
			return nil, fmt.Errorf("there is no row %q; the rows are:%s", name, &list)
		}
		selected = append(selected, rows[i])
	}
	return selected, nil
}
