package kubernetes

import (
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
)

// resolve returns the service that a host name stands for in a namespace, or nil.
func (c *converter) resolve(namespace, host string) *service {
	host = strings.TrimSuffix(strings.TrimSuffix(host, "."+object.ClusterDomain), ".svc")
	name := strings.Split(host, ".")
	find := func(name, namespace string) *service { return c.services[id{"Service", namespace, name}] }
	switch len(name) {
	case 1:
		return find(name[0], namespace)
	case 2: // SERVICE.NAMESPACE or POD.SERVICE
		if s := find(name[0], name[1]); s != nil {
			return s
		}
		return find(name[1], namespace)
	case 3:
		return find(name[1], name[2])
	}
	return nil
}

// mentioned returns the services that a text names as hosts.
func (c *converter) mentioned(namespace, key, text string) []*service {
	var out []*service
	for _, m := range draft.Mentions(key, text, func(host string) bool { return c.resolve(namespace, host) != nil }) {
		out = append(out, c.resolve(namespace, m.Host))
	}
	return out
}

// mentionedIn returns the services that the values of a content name.
func (c *converter) mentionedIn(x *content) []*service {
	if !x.searched {
		x.searched = true
		seen := map[*service]bool{}
		for _, key := range x.keys {
			variable := key
			if strings.Contains(key, ".") { // a file
				variable = ""
			}
			for _, s := range c.mentioned(x.namespace, variable, string(x.values[key])) {
				if !seen[s] {
					seen[s], x.mentions = true, append(x.mentions, s)
				}
			}
		}
	}
	return x.mentions
}

// orderWorkloads makes workloads wait for those that they connect to, and for the jobs of a release.
func (c *converter) orderWorkloads() {
	var servers []*workload
	byImage := map[string][]*workload{}
	for _, w := range c.workloads {
		for _, s := range w.connects {
			for _, target := range s.selects {
				if target.object.Kind != object.KindJob {
					c.order.Prefer(w.object, target.object)
				}
			}
		}
		if w.object.Kind != object.KindJob {
			servers = append(servers, w)
			for _, image := range w.images {
				byImage[w.namespace+" "+image] = append(byImage[w.namespace+" "+image], w)
			}
		}
	}
	released := slices.DeleteFunc(slices.Clone(c.workloads), func(w *workload) bool {
		return w.kind != "Job" || !slices.ContainsFunc(w.hooks(), isReleaseHook) || len(w.hooks()[0]) < 3
	})
	for _, job := range c.workloads {
		hooks := job.hooks()
		has := func(prefix string) bool {
			return slices.ContainsFunc(hooks, func(h string) bool { return isReleaseHook(h) && strings.HasPrefix(h, prefix) })
		}
		switch {
		case job.kind != "Job" || job.spec.Get("suspend").True():
		case has("pre-"):
			c.runBefore(job, servers, slices.Contains(hooks, "pre-install")) // Helm runs it before any of them exists
		case has("post-"):
			for _, w := range servers {
				c.order.Prefer(job.object, w.object)
			}
		case len(hooks) == 0: // a job with the image of a server is usually its migration
			c.runBefore(job, byImage[job.namespace+" "+job.images[0]], false)
		}
		for _, earlier := range released {
			if len(hooks) > 0 && strings.HasPrefix(hooks[0], earlier.hooks()[0][:3]) && earlier.hookWeight() < job.hookWeight() && slices.ContainsFunc(hooks, isReleaseHook) {
				c.order.Prefer(job.object, earlier.object)
			}
		}
	}
	c.order.Resolve()
}

// runBefore makes workloads wait for a job, except those that the job needs. A job that names no host
// may connect to any database, so only deployments that are clients themselves wait for it, unless
// it is known to need none.
func (c *converter) runBefore(job *workload, workloads []*workload, needsNone bool) {
	needs := c.order.Needs(job.object)
	for _, w := range workloads {
		if !needs[w.object] && (needsNone || len(needs) > 1 || w.object.Kind == object.KindDeployment && len(w.connects) > 0) {
			c.order.Prefer(w.object, job.object)
		}
	}
}

func (m *manifest) hookWeight() int {
	return m.Get("metadata", "annotations", "helm.sh/hook-weight").IntOr(0)
}
