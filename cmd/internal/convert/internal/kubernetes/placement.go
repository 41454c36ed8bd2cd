package kubernetes

import (
	"cmp"
	"slices"
	"strings"

	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// attributes has Berth's names of well-known node labels.
var attributes = map[string]string{
	"kubernetes.io/os": "os", "beta.kubernetes.io/os": "os", "kubernetes.io/arch": "arch", "beta.kubernetes.io/arch": "arch",
	"kubernetes.io/hostname": "node", "metadata.name": "node", "topology.kubernetes.io/zone": "zone", "failure-domain.beta.kubernetes.io/zone": "zone",
}

func attributeOf(label string) string { return cmp.Or(attributes[label], label) }

var operators = map[string]string{"In": "in", "NotIn": "not_in", "Exists": "exists", "DoesNotExist": "not_exists", "Gt": ">", "Lt": "<"}

const (
	required  = "requiredDuringSchedulingIgnoredDuringExecution"
	preferred = "preferredDuringSchedulingIgnoredDuringExecution"
)

// placement translates everything that decides on the pod's node.
func (p *pod) placement() {
	s := p.spec
	var needs draft.Map
	for _, l := range s.Get("nodeSelector").Entries() {
		p.constraint(l, attributeOf(l.Key), "in", []string{l.Text()}, 0, &needs)
	}
	if node := s.Get("nodeName"); node != nil && p.w.Get("status") == nil { // in an export, the scheduler has set it
		p.constraint(node, "node", "in", []string{node.Peek()}, 0, &needs)
	}
	s.Ignore("nodeName")
	p.nodeAffinity(s.Get("affinity", "nodeAffinity"), &needs)
	p.antiAffinity(s.Get("affinity", "podAntiAffinity"))
	if affinity := s.Get("affinity", "podAffinity"); affinity.Get(required) != nil {
		p.Differs(p.Block, affinity, "Berth has no pod affinity. Pods that share a volume run on its node; for others, add the same constraint to both.")
		affinity.Done()
	} else if affinity.Get(preferred) != nil {
		p.Info(p.Block, affinity, "The preferred pod affinity is left out.")
	}
	for _, n := range s.Get("topologySpreadConstraints").Items() {
		b := p.Add("spread", "").Set("over", draft.Literal(attributeOf(n.Get("topologyKey").Text())))
		if n.Get("whenUnsatisfiable").Peek() == "DoNotSchedule" {
			p.Differs(b, n, "Berth prefers an even spread, but also places a pod if it cannot keep one.")
		}
		n.Done()
	}
	p.tolerations()
	p.priority()
	s.Get("schedulerName").OneOf("default-scheduler")
	p.NeedPods(p.w.replicas, needs)
}

// constraint adds a constraint, and notes in needs what a node must have to meet it.
func (p *pod) constraint(at *input.Node, attribute, operator string, values []string, prefer int, needs *draft.Map) {
	if attribute == "os" && operator == "in" && slices.Contains(values, "linux") { // all nodes run Linux
		return
	}
	b := p.Add("constraint", "").Set("attribute", draft.Literal(attribute))
	switch {
	case operator == "in" && len(values) == 1:
		b.Set("value", draft.Literal(values[0]))
	case (operator == ">" || operator == "<") && len(values) == 1:
		b.Set("operator", draft.Text(operator)).Set("value", draft.Literal(values[0]))
	default:
		b.Set("operator", draft.Text(operator)).Set("values", draft.Strings(values))
	}
	b.SetInt("prefer", prefer, 0)
	if prefer == 0 && (operator == "in" && len(values) > 0 || operator == "exists") {
		*needs = needs.With(attribute, draft.Literal(append(values, "true")[0]))
		if attribute != "arch" {
			p.Check(b, at, "The pod runs only on nodes whose %s matches. Make sure that your cluster has one.", attribute)
		}
	}
}

func (p *pod) nodeAffinity(affinity *input.Node, needs *draft.Map) {
	term := func(n *input.Node, prefer int) {
		for _, e := range slices.Concat(n.Get("matchExpressions").Items(), n.Get("matchFields").Items()) {
			if operator := operators[e.Get("operator").Peek()]; operator != "" {
				e.Ignore("operator")
				p.constraint(e, attributeOf(e.Get("key").Text()), operator, e.Get("values").Texts(), prefer, needs)
			}
		}
	}
	if terms := affinity.Get(required, "nodeSelectorTerms"); len(terms.Items()) > 0 {
		term(terms.Items()[0], 0)
		for _, other := range terms.Items()[1:] {
			p.Lost(p.Block, other, "All constraints of a pod must hold, so only the first of the alternative node selector terms is translated.")
		}
	}
	for _, n := range affinity.Get(preferred).Items() {
		term(n.Get("preference"), n.Get("weight").IntOr(1))
	}
}

func (p *pod) antiAffinity(affinity *input.Node) {
	avoid := func(term *input.Node, prefer int) {
		over := attributeOf(term.Get("topologyKey").Peek())
		if over != "node" && over != "zone" {
			return
		}
		sets, _ := alternatives(term.Get("labelSelector"))
		for _, labels := range sets {
			if len(labels) > 0 {
				b := p.Add("avoid", "").Set("labels", labels)
				if term.Ignore("topologyKey"); over != "node" {
					b.Set("over", draft.Text(over))
				}
				b.SetInt("prefer", prefer, 0)
			}
		}
		for _, n := range term.Get("namespaces").Items() {
			n.OneOf(p.w.namespace)
		}
	}
	for _, term := range affinity.Get(required).Items() {
		avoid(term, 0)
	}
	for _, n := range affinity.Get(preferred).Items() {
		avoid(n.Get("podAffinityTerm"), n.Get("weight").IntOr(1))
	}
}

var effects = map[string]draft.Text{"NoSchedule": "no_schedule", "PreferNoSchedule": "prefer_no_schedule", "NoExecute": "no_execute"}

func (p *pod) tolerations() {
	for _, n := range p.spec.Get("tolerations").Items() {
		if strings.HasPrefix(n.Get("key").Peek(), "node.kubernetes.io/") { // Berth has no taints for the conditions of nodes
			n.Done()
			continue
		}
		n.Get("operator").OneOf("Equal", "Exists")
		p.Add("tolerate", "").Set("key", draft.Literal(n.Get("key").Text())).Set("value", draft.Literal(n.Get("value").Text())).Set("effect", effects[n.Get("effect").Text()])
	}
}

// systemPriorities has the classes that every Kubernetes cluster has.
var systemPriorities = map[string]int{"system-cluster-critical": 2_000_000_000, "system-node-critical": 2_000_001_000}

// priority translates the priority class. An export also has its value and its policy in the pod.
func (p *pod) priority() {
	name, own := p.spec.Get("priorityClassName"), p.spec.Get("priority")
	class := p.node(id{"PriorityClass", "", name.Text()})
	if name.Peek() == "" && own == nil {
		class = p.defaultClass
	}
	priority, known := class.Get("value").Int()
	if !known {
		priority = own.IntOr(systemPriorities[name.Peek()])
	}
	policy := cmp.Or(p.spec.Get("preemptionPolicy"), class.Get("preemptionPolicy"))
	p.spec.Ignore("priority", "preemptionPolicy")
	p.SetInt("priority", max(priority, 0), 0)
	switch at := cmp.Or(name, own, class.Get("globalDefault")); {
	case !known && priority == 0 && name.Peek() != "":
		p.Check(p.Block, at, "The PriorityClass %s is not in the input. Set priority to its value, and preempt = true unless its preemptionPolicy is Never.", name.Peek())
	case priority < 0:
		p.Lost(p.Block, at, "Berth has no negative priorities, so pods without a priority do not preempt this one.")
	case priority > 0 && policy.Peek() != "Never":
		p.Set("preempt", draft.True)
		p.Check(p.Block, at, "The pod preempts only within its namespace, unless an administrator gives that a max_priority of at least %d.", priority)
	}
}

// priorityClass records the class of the pods that name none. Of several defaults, Kubernetes takes the lowest.
func (c *converter) priorityClass(m *manifest) {
	if m.Get("globalDefault").True() && (c.defaultClass == nil || m.Get("value").IntOr(0) < c.defaultClass.Get("value").IntOr(0)) {
		c.defaultClass = m.Node
	}
}
