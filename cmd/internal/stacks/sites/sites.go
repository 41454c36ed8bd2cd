// Package sites finds the sites that an apply has changed, and what they answer. It takes the answers from the readiness
// probes, so it needs neither a DNS record nor a certificate. It leaves out what the client cannot read.
package sites

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
)

// These limits keep the report from delaying an apply that has already succeeded.
const (
	timeout       = 10 * time.Second
	mostSites     = 20
	mostUnwritten = 50 // ingresses that are examined for new pods, although the plan has not written them
)

// Changes has the parts of a plan that can affect a site.
type Changes struct {
	namespaces map[string]bool
	objects    map[object.Ref]bool // the ingresses and services that it writes
	index      uint64              // pods that were created later are new
	replacing  []string            // the stacks of a plan with sites that stops pods
}

// ChangesOf keeps no reference to the plan, which may be large.
func ChangesOf(p *object.Plan) Changes {
	c := Changes{namespaces: map[string]bool{}, objects: map[object.Ref]bool{}, index: p.Index}
	for i := range p.Changes {
		ref := p.Changes[i].Ref
		if ref.Kind == object.KindIngress || ref.Kind == object.KindService {
			c.objects[ref] = true
			c.namespaces[ref.Namespace] = true
		}
	}
	for i := range p.Forecast.Steps {
		if step := &p.Forecast.Steps[i]; step.Op == object.StepStart {
			c.namespaces[step.Ref.Namespace] = true
		}
	}
	if len(p.Sites) > 0 && p.Forecast.Stop > 0 {
		c.replacing = p.Stacks()
	}
	return c
}

// AwaitOldPods waits briefly until the stopping pods get no new connections. A revision is complete when they have been
// asked to stop, which the nodes learn a moment later.
func (c Changes) AwaitOldPods(ctx context.Context, cl *client.Client) {
	ctx, cancel := context.WithTimeout(ctx, timeout/2)
	defer cancel()
	for _, stack := range c.replacing {
		pods, _ := client.List[*object.Pod](ctx, cl, object.KindPod, client.ListOptions{Stack: stack, Rows: true})
		for _, p := range pods {
			if p.Spec.Stop && !p.Terminal() && p.Version > c.index {
				_ = cl.AwaitLeft(ctx, p.Ref(), p.Created) // the apply has succeeded in any case
			}
		}
	}
}

// Sites returns the sites whose ingress, service or pods have changed.
func (c Changes) Sites(ctx context.Context, cl *client.Client) (sites []Site) {
	if len(c.namespaces) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var options client.ListOptions
	if len(c.namespaces) == 1 {
		options.Namespace = slices.Collect(maps.Keys(c.namespaces))[0]
	}
	ingresses, _ := client.List[*object.Ingress](ctx, cl, object.KindIngress, options)
	unwritten := 0
	for _, in := range ingresses {
		if !c.namespaces[in.Namespace] || in.Spec.Host == "" {
			continue
		}
		if !c.objects[in.Ref()] {
			unwritten++
			if unwritten > mostUnwritten {
				continue
			}
		}
		if site, changed := c.firstChangedPath(ctx, cl, in); changed {
			sites = append(sites, site)
		}
		if len(sites) == mostSites || ctx.Err() != nil {
			break
		}
	}
	return sites
}

// firstChangedPath describes the shortest path of an ingress that has changed.
func (c Changes) firstChangedPath(ctx context.Context, cl *client.Client, in *object.Ingress) (_ Site, changed bool) {
	shortestFirst := func(a, b object.IngressPath) int { return len(a.Path) - len(b.Path) }
	for _, path := range slices.SortedStableFunc(slices.Values(in.Spec.Paths), shortestFirst) {
		service := object.Ref{Kind: object.KindService, Namespace: in.Namespace, Name: mainService(path)}
		pod, err := readyPod(ctx, cl, service)
		hasNewPod := pod != nil && pod.Created > c.index
		if err == nil && (c.objects[in.Ref()] || c.objects[service] || hasNewPod) {
			return describe(in, path, pod), true
		}
	}
	return Site{}, false
}

// mainService returns the service that gets most requests of a path, or "" if the ingress answers them.
func mainService(path object.IngressPath) string {
	if len(path.Backends) == 0 {
		return path.Service
	}
	return slices.MaxFunc(path.Backends, func(a, b object.IngressBackend) int { return a.Weight - b.Weight }).Service
}

// readyPod returns nil if the service has none.
func readyPod(ctx context.Context, cl *client.Client, service object.Ref) (*object.Pod, error) {
	if service.Name == "" {
		return nil, nil
	}
	endpoints, err := client.Get[*object.Endpoints](ctx, cl, object.Ref{Kind: object.KindEndpoints, Namespace: service.Namespace, Name: service.Name})
	if err != nil {
		return nil, err
	}
	for _, e := range endpoints.Spec.Ready {
		isIdle := func(s object.EndpointShare) bool { return s.Name == e.Share && s.Weight == 0 }
		if !slices.ContainsFunc(endpoints.Spec.Shares, isIdle) { // as are the old pods of a blue-green update
			return client.Get[*object.Pod](ctx, cl, object.Ref{Kind: object.KindPod, Namespace: service.Namespace, Name: e.Pod})
		}
	}
	return nil, nil
}
