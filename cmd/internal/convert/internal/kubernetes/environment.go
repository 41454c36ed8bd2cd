package kubernetes

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// environment has the variables of a container, by which $(NAME) is expanded.
type environment struct {
	*pod
	container *draft.Block
	variables draft.Map
	index     map[string]int        // into variables
	static    map[string]draft.Text // those with a constant value, which probes can use
	sources   []envSource
}

// envSource is an entry of envFrom.
type envSource struct {
	*content
	prefix string
}

func (p *pod) environment(b *draft.Block, container *input.Node) *environment {
	e := &environment{pod: p, container: b, index: map[string]int{}, static: map[string]draft.Text{}}
	for _, n := range container.Get("envFrom").Items() {
		kind, attribute, ref := "ConfigMap", "config_map", n.Get("configMapRef")
		if ref == nil {
			kind, attribute, ref = "Secret", "secret", n.Get("secretRef")
		}
		if x := p.content(kind, p.w.namespace, ref.Get("name"), ref.Get("optional").True()); x != nil {
			e.readAll(x, attribute, n)
			e.sources = append(e.sources, envSource{x, n.Get("prefix").Peek()})
		}
	}
	e.linkServices(container)
	if p.w.spec.Get("completionMode").Peek() == "Indexed" {
		e.set("JOB_COMPLETION_INDEX", draft.Insert("self.index"))
	}
	for _, n := range container.Get("env").Items() {
		name := n.Get("name").Text()
		if from := n.Get("valueFrom"); from != nil {
			if value, ok := e.valueFrom(name, from); ok {
				e.set(name, value)
			}
			continue
		}
		value := p.ConcealEnv(p.w.object, name, expand(n.Get("value").Text(), e.lookup))
		if !strings.Contains(n.Get("value").Peek(), "$(") {
			e.static[name] = value
		}
		e.set(name, value)
	}
	return e
}

// readAll makes a variable of every key. env_from refuses binary values, so with those it lists the other keys.
func (e *environment) readAll(x *content, attribute string, n *input.Node) {
	prefix := n.Get("prefix").Text()
	if !slices.ContainsFunc(x.keys, func(key string) bool { return !draft.IsString(x.values[key]) }) {
		e.container.Add("env_from", "").Set(attribute, x.whole()).Set("prefix", draft.Literal(prefix))
		return
	}
	for _, key := range x.keys {
		if draft.IsString(x.values[key]) {
			x.use(key, false)
			e.set(prefix+key, draft.Insert(x.Ref("data").Index(key)))
		} else {
			e.Differs(e.container, n, "The key %s is binary, so it is not an environment variable. Mount it as a file.", key)
		}
	}
}

func (e *environment) set(name string, value draft.Text) {
	if i, ok := e.index[name]; ok {
		e.variables[i].Value = value
		return
	}
	e.index[name], e.variables = len(e.variables), append(e.variables, draft.Pair{Key: name, Value: value})
}

// maxExpanded bounds the text that one reference inserts, because variables that double each other grow
// exponentially. Linux has this limit for one variable.
const maxExpanded = 128 << 10

var variableName = regexp.MustCompile(`^[A-Z_][A-Z0-9_]*$`)

func (e *environment) lookup(name string) (draft.Text, bool) {
	if i, ok := e.index[name]; ok {
		value, _ := e.variables[i].Value.(draft.Text)
		return value, len(value) <= maxExpanded
	}
	for i := len(e.sources) - 1; i >= 0; i-- {
		s := e.sources[i]
		// If the input lacks the keys, a name in capitals is one of them, and other names are commands of a shell.
		if key, ok := strings.CutPrefix(name, s.prefix); ok && (s.has(key) || s.absent && variableName.MatchString(name)) {
			s.use(key, false)
			return draft.Insert(s.Ref("data").Index(key)), true
		}
	}
	return "", false
}

// expand replaces $(NAME) as the kubelet does: $$ is one $, and unknown names stay for a shell.
func expand(text string, lookup func(string) (draft.Text, bool)) draft.Text {
	var out strings.Builder
	for {
		before, after, found := strings.Cut(text, "$")
		if out.WriteString(string(draft.Literal(before))); !found {
			return draft.Text(out.String())
		}
		insert := draft.Text("$")
		if text = strings.TrimPrefix(after, "$"); strings.HasPrefix(after, "(") {
			name, rest, closed := strings.Cut(after[1:], ")")
			if !closed {
				return draft.Text(out.String()) + draft.Literal("$"+strings.ReplaceAll(after, "$$", "$"))
			}
			value, known := lookup(name)
			if insert, text = value, rest; !known {
				insert = draft.Literal("$(" + name + ")")
			}
		}
		out.WriteString(string(insert))
	}
}

