package kubernetes

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// orderWorkloads keeps the order of Helm's hooks, which is the only one that manifests have. Without --wait, Helm starts
// a post-install hook before the workloads are ready, and some need it to become ready.
func (c *converter) orderWorkloads() {
	released := slices.DeleteFunc(slices.Clone(c.workloads), func(w *workload) bool {
		return w.kind != "Job" || w.spec.Get("suspend").True() || !slices.ContainsFunc(w.hooks(), isReleaseHook)
	})
	for _, job := range released {
		for _, w := range c.workloads {
			if waitsForHook(w, job) {
				c.order.Prefer(w.object, job.object)
			}
		}
		if hooks := job.hooks(); slices.Contains(hooks, "pre-upgrade") && !slices.Contains(hooks, "pre-install") {
			c.Check(job.object.Block, job.Node, "This hook also runs in the first apply, when it may need a database. Only deployments with its image wait for it; add depends_on to others.")
		}
	}
	c.order.Resolve()
}

// waitsForHook reports whether Helm creates a workload only after a job has succeeded.
func waitsForHook(w, job *workload) bool {
	hooks := job.hooks()
	switch {
	case slices.ContainsFunc(w.hooks(), func(h string) bool { return isReleaseHook(h) && slices.Contains(hooks, h) }):
		return job.hookWeight() < w.hookWeight()
	case slices.Contains(hooks, "pre-install"):
		return true
	}
	return slices.Contains(hooks, "pre-upgrade") && w.object.Kind == object.KindDeployment && slices.Contains(w.images, job.images[0])
}

func (m *manifest) hookWeight() int {
	return m.Get("metadata", "annotations", "helm.sh/hook-weight").IntOr(0)
}
