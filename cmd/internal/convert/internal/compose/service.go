package compose

import (
	"cmp"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// service is a service of the project, which becomes a container.
type service struct {
	*input.Node
	pod      *pod
	block    *draft.Block
	mounts   []*mount
	envFiles []*envFile
	build    *build // nil if its image is pulled
	awaited  bool   // another service waits until it has completed

	healthNeeded *input.Node // where another service waits until it is healthy
	state        *volume     // for the VOLUME paths of its image, and the paths of the project that only it mounts

	unknownVolumes string // the reason why those VOLUME paths are unknown, if that ties it to its node
}

func (s *service) profiles() []string { return s.Get("profiles").Texts() }

// findServices decides which services share a pod.
func (c *converter) findServices() error {
	for _, n := range c.root.Get("services").Entries() {
		switch {
		case c.replacedByIngress(n):
		case n.Get("provider") != nil:
			c.Lost(nil, n, "The service %s is not translated: it is provided by a plugin of Docker.", n.Key)
		case n.Get("image") == nil && n.Get("build") == nil:
			return n.Errorf("Missing image", "The service %s has neither image nor build. If this file only overrides another, name both: berth convert FILE OVERRIDE", n.Key)
		default:
			s := &service{Node: n}
			c.services, c.byName[n.Key] = append(c.services, s), s
		}
	}
	if len(c.root.Get("services").Entries()) == 0 {
		return c.root.Errorf("No services", "The Compose file declares no services.")
	}
	for _, s := range c.services {
		for _, d := range s.Get("depends_on").Entries() {
			if target := c.byName[d.Key]; target != nil && d.Get("condition").Peek() == "service_completed_successfully" {
				target.awaited = true
			}
		}
	}
	for _, s := range c.services {
		if c.networkOwner(s) == nil {
			s.pod = &pod{converter: c, main: s, members: []*service{s}}
			c.pods = append(c.pods, s.pod)
		}
	}
	for _, s := range c.services {
		if owner := c.networkOwner(s); owner != nil {
			s.pod, owner.pod.members = owner.pod, append(owner.pod.members, s)
			s.Ignore("network_mode")
		}
	}
	return nil
}

// networkOwner returns the service whose network a service uses, if they can be containers of one pod.
func (c *converter) networkOwner(s *service) *service {
	name, shares := strings.CutPrefix(s.Get("network_mode").Peek(), "service:")
	owner := c.byName[name]
	if !shares || owner == nil || strings.HasPrefix(owner.Get("network_mode").Peek(), "service:") ||
		s.awaited || owner.awaited || !slices.Equal(s.profiles(), owner.profiles()) {
		return nil
	}
	return owner
}

func (p *pod) replicas() *input.Node {
	return cmp.Or(p.main.Get("deploy", "replicas"), p.main.Get("scale"))
}

// single reports whether there is at most one pod.
func (p *pod) single() bool {
	return slices.Contains([]string{"", "0", "1"}, p.replicas().Peek()) && !strings.HasPrefix(p.main.Get("deploy", "mode").Peek(), "global")
}

// scalable reports whether there are several pods, or a variable can make it so.
func (p *pod) scalable() bool { return !p.single() || p.templates[p.replicas()] != nil }

// declareWorkloads chooses the kind of each workload, and the order in which they start.
func (c *converter) declareWorkloads() {
	// A service whose name is valid keeps it, even if another one's would be changed to the same.
	validFirst := slices.Concat(c.podsWhere(true), c.podsWhere(false))
	for _, p := range validFirst {
		s, kind := p.main, object.KindDeployment
		switch mode := s.Get("deploy", "mode"); {
		case mode.OneOf("replicated-job") || s.awaited:
			kind = object.KindJob
		case mode.OneOf("global"):
			kind = object.KindDaemonSet
		case p.keepsData():
			kind = object.KindStatefulSet
		}
		s.Get("deploy", "mode").OneOf("replicated")
		p.object = c.Declare(kind, c.Namespace, s.Key)
	}
	for _, p := range c.pods {
		for _, target := range p.dependsOn {
			c.order.Require(p.object, target.object)
		}
		p.object.Set("enabled", c.enabled(p.main))
	}
	c.order.Resolve()
	for _, p := range c.pods {
		p.declareService()
	}
}

// podsWhere returns the pods whose service has a valid name, or those whose service has not.
func (c *converter) podsWhere(validName bool) []*pod {
	return slices.DeleteFunc(slices.Clone(c.pods), func(p *pod) bool { return object.IsName(p.main.Key) != validName })
}

// enabled returns the condition under which a service with profiles runs, or "".
func (c *converter) enabled(s *service) draft.Code {
	var conditions []string
	for _, n := range s.Get("profiles").Items() {
		if c.profiles == nil && c.isPrivateVariable("COMPOSE_PROFILES") {
			c.profiles = c.PrivateVariable("profiles", draft.StringSet, draft.Strings(c.Profiles))
		} else if c.profiles == nil {
			c.profiles = c.Variable("profiles", draft.StringSet, draft.Strings(c.Profiles))
		}
		conditions = append(conditions, string(draft.Call("contains", c.profiles.Ref(), c.hideComputed(n, draft.Literal(n.Text())))))
	}
	return draft.Code(strings.Join(conditions, " || "))
}

// active reports whether a service runs with the default profiles.
func (c *converter) active(s *service) bool {
	return len(s.profiles()) == 0 || slices.ContainsFunc(s.profiles(), func(p string) bool { return slices.Contains(c.Profiles, p) })
}