// words reads a command or its arguments.
func (e *environment) words(n *input.Node) draft.List {
	return e.expandAll(n.Texts(), e.lookup)
}

// probeWords reads the command of a probe.
func (e *environment) probeWords(n *input.Node) draft.List {
	return e.expandAll(n.Texts(), func(name string) (draft.Text, bool) { value, ok := e.static[name]; return value, ok })
}

func (e *environment) expandAll(texts []string, lookup func(string) (draft.Text, bool)) draft.List {
	words := make([]draft.Text, len(texts))
	for i, text := range texts {
		words[i] = expand(text, lookup)
	}
	return e.ConcealWords(e.w.object, words)
}

// fields has the placeholders for the fields of the downward API.
var fields = map[string]draft.Code{
	"metadata.name": "self.name", "spec.nodeName": "self.node", "status.podIP": "self.address", "status.podIPs": "self.address",
	"status.hostIP": "self.node_address", "status.hostIPs": "self.node_address",
	"metadata.labels['statefulset.kubernetes.io/pod-name']":            "self.name",
	"metadata.labels['apps.kubernetes.io/pod-index']":                  "self.index",
	"metadata.annotations['batch.kubernetes.io/job-completion-index']": "self.index",
}

var metadataField = regexp.MustCompile(`^metadata\.(labels|annotations)\['(.+)'\]$`)

// valueFrom returns the value of a variable that has a source.
func (e *environment) valueFrom(name string, from *input.Node) (draft.Text, bool) {
	for _, source := range [][2]string{{"configMapKeyRef", "ConfigMap"}, {"secretKeyRef", "Secret"}} {
		if ref := from.Get(source[0]); ref != nil {
			key, optional := ref.Get("key").Text(), ref.Get("optional").True()
			x := e.content(source[1], e.w.namespace, ref.Get("name"), optional)
			if !x.use(key, optional) {
				return "", false
			}
			return draft.Insert(x.Ref("data").Index(key)), true
		}
	}
	field := from.Get("fieldRef", "fieldPath").Peek()
	value := e.field(field)
	if ref := from.Get("resourceFieldRef"); ref != nil {
		field = ref.Get("resource").Peek()
		value, _ = e.resourceField(ref)
	}
	if value == "" {
		e.Lost(e.container, from, "The variable %s is not set: Berth has no value for %s.", name, cmp.Or(field, "its source"))
	}
	from.Ignore("fieldRef")
	return value, value != ""
}

func (e *environment) field(path string) draft.Text {
	switch m := metadataField.FindStringSubmatch(path); {
	case fields[path] != "":
		return draft.Insert(fields[path])
	case m != nil && e.w.kind == "Job" && strings.TrimPrefix(m[2], "batch.kubernetes.io/") == "job-name":
		return draft.Literal(e.w.object.Name)
	case m != nil:
		return draft.Literal(e.w.template.Get("metadata", m[1], m[2]).Peek())
	case path == "metadata.namespace" && e.w.namespace == e.Config.Namespace:
		return draft.Insert("berth.namespace")
	case path == "metadata.namespace":
		return draft.Literal(e.w.namespace)
	case path == "spec.serviceAccountName":
		return draft.Literal(cmp.Or(e.spec.Get("serviceAccountName").Peek(), "default"))
	}
	return ""
}

// resourceField returns a request or limit. Without a value in the manifest, only a limit in whole units
// has a placeholder.
func (e *environment) resourceField(ref *input.Node) (draft.Text, bool) {
	container := ref.Parent.Parent.Parent.Parent
	if name := ref.Get("containerName").Peek(); name != "" && name != container.Get("name").Peek() {
		return "", false
	}
	bound, resource, _ := strings.Cut(ref.Get("resource").Peek(), ".")
	unit := quantity(ref.Get("divisor"), 1000)
	if unit == 0 {
		unit = 1000
	}
	var value draft.Text
	switch stated := container.Get("resources", bound, resource); {
	case resource != "cpu" && resource != "memory":
		return "", false
	case bound == "limits" && unit == 1000:
		value = draft.Insert(draft.Code("self." + map[string]string{"cpu": object.SelfCPULimit, "memory": object.SelfMemoryLimit}[resource]))
	case stated != nil:
		value = draft.Text(draft.Int(int((quantity(stated, 1000) + unit - 1) / unit)))
	default:
		return "", false
	}
	ref.Done()
	return value, true
}
