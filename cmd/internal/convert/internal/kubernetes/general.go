package kubernetes

import (
	"slices"

	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// These differences concern most inputs, and few programs depend on them. The report names each once.
const (
	changedFiles = "A changed config map or secret replaces its pods, whereas Kubernetes changed their files in place. To keep them running, set its reload attribute."
	noInjection  = "Pods have no /dev/termination-log, and no service account files in /var/run/secrets; BERTH_NAMESPACE has the namespace. Variables such as DB_SERVICE_HOST are set only if the container's manifest names them."
	noDiskLimit  = "ephemeral-storage is left out: nodes evict pods by their actual use when the disk is full."
	reverts      = "An apply is reverted if a workload is not ready by its progress_deadline. For one that a person has to initialize, set on_failure = \"pause\"."
	quickRetries = "The delay between the attempts of a job starts at 1s instead of 10s, and retries counts for each pod. Raise it if a job has to wait for its database."
)

// infoOnce reports a general difference at the first place that it concerns.
func (c *converter) infoOnce(at *input.Node, message string) {
	if at != nil && !slices.Contains(c.reported, message) {
		c.reported = append(c.reported, message)
		c.Info(nil, at, "%s", message)
	}
}
