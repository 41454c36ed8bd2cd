package compose

import (
	"cmp"
	"context"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// converter has the state of one translation.
type converter struct {
	*draft.Config
	*project

	variables  map[string]*variable
	kept       map[*input.Node]bool       // the nodes whose variables are variables of the result
	hidden     map[*input.Node]bool       // the nodes whose private values are variables of the result
	references map[*input.Node]*reference // by the line of an environment file; nil if it has none
	profiles   *draft.Variable
	used       map[*input.Node]bool // the top-level declarations that a service uses

	services          []*service
	byName            map[string]*service
	hosts             map[string]*service // by every name that other containers can use, in lower case
	pods              []*pod
	addresses         map[string]*pod // by their fixed addresses in Docker's networks
	volumes           map[string]*volume
	shares            map[string]draft.Text // the variables for directories of the nodes, by volume
	contents          map[string]*files     // by what they are made of
	envFiles          map[string]*envFile
	searched, mounted map[string]bool // the paths of build contexts, and those of mounted files
	proxy             *traefik
	segments          *bool // see segmented
	order             draft.Order
}

// Convert translates a project into one stack. stack and namespace default to the project's name.
func Convert(ctx context.Context, source Source, stack, namespace string) (*draft.Config, error) {
	p, err := load(ctx, source)
	if err != nil {
		return nil, err
	}
	withheld := p.Privacy.Has(p.root)
	if withheld { // Nothing of the result is meant for git, so the values of this file can stay in their places.
		p.Privacy.Forget(p.root)
		p.privateWords = nil
	}
	stack = cmp.Or(stack, draft.Name(p.publicName(p.name(), filepath.Base(p.Dir))))
	c := &converter{
		Config: draft.New(stack, cmp.Or(namespace, stack)), project: p, variables: map[string]*variable{}, kept: map[*input.Node]bool{}, used: map[*input.Node]bool{},
		byName: map[string]*service{}, hosts: map[string]*service{}, addresses: map[string]*pod{}, volumes: map[string]*volume{},
		shares: map[string]draft.Text{}, contents: map[string]*files{}, envFiles: map[string]*envFile{},
		hidden: map[*input.Node]bool{}, references: map[*input.Node]*reference{}, searched: map[string]bool{}, mounted: map[string]bool{},
	}
	if withheld {
		c.Withhold(p.root)
	}
	if len(c.Profiles) == 0 {
		c.Profiles = strings.FieldsFunc(p.env["COMPOSE_PROFILES"], func(r rune) bool { return r == ',' })
	}
	if namespace == "" && c.Namespace != "default" { // one that the user names may belong to another stack
		c.Place(c.Declare(object.KindNamespace, "", c.Namespace))
	}
	c.findVariables()
	c.findReferences(p.envLines)
	if err := c.findServices(); err != nil {
		return nil, err
	}
	c.findBuilds()
	c.findMounts()
	if err := c.findConnections(); err != nil {
		return nil, err
	}
	c.findStatelessPods()
	c.declareWorkloads()
	for _, pod := range c.pods {
		pod.translate()
	}
	c.ingresses()
	c.networkPolicies()
	c.report()
	c.hideRest()
	return c.Config, nil
}

// report adds the notes about everything that no translation has read.
func (c *converter) report() {
	c.Unit, c.Total = "service", len(c.root.Get("services").Entries())
	for _, s := range c.services {
		c.Converted++
		c.findDockerNames(s)
		ignoreExtensions(s.Node)
		c.reportFixed(s.block, s.Node)
		c.CheckStrings(s.block, s.Node)
		c.Rest(s.block, s.Node)
	}
	for _, name := range slices.Sorted(maps.Keys(c.envNodes)) {
		if v := c.variables[name]; v != nil && v.declared != nil {
			c.CheckStrings(nil, c.envNodes[name])
		}
	}
	c.reportRestarts()
	c.root.Ignore("name", "version")
	for _, section := range []string{"volumes", "networks", "secrets", "configs"} {
		for _, n := range c.root.Get(section).Entries() {
			if n.Ignore("name", "labels"); !c.used[n] { // Compose does not create it either
				n.Done()
			}
		}
	}
	ignoreExtensions(c.root)
	c.Rest(nil, c.root)
}

// ignoreExtensions marks the keys that begin with x-, which Compose ignores too.
func ignoreExtensions(n *input.Node) {
	if strings.HasPrefix(n.Key, "x-") && n.Parent.Key != "services" {
		n.Done()
	}
	if !n.IsRead() && !n.Is(input.Scalar) {
		for _, child := range slices.Concat(n.Entries(), n.Items()) {
			ignoreExtensions(child)
		}
	}
}

// declared returns the top-level declaration of a volume, network, secret or config, and notes its use.
func (c *converter) declared(section, name string) *input.Node {
	n := c.root.Get(section).Entry(name)
	c.used[n] = true
	return n
}
