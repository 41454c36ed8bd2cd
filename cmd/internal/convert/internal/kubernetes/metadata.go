package kubernetes

import (
	"regexp"
	"slices"

	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

const namespaceNameLabel = "kubernetes.io/metadata.name"

var (
	// toolLabel matches the labels that only say which tool or controller has written an object.
	toolLabel = regexp.MustCompile(`^(helm\.sh/chart|chart|heritage|app\.kubernetes\.io/(managed-by|version)|pod-template-hash|controller-revision-hash|(batch\.kubernetes\.io/)?controller-uid|(argocd\.argoproj|kustomize\.toolkit\.fluxcd|helm\.toolkit\.fluxcd)\.io/.*)$`)
	// groupingLabel matches the labels that say which application an object belongs to, as its stack does in Berth.
	groupingLabel = regexp.MustCompile(`^(app|release|component|k8s-app|app\.kubernetes\.io/.*)$`)
	// toolAnnotation matches the bookkeeping of tools. Checksums restart pods after a change of their
	// configuration, which Berth does by itself.
	toolAnnotation = regexp.MustCompile(`(?i)checksum|last-applied|/(original|applied)(-diff.*)?$|^((meta\.)?helm\.sh|(kubectl|deployment|pv|volume|volume\.beta|batch|config)\.kubernetes\.io|deprecated\.daemonset\.template\.generation|argocd\.argoproj\.io|reloader\.stakater\.com|kompose\.)|^kubernetes\.io/change-cause$`)
	// injection matches the annotations and labels with which a webhook changes pods.
	injection = regexp.MustCompile(`^(sidecar\.istio\.io/inject|istio-injection|linkerd\.io/inject|vault\.hashicorp\.com/agent-inject|consul\.hashicorp\.com/connect-inject|dapr\.io/enabled|k8s\.v1\.cni\.cncf\.io/networks)$`)
)

// metadata translates what is left of an object's metadata.
func (c *converter) metadata(m *manifest) {
	m.Ignore("status")
	meta := m.Get("metadata")
	meta.Ignore("creationTimestamp", "generation", "resourceVersion", "uid", "selfLink", "managedFields", "ownerReferences", "finalizers", "generateName")
	var labels draft.Map
	for _, l := range meta.Get("labels").Entries() {
		c.injected(m.block, l)
		if toolLabel.MatchString(l.Key) || l.Key == namespaceNameLabel || m.kind != "Namespace" && groupingLabel.MatchString(l.Key) || m.kind == "Pod" {
			l.Done()
		} else {
			labels = append(labels, draft.Pair{Key: l.Key, Value: draft.Literal(l.Text())})
		}
	}
	if a := meta.Get("annotations"); m.kind == "Secret" && slices.ContainsFunc(a.Entries(), func(n *input.Node) bool { return !toolAnnotation.MatchString(n.Key) }) {
		c.Info(m.block, a, "The annotations of a secret are left out, because tools copy its data into them.")
		for _, n := range a.Entries() {
			n.Done()
		}
	}
	m.block.Set("labels", labels).Set("annotations", c.annotations(m.block, meta.Get("annotations")))
}

// annotations returns the annotations that have not been translated to something else. Berth stores
// them, but no tool acts on them.
func (c *converter) annotations(b *draft.Block, n *input.Node) draft.Map {
	var out draft.Map
	for _, a := range n.Entries() {
		if toolAnnotation.MatchString(a.Key) {
			a.Done()
		}
		if c.injected(b, a); !a.IsRead() && a.Is(input.Scalar) {
			out = append(out, draft.Pair{Key: a.Key, Value: draft.Literal(a.Text())})
		}
	}
	if len(out) > 0 {
		c.Info(b, n, "The annotations are kept as metadata. Tools that act on them in Kubernetes do not see them.")
	}
	return out
}

func (c *converter) injected(b *draft.Block, n *input.Node) {
	if injection.MatchString(n.Key) && n.Peek() != "false" && n.Peek() != "disabled" {
		c.Lost(b, n, "%s has no effect: Berth has no webhooks that add sidecars or networks to pods.", n.Key)
	}
}

// stringMap reads a mapping of scalars.
func stringMap(n *input.Node) draft.Map {
	var out draft.Map
	for _, e := range n.Entries() {
		out = append(out, draft.Pair{Key: e.Key, Value: draft.Literal(e.Text())})
	}
	return out
}
