package kubernetes

import (
	"cmp"
	"math"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

const (
	defaultUtilization = 80  // Kubernetes' CPU target for an autoscaler without metrics
	defaultWindow      = 300 // the stabilization window in seconds, in both Kubernetes and Berth

	// Berth's limits.
	longestWindow  = 31 * 24 * 3600
	maxUtilization = 10_000
	maxPods        = 1_000_000

	// legacyPrefix begins the annotations in which old API versions store the fields that they lack.
	legacyPrefix = "autoscaling.alpha.kubernetes.io/"
)

// scaler is the translation of one HorizontalPodAutoscaler.
type scaler struct {
	*converter
	m       *manifest
	w       *workload
	spec    *input.Node
	targets map[string]object.Utilization // by resource
}

// autoscaler translates a HorizontalPodAutoscaler of any API version to an autoscale block. If that is not
// possible, the workload keeps a fixed number of pods.
func (c *converter) autoscaler(m *manifest) {
	spec := m.Get("spec")
	ref := spec.Get("scaleTargetRef")
	target := id{ref.Get("kind").Peek(), m.namespace, ref.Get("name").Peek()}
	w := c.byName[target]
	least, most := spec.Get("minReplicas").IntOr(1), spec.Get("maxReplicas").IntOr(0)
	m.leftOut = true
	switch {
	case w == nil:
		c.Lost(nil, m.Node, "%s is not translated: its scaleTargetRef names no workload of the input.", m)
	case !w.isReplicated():
		c.Info(w.object.Block, m.Node, "%s is left out: Kubernetes cannot scale a %s either.", m, w.kind)
	case w.scaledBy != nil:
		c.Lost(w.object.Block, m.Node, "%s is not translated: %s scales the same workload. Combine their targets in one autoscale block.", m, w.scaledBy)
	case least < 0 || most < max(least, 1) || most > maxPods:
		c.Lost(w.object.Block, m.Node, "%s is not translated: maxReplicas must be a number from 1 to %d, and minReplicas from 0 to maxReplicas.", m, maxPods)
	case w.replicas == 0 && least > 0:
		c.Check(w.object.Block, m.Node, "%s is left out, because replicas: 0 suspends it. To start the workload, replace replicas with an autoscale block.", m)
	default:
		ref.Done()
		s := &scaler{converter: c, m: m, w: w, spec: spec, targets: map[string]object.Utilization{}}
		s.translate(max(least, 1), most)
	}
}

func (s *scaler) translate(least, most int) {
	w := s.w
	w.scaledBy, w.replicas = s.m, min(max(w.replicas, least), most)
	w.mostReplicas = w.replicas
	if name := s.exclusiveClaim(w); name != "" && w.replicas == 1 && most > 1 {
		s.Lost(w.object.Block, s.m.Node, "%s is not translated: the pod writes to the claim %s, which is not known to be ReadWriteMany. "+
			"If several pods may write to it, set shared = true in the volume and add an autoscale block.", s.m, name)
		return
	}
	if s.metrics(); len(s.targets) == 0 {
		s.Lost(w.object.Block, s.m.Node, "%s has no target that can be translated, so the number of pods is fixed. It ranged from %d to %d.", s.m, s.spec.Get("minReplicas").IntOr(1), most)
		return
	}
	b := w.object.Add("autoscale", "").Set("min", draft.Int(least)).Set("max", draft.Int(most))
	for _, resource := range []string{"cpu", "memory"} {
		if target := s.targets[resource]; target > 0 {
			b.Set(resource, draft.Text(target.String()))
		}
	}
	if n := s.spec.Get("minReplicas"); n.IntOr(1) == 0 {
		s.Lost(b, n, "min is 1, because a CPU or memory target needs a pod to measure.")
	}
	if w.replicas > least {
		s.Check(b, w.spec.Get("replicas"), "The workload starts with min pods instead of %d. Raise min if it needs more from the start.", w.replicas)
	}
	s.scaleUp(b, s.spec.Get("behavior", "scaleUp"))
	s.scaleDown(b, s.spec.Get("behavior", "scaleDown"))
	s.legacyAnnotation("behavior", "autoscaling/v1", "autoscaling/v2beta1")
	s.Rest(b, s.spec)
	w.autoscaled, w.replicas, w.mostReplicas = true, least, most
	s.m.leftOut, s.m.merged = false, true
}

// legacyAnnotation reports an annotation that stands for a field in some API versions, and returns whether it exists.
func (s *scaler) legacyAnnotation(field string, versions ...string) bool {
	n := s.m.Get("metadata", "annotations", legacyPrefix+field)
	if n == nil || !slices.Contains(versions, s.m.version) {
		return false
	}
	s.Lost(s.w.object.Block, n, "The annotation with the %s is not translated. Export the autoscaler as autoscaling/v2 instead.", field)
	return true
}

// metrics finds the targets.
func (s *scaler) metrics() {
	metrics, cpu := s.spec.Get("metrics").Items(), s.spec.Get("targetCPUUtilizationPercentage")
	if annotated := s.legacyAnnotation("metrics", "autoscaling/v1"); cpu != nil {
		s.target(cpu, "cpu", cpu.IntOr(0), nil)
	} else if len(metrics) == 0 && !annotated {
		s.target(s.spec.Get("scaleTargetRef"), "cpu", defaultUtilization, nil)
	}
	for _, n := range metrics {
		switch kind := n.Get("type"); {
		case kind.OneOf("Resource"):
			s.resourceMetric(n, n.Get("resource"))
		case kind.OneOf("ContainerResource"):
			source := n.Get("containerResource")
			if running, _ := s.w.containers(); len(running) == 1 && source.Get("container").OneOf(running[0].Get("name").Peek()) {
				s.resourceMetric(n, source)
			} else {
				s.Lost(s.w.object.Block, n, "The target for a single container is not translated, because Berth measures whole pods. Choose a cpu or memory target for the pod.")
			}
		case kind.OneOf("Pods", "Object", "External"):
			source := cmp.Or(n.Get("pods"), n.Get("object"), n.Get("external"))
			s.Lost(s.w.object.Block, n, "The metric %s is not translated: Berth has no metrics adapters. In the autoscale block, "+
				"add a prometheus block that queries its total, or use requests_per_second for the traffic of an ingress.", cmp.Or(source.Get("metric", "name"), source.Get("metricName")).Peek())
		default:
			s.Rest(s.w.object.Block, n)
		}
	}
}

// resourceMetric reads a target for CPU or memory. autoscaling/v2beta1 has no target key.
func (s *scaler) resourceMetric(metric, source *input.Node) {
	utilization := cmp.Or(source.Get("target", "averageUtilization"), source.Get("targetAverageUtilization"))
	value := cmp.Or(source.Get("target", "averageValue"), source.Get("targetAverageValue"))
	source.Get("target", "type").OneOf("Utilization", "AverageValue")
	s.target(metric, source.Get("name").Text(), utilization.IntOr(0), value)
}

// unitsOf has the resources that Berth scales by, with the smallest amounts that one unit of a quantity has.
var unitsOf = map[string]float64{"cpu": 1000, "memory": 1}

// target adds a target that is either a percentage of the request or an amount for each pod.
func (s *scaler) target(at *input.Node, resource string, utilization int, value *input.Node) {
	b := s.w.object.Block
	if unitsOf[resource] == 0 {
		s.Lost(b, at, "The target is not translated: its resource must be cpu or memory.")
		return
	}
	// Kubernetes relates the usage to the requests of the running containers, and Berth to the request of the pod,
	// which an init container can raise.
	running, initial := s.w.containers()
	ofRunning, incomplete := 0.0, false
	for _, n := range running {
		request := quantity(requestOf(n.Get("resources"), resource), unitsOf[resource])
		ofRunning, incomplete = ofRunning+float64(request), incomplete || request == 0
	}
	ofPod := ofRunning
	for _, n := range initial {
		ofPod = max(ofPod, float64(quantity(requestOf(n.Get("resources"), resource), unitsOf[resource])))
	}
	amount := float64(quantity(value, unitsOf[resource]))
	if value == nil {
		amount = ofRunning * float64(utilization) / 100
	}
	percent := math.Round(100 * amount / max(ofPod, 1))
	switch {
	case ofPod == 0 || ofRunning == 0 && value == nil:
		s.Lost(b, at, "The %[1]s target is not translated, because the containers have no %[1]s request. Add one, and set %[1]s in an autoscale block to a percentage of it.", resource)
		return
	case percent < 1 || percent > maxUtilization:
		s.Lost(b, at, "The %s target is not translated: it must be from 1%% to %d%% of the pod's request.", resource, maxUtilization)
		return
	case value != nil:
		s.Info(b, value, "The %s target of %s is now a percentage of the pod's request, so it changes with the request.", resource, value.Peek())
	case incomplete:
		s.Differs(b, at, "A container has no %s request. Kubernetes ignores the target then, but Berth applies it, and counts the usage of that container too.", resource)
	case ofPod > ofRunning:
		s.Info(b, at, "The %s target is a lower percentage for the same usage, because an init container raises the pod's request.", resource)
	}
	if target := object.Utilization(percent); s.targets[resource] == 0 || target < s.targets[resource] { // the lower one asks for more pods
		s.targets[resource] = target
	}
}

// scaleUp reports the rules that differ from Kubernetes' defaults, which an export states.
func (s *scaler) scaleUp(b *draft.Block, rules *input.Node) {
	if window := rules.Get("stabilizationWindowSeconds"); window.IntOr(0) > 0 {
		s.Lost(b, window, "Berth adds pods without a stabilization window. To ignore the load of starting pods, set warm_up.")
	}
	policies, selection := rules.Get("policies").Items(), rules.Get("selectPolicy")
	switch {
	case selection.OneOf("Disabled"):
		s.Lost(b, selection, "Berth cannot disable scaling up. Lower max instead.")
	case len(policies) == 0:
	case selection.OneOf("Min") || !slices.ContainsFunc(policies, allowsAll):
		s.Lost(b, rules.Get("policies"), "The policies for scaling up are not translated: Berth adds all pods that the load needs at once.")
	}
	rules.Ignore("policies", "selectPolicy")
}

func (s *scaler) scaleDown(b *draft.Block, rules *input.Node) {
	window := min(max(rules.Get("stabilizationWindowSeconds").IntOr(defaultWindow), 0), longestWindow)
	policies, selection := rules.Get("policies").Items(), rules.Get("selectPolicy")
	switch {
	case selection.OneOf("Disabled"):
		window = longestWindow
		s.Lost(b, selection, "Berth cannot disable scaling down, so scale_down_after has its highest value, which is 31 days.")
	case len(policies) == 0:
	case selection.OneOf("Min") && len(policies) > 1 || !slices.ContainsFunc(policies, allowsAll):
		s.Lost(b, rules.Get("policies"), "The policies for scaling down are not translated: after scale_down_after, Berth removes all spare pods at once.")
	}
	rules.Ignore("policies", "selectPolicy")
	b.Set("scale_down_after", seconds(window, defaultWindow))
}

// allowsAll reports whether a scaling policy allows at least as much as Kubernetes' default of 100% in 15 seconds.
func allowsAll(policy *input.Node) bool {
	return policy.Get("type").Peek() == "Percent" && policy.Get("value").IntOr(0) >= 100 && policy.Get("periodSeconds").IntOr(0) <= 15
}
