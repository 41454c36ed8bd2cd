package kubernetes

import (
	"regexp"
	"slices"
	"strings"
)

// generatedKinds are only ever written by Kubernetes' controllers.
var generatedKinds = []string{"Event", "ControllerRevision", "Lease", "PodMetrics"}

var memberClaim = regexp.MustCompile(`^(.+)-\d+$`)

// leaveOut marks the objects that must not be translated although their kind is known: Helm's tests, and
// what an export by kubectl has besides the objects that were applied.
func (c *converter) leaveOut() {
	templates := map[id]bool{}
	for _, m := range c.ofKinds("StatefulSet") {
		for _, t := range m.Get("spec", "volumeClaimTemplates").Items() {
			templates[id{"PersistentVolumeClaim", m.namespace, t.Get("metadata", "name").Peek() + "-" + m.name}] = true
		}
	}
	for _, m := range c.all {
		hooks := m.hooks()
		member := memberClaim.FindStringSubmatch(m.name)
		m.leftOut = true
		switch last := c.byID[m.id]; {
		case last != m:
			c.Lost(nil, m.Node, "%s is declared again in %s:%d, and only that one is translated.", m, last.File, last.Line)
		case len(hooks) > 0 && !slices.ContainsFunc(hooks, func(h string) bool { return !strings.HasPrefix(h, "test") }):
			c.Info(nil, m.Node, "%s is left out: it belongs to the tests of a Helm chart.", m)
		case c.isGenerated(m):
			c.Info(nil, m.Node, "%s is left out: Kubernetes or Helm has generated it.", m)
		case member != nil && templates[id{m.kind, m.namespace, member[1]}]:
			of := id{m.kind, m.namespace, member[1]}
			c.grown[of] = max(c.grown[of], quantity(m.Get("spec", "resources", "requests", "storage"), 1))
			c.Info(nil, m.Node, "%s is left out: the stateful set creates the volumes of its members. Their data is not copied.", m)
		default:
			m.leftOut = false
		}
	}
}

// hooks returns the events of a Helm release at which the object is created.
func (m *manifest) hooks() []string {
	return strings.FieldsFunc(m.Get("metadata", "annotations", "helm.sh/hook").Peek(), func(r rune) bool { return r == ',' || r == ' ' })
}

func (c *converter) isGenerated(m *manifest) bool {
	for _, ref := range m.Get("metadata", "ownerReferences").Items() {
		kind := ref.Get("kind").Peek()
		if builtIn[kind] != nil && c.byID[id{kind, m.namespace, ref.Get("name").Peek()}] != nil && m.kind != "PersistentVolumeClaim" {
			return true
		}
		if i := strings.LastIndex(ref.Get("name").Peek(), "-"); kind == "ReplicaSet" && i > 0 && c.byID[id{"Deployment", m.namespace, ref.Get("name").Peek()[:i]}] != nil {
			return true
		}
	}
	switch m.kind {
	case "Service":
		return m.name == "kubernetes" && m.namespace == "default"
	case "ConfigMap":
		return m.name == "kube-root-ca.crt"
	case "Secret":
		return m.Get("type").OneOf("kubernetes.io/service-account-token", "helm.sh/release.v1")
	case "Endpoints":
		return m.name == "kubernetes" || c.node(id{"Service", m.namespace, m.name}).Get("spec", "selector") != nil
	}
	return slices.Contains(generatedKinds, m.kind)
}
