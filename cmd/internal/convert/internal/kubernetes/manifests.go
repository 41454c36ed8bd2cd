package kubernetes

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// id identifies an object of the input.
type id struct{ kind, namespace, name string }

// manifest is one object of the input.
type manifest struct {
	*input.Node
	id
	group   string
	version string // with the group

	block   *draft.Block // what it has become, if anything
	merged  bool         // it has become part of another object, or needs no translation at all
	leftOut bool         // it has been reported already
}

func (m *manifest) String() string { return m.kind + " " + m.name }

// manifests is the input.
type manifests struct {
	all       []*manifest
	byID      map[id]*manifest
	namespace string // that of most objects
	// named has, by the object that they name, the manifests that supply a secret or attach a policy to a route.
	named map[id][]*manifest
}

// builtIn has the API groups of the kinds that are translated. A kind of the same name in another group,
// such as Knative's Service, is something else.
var builtIn = map[string][]string{
	"Namespace": {""}, "ConfigMap": {""}, "Secret": {""}, "PersistentVolumeClaim": {""}, "Pod": {""}, "Service": {""}, "ReplicationController": {""},
	"Deployment": {"apps", "extensions"}, "ReplicaSet": {"apps", "extensions"}, "DaemonSet": {"apps", "extensions"}, "StatefulSet": {"apps"},
	"Job": {"batch"}, "CronJob": {"batch"}, "Ingress": {"networking.k8s.io", "extensions"}, "NetworkPolicy": {"networking.k8s.io", "extensions"},
	"HTTPRoute": {gatewayGroup}, "Gateway": {gatewayGroup}, "HorizontalPodAutoscaler": {"autoscaling"}, "PodDisruptionBudget": {"policy"},
}

const gatewayGroup = "gateway.networking.k8s.io"

var clusterWide = []string{"Namespace", "PersistentVolume", "PriorityClass", "StorageClass", "ClusterRole", "ClusterRoleBinding", "ClusterIssuer"}

// IsManifest reports whether a document is a Kubernetes object, or a list of them.
func IsManifest(n *input.Node) bool {
	if n.Is(input.List) {
		return len(n.Items()) > 0 && IsManifest(n.Items()[0])
	}
	return n.Get("apiVersion").Is(input.Scalar) && n.Get("kind").Is(input.Scalar)
}

// KustomizeError is the error about a kustomization that was not built.
func KustomizeError(file string, line int) *input.Error {
	return &input.Error{Summary: "Unrendered kustomization", File: file, Line: line,
		Detail: "Berth converts manifests, not overlays. Render them first: kustomize build DIR | berth convert - --out DIR"}
}

// collect finds the objects in the documents.
func collect(documents []*input.Node, namespace string) (*manifests, error) {
	out := &manifests{byID: map[id]*manifest{}, named: map[id][]*manifest{}}
	for _, doc := range documents {
		if err := out.add(doc, nil); err != nil {
			return nil, err
		}
	}
	counts := map[string]int{}
	for _, m := range out.all {
		if m.namespace != "" {
			counts[m.namespace]++
		}
	}
	for _, ns := range slices.Sorted(maps.Keys(counts)) {
		if counts[ns] > counts[out.namespace] {
			out.namespace = ns
		}
	}
	if namespace == "" && len(counts) > 1 {
		namespace = "default"
	}
	namespace = cmp.Or(namespace, out.namespace, "default")
	for _, m := range out.all {
		if m.namespace == "" && !slices.Contains(clusterWide, m.kind) {
			m.namespace = namespace
		}
		out.byID[m.id] = m
		for _, target := range targetsOf(m) {
			out.named[target] = append(out.named[target], m)
		}
	}
	if len(counts) < 2 && counts[namespace] == 0 || out.namespace == "" {
		out.namespace = namespace
	}
	return out, nil
}

