package compose

import (
	"cmp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/loader"

	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// findConnections finds the names of each pod, and which pods need which.
func (c *converter) findConnections() error {
	for _, s := range c.services {
		c.hosts[strings.ToLower(s.Key)] = s
	}
	for _, s := range c.services {
		c.findAliases(s)
	}
	for _, s := range c.services {
		if err := c.findDependencies(s); err != nil {
			return err
		}
		if err := c.readEnvFiles(s); err != nil {
			return err
		}
	}
	return c.checkCycles()
}

// maxDNSLabel is the length of the longest name that a resolver looks up.
const maxDNSLabel = 63

// alias is a further DNS name of a pod.
type alias struct {
	name string
	node *input.Node // if it has the name as its value
}

// findAliases collects the names under which Docker's DNS knows a service.
func (c *converter) findAliases(s *service) {
	add := func(target *service, name string, at, value *input.Node) {
		switch other := c.hosts[strings.ToLower(name)]; {
		case name == "" || other == target:
		case other == nil || !c.active(other) || !c.active(target):
			c.hosts[strings.ToLower(name)] = target
			target.pod.aliases = append(target.pod.aliases, alias{name, value})
		case at.Key != "hostname":
			c.Lost(nil, at, "%s is a name of the service %s already, so it does not lead to %s too.", name, other.Key, target.Key)
		}
	}
	for _, key := range []string{"container_name", "hostname"} {
		// A public host name as an alias would hide the real host from the other containers.
		if n := c.known(s.Get(key)); key != "hostname" || !strings.Contains(n.Peek(), ".") {
			add(s, n.Peek(), n, n)
		} else if len(c.services) > 1 {
			c.Differs(nil, n, "Other pods look this host name up in the public DNS. To lead them to %s, add it to the aliases of its service.", s.Key)
		}
	}
	if n := s.Get("container_name"); n != nil {
		n.Done()
		c.kept[n] = true
	} else if name := loader.NormalizeProjectName(c.name()) + "-" + s.Key + "-1"; s.pod.single() && len(name) <= maxDNSLabel {
		add(s, name, s.Node, nil)
	}
	for _, network := range s.Get("networks").Entries() {
		for _, n := range network.Get("aliases").Items() {
			add(s, n.Text(), n, n)
		}
		if address := network.Get("ipv4_address"); address != nil {
			s.pod.address, c.addresses[address.Peek()] = address, s.pod
		}
	}
	for _, n := range s.Get("links").Items() {
		name, as, _ := strings.Cut(n.Peek(), ":")
		if target := c.byName[name]; target != nil {
			n.Done()
			add(target, as, n, nil)
			s.pod.dependOn(target.pod)
		}
	}
}

func (p *pod) dependOn(target *pod) {
	if target != p && !slices.Contains(p.dependsOn, target) {
		p.dependsOn = append(p.dependsOn, target)
	}
}

func (c *converter) findDependencies(s *service) error {
	for _, d := range s.Get("depends_on").Entries() {
		switch target := c.byName[d.Key]; {
		case target != nil:
			s.pod.dependOn(target.pod)
			if d.Get("condition").Peek() == "service_healthy" {
				target.healthNeeded = d
			}
			if d.Get("restart").True() {
				c.Lost(nil, d, "%s is not restarted when %s is updated. Run berth rollout restart if it does not reconnect.", s.Key, d.Key)
			}
		case c.root.Get("services").Entry(d.Key) == nil && !d.Get("required").False():
			return d.Errorf("Unknown service", "The service %s depends on %s, which the project does not have.", s.Key, d.Key)
		}
	}
	s.Ignore("depends_on")
	return nil
}

// checkCycles refuses services that depend on each other, as Compose does.
func (c *converter) checkCycles() error {
	done, active := map[*pod]bool{}, map[*pod]bool{}
	var visit func(p *pod) error
	visit = func(p *pod) error {
		if active[p] {
			at := cmp.Or(p.main.Get("depends_on"), p.main.Node)
			return at.Errorf("Cycle of dependencies", "The service %s depends on itself through other services. Remove one of the dependencies.", p.main.Key)
		}
		if !done[p] {
			done[p], active[p] = true, true
			for _, target := range p.dependsOn {
				if err := visit(target); err != nil {
					return err
				}
			}
			active[p] = false
		}
		return nil
	}
	for _, p := range c.pods {
		if err := visit(p); err != nil {
			return err
		}
	}
	return nil
}
