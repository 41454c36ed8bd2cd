package controller

import (
	"iter"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
)

// reasonServerErrors is the reason of a rollout whose new version keeps answering 500 while no pod serves.
const reasonServerErrors = "server_errors"

// defaultSetDeadline is the default progress_deadline of a stateful set.
const defaultSetDeadline = 10 * time.Minute

// serverErrors fails a rollout early if it causes an outage that its revert can end. The progress deadline assumes that
// old pods still serve. pods are those of the wanted version. isPatient is set if the configuration raises the deadline,
// as it does for a program that answers 500 throughout a long migration.
func serverErrors(st *object.RolloutStatus, pods iter.Seq[*object.Pod], isPatient bool) *reconcile.Failure {
	hasWayBack := st.Proven != "" && st.Proven != st.Set
	if st.Ready > 0 || !hasWayBack || isPatient {
		return nil
	}
	keepsFailing := func(c object.ContainerStatus) bool { return c.ServerErrors && c.State == "running" }
	for p := range pods {
		if health.Live(p) && slices.ContainsFunc(p.Status.Containers, keepsFailing) {
			f := health.DescribePod(p)
			f.Reason, f.Message = reasonServerErrors, "no pod serves, and the new version keeps answering 500; "+f.Message
			return &f
		}
	}
	return nil
}