// add adds an object, or the items of a list. The items of a typed list have its kind.
func (ms *manifests) add(n, list *input.Node) error {
	kind, version := n.Get("kind").Text(), n.Get("apiVersion").Text()
	if kind == "" && list.Get("kind").Peek() != "List" {
		kind, version = strings.TrimSuffix(list.Get("kind").Peek(), "List"), list.Get("apiVersion").Peek()
	}
	items := n.Items()
	switch {
	case n.Is(input.List):
	case strings.HasSuffix(kind, "List") && n.Entry("items") != nil:
		items, list = n.Get("items").Items(), n
	case kind == "" || version == "":
		return n.Errorf("Not a Kubernetes object", "Every document needs the keys apiVersion and kind. Remove other text, such as the output of helm install.")
	case kind == "Kustomization":
		return KustomizeError(n.File, n.Line)
	default:
		return ms.addObject(n, kind, version)
	}
	for _, item := range items {
		item.Parent = nil // paths begin at the object
		if !item.Is(input.Mapping) {
			return item.Errorf("Not a Kubernetes object", "Every item of a list needs the keys apiVersion and kind.")
		}
		if err := ms.add(item, list); err != nil {
			return err
		}
	}
	return nil
}

func (ms *manifests) addObject(n *input.Node, kind, version string) error {
	meta := n.Get("metadata")
	m := &manifest{Node: n, version: version, id: id{kind, meta.Get("namespace").Text(), cmp.Or(meta.Get("name").Text(), strings.TrimRight(meta.Get("generateName").Text(), "-"))}}
	if group, _, ok := strings.Cut(version, "/"); ok {
		m.group = group
	}
	if groups := builtIn[kind]; groups != nil && !slices.Contains(groups, m.group) {
		m.kind = kind + "." + m.group
	}
	switch {
	case input.IsHelmTemplate(m.name + " " + m.namespace):
		return input.HelmError(meta.File, meta.Line)
	case m.name == "":
		return n.Errorf("Missing name", "This %s has no metadata.name.", kind)
	case m.namespace != "" && !object.IsName(m.namespace):
		return meta.Get("namespace").Errorf("Invalid namespace", "The name of a namespace has lower-case letters, digits and hyphens.")
	}
	ms.all = append(ms.all, m)
	return nil
}

// targetsOf returns the objects that a manifest supplies or restricts.
func targetsOf(m *manifest) []id {
	spec := m.Get("spec")
	secret := func(name *input.Node) []id { return []id{{"Secret", m.namespace, cmp.Or(name.Peek(), m.name)}} }
	switch m.kind {
	case "SealedSecret":
		return secret(spec.Get("template", "metadata", "name"))
	case "ExternalSecret":
		return secret(spec.Get("target", "name"))
	case "Certificate":
		return secret(spec.Get("secretName"))
	}
	var out []id
	for _, ref := range slices.Concat([]*input.Node{spec.Get("targetRef")}, spec.Get("targetRefs").Items()) {
		if ref != nil {
			out = append(out, id{ref.Get("kind").Peek(), m.namespace, ref.Get("name").Peek()})
		}
	}
	return out
}

// ofKinds returns the manifests of some kinds that have not been left out.
func (ms *manifests) ofKinds(kinds ...string) []*manifest {
	var out []*manifest
	for _, m := range ms.all {
		if !m.leftOut && !m.merged && slices.Contains(kinds, m.kind) {
			out = append(out, m)
		}
	}
	return out
}

// namedBy returns the first manifest of a kind that names an object, or nil.
func (ms *manifests) namedBy(kind string, target id) *manifest {
	if i := slices.IndexFunc(ms.named[target], func(m *manifest) bool { return m.kind == kind }); i >= 0 {
		return ms.named[target][i]
	}
	return nil
}

// node returns the document of an object, or nil.
func (ms *manifests) node(of id) *input.Node {
	if m := ms.byID[of]; m != nil {
		return m.Node
	}
	return nil
}
