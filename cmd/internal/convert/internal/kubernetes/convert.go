package kubernetes

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// converter has the state of one translation.
type converter struct {
	*draft.Config
	*manifests
	privacy *input.Privacy

	contents  map[id]*content
	inOrder   []*content
	claims    map[id]*claim
	unbound   map[string][]*manifest // the PersistentVolumes by their class
	exports   map[string]draft.Text  // see nfs
	grown     map[id]int64           // the largest claim of a stateful set's members, by its name without the index
	workloads []*workload
	byName    map[id]*workload
	byLabel   map[podLabel][]*workload
	services  map[id]*service
	selecting map[string]bool // see selectorKeys
	sites     []*site
	published map[publicPort]bool
	order     draft.Order
	podRange  *draft.Variable
	reported  []string // see infoOnce

	defaultClass *input.Node // the PriorityClass with globalDefault
}

// Convert translates the documents into one stack. Objects that name no namespace are in the given one;
// if that is empty, in the namespace that the other objects have.
func Convert(documents []*input.Node, privacy *input.Privacy, stack, namespace string) (*draft.Config, error) {
	m, err := collect(documents, namespace)
	if err != nil {
		return nil, err
	}
	c := &converter{
		Config: draft.New(stack, m.namespace), manifests: m, privacy: privacy, contents: map[id]*content{}, claims: map[id]*claim{},
		byName: map[id]*workload{}, byLabel: map[podLabel][]*workload{}, services: map[id]*service{}, published: map[publicPort]bool{}, grown: map[id]int64{}, exports: map[string]draft.Text{},
	}
	c.Unit, c.Total = "object", len(m.all)
	c.leaveOut()

	c.each(c.namespaceObject, "Namespace")
	c.each(c.priorityClass, "PriorityClass")
	c.each(c.declareContent, "ConfigMap", "Secret")
	c.each(c.declareClaim, "PersistentVolumeClaim")
	c.each(c.declareWorkload, "Deployment", "ReplicaSet", "ReplicationController", "StatefulSet", "DaemonSet", "Job", "CronJob", "Pod")
	c.each(c.autoscaler, "HorizontalPodAutoscaler")
	c.each(c.disruptionBudget, "PodDisruptionBudget")
	c.each(c.declareService, "Service")
	for _, w := range c.workloads {
		if err := c.workload(w); err != nil {
			return nil, err
		}
	}
	c.each(c.ingress, "Ingress")
	c.each(c.route, "HTTPRoute")
	c.each(c.service, "Service")
	c.placeSites()
	c.each(c.networkPolicy, "NetworkPolicy")
	c.orderWorkloads()
	for _, x := range c.inOrder {
		c.fill(x)
	}
	for _, x := range c.claims {
		x.shareGroup()
	}
	c.report()
	c.hidePrivate()
	return c.Config, nil
}

// each translates the manifests of some kinds, in the order of the input.
func (c *converter) each(translate func(*manifest), kinds ...string) {
	for _, m := range c.ofKinds(kinds...) {
		translate(m)
	}
}

// declare returns the object of a manifest, with its labels and annotations.
func (c *converter) declare(kind object.Kind, m *manifest) *draft.Object {
	o := c.Declare(kind, m.namespace, m.name)
	c.adopt(o, m)
	return o
}

// adopt records that a manifest has become an object.
func (c *converter) adopt(o *draft.Object, m *manifest) {
	m.block = o.Block
	if o.Name != m.name && (o.Kind == object.KindService || o.Kind == object.KindStatefulSet) {
		c.Differs(o.Block, m.Get("metadata", "name"), "%s is named %s now, which changes its DNS names.", m, o.Name)
	}
}

func (c *converter) namespaceObject(m *manifest) {
	if m.name == "default" {
		c.Info(nil, m.Node, "%s is left out: every cluster has it.", m)
		return
	}
	o := c.Place(c.Declare(object.KindNamespace, "", m.name))
	c.adopt(o, m)
	m.Get("spec").Ignore("finalizers")
	m.Get("metadata", "labels").Ignore(namespaceNameLabel)
}

// unneeded has the kinds that are left out without a loss, with the reason.
var unneeded = map[string]string{
	"ServiceAccount":   "pods need none. For access to Berth's own API, set identity = true",
	"StorageClass":     "volumes use the default volume_class of the cluster",
	"IngressClass":     "the ingress is built into the nodes",
	"PriorityClass":    "pods state their priority themselves",
	"PersistentVolume": "a volume block stands for both the claim and its volume",
	"ServiceMonitor":   monitored, "PodMonitor": monitored, "PrometheusRule": monitored,
	"Role": granted, "ClusterRole": granted,
	"Issuer": issued, "ClusterIssuer": issued, "Certificate": issued,
	"SealedSecret": external, "ExternalSecret": external, "SecretStore": external, "ClusterSecretStore": external,
}

const (
	monitored = "it configures a Prometheus operator. Add the targets and rules to your Prometheus"
	granted   = "there is no Kubernetes API. A program that calls it does not work"
	issued    = "an ingress obtains its own certificates, and other certificates become variables"
	external  = "the values of secrets come from variables"
)

// report adds the notes about everything that no translation has read.
func (c *converter) report() {
	for _, m := range c.all {
		switch {
		case m.leftOut:
		case m.block != nil:
			c.Converted++
			c.metadata(m)
			c.CheckStrings(m.block, m.Node)
			c.Rest(m.block, m.Node)
		case m.merged:
			c.Converted++
		case c.grantsNothing(m):
			c.Info(nil, m.Node, "%s is left out: its role has no rules.", m)
		case m.kind == "RoleBinding" || m.kind == "ClusterRoleBinding":
			c.Lost(nil, m.Node, "%s is not translated: %s.", m, granted)
		case unneeded[m.kind] != "":
			c.Info(nil, m.Node, "%s is left out: %s.", m, unneeded[m.kind])
		case len(m.Unread()) > 0:
			c.Lost(nil, m.Node, "%s is not translated: Berth has no equivalent for this kind.", m)
		}
	}
}

// grantsNothing reports whether a manifest is a binding to a role of the input that has no rules.
func (c *converter) grantsNothing(m *manifest) bool {
	ref := m.Get("roleRef")
	if ref == nil {
		return false
	}
	of := id{ref.Get("kind").Peek(), m.namespace, ref.Get("name").Peek()}
	if of.kind == "ClusterRole" {
		of.namespace = ""
	}
	role := c.node(of)
	return role != nil && len(role.Get("rules").Items()) == 0 && role.Get("aggregationRule") == nil
}
