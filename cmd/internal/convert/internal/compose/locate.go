package compose

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// origin is a place in a file from which a merged value may come.
type origin struct {
	*input.Node
	raw string // of a scalar, or what follows the = in an element NAME=VALUE
}

func originOf(n *input.Node) origin { return origin{n, n.Peek()} }

// keyValueLists are the keys whose mappings may also be written as lists of NAME=VALUE.
var keyValueLists = []string{"environment", "labels", "annotations", "sysctls", "args"}

// locate sets the project's root to the merged model. Each node gets the line that it comes from.
// The model is compose-go's, which has no type for it.
func (p *project) locate(model map[string]any) {
	var docs []origin
	services := map[string][]origin{}
	for _, f := range p.inPrecedence() {
		for _, doc := range slices.Backward(f.Documents) {
			docs = append(docs, originOf(doc))
			for _, service := range doc.Get("services").Entries() {
				for in, n := f, service; n != nil; in, n = p.base(in, n) {
					services[service.Key] = append(services[service.Key], originOf(n))
				}
			}
		}
	}
	l := locator{p, services}
	p.root = &input.Node{Kind: input.Mapping, File: p.Files[0].Name, Line: 1}
	l.fillMapping(p.root, model, docs)
}

type locator struct {
	*project
	services map[string][]origin
}

// add adds a value of the model. from has its possible origins, the most likely first.
func (l locator) add(parent *input.Node, key string, value any, from []origin) {
	if list, ok := value.([]any); ok && slices.Contains(keyValueLists, key) {
		value = asMapping(list)
	}
	if digits, ok := value.(string); ok && key == "mode" && digits != "" && onlyDigits(digits) != "" && slices.Contains([]string{"configs", "secrets"}, cmp.Or(parent.Parent, parent).Key) {
		value = "0" + digits // Compose reads a string as an octal number.
	}
	kind, text := input.Scalar, ""
	mapping, isMapping := value.(map[string]any)
	switch v := reflect.ValueOf(value); {
	case value == nil:
		kind = input.Null
	case isMapping:
		kind = input.Mapping
	case v.Kind() == reflect.Slice:
		kind = input.List
	case v.Kind() == reflect.Pointer: // options of a short form, as a struct
		kind, mapping = input.Mapping, structFields(v.Elem())
	default:
		text = fmt.Sprint(value)
	}
	n := parent.Add(key, kind, withSlashes(parent, key, text))
	if len(from) > 0 {
		n.File, n.Line = from[0].File, from[0].Line
		if raw := from[0].raw; strings.Contains(raw, "$") && (kind != input.Scalar || l.resolve(raw) == text) {
			if t, _ := parseTemplate(raw); len(t.names()) > 0 {
				l.templates[n] = t
			}
		}
	}
	switch kind {
	case input.Mapping:
		l.fillMapping(n, mapping, from)
	case input.List:
		l.fillList(n, reflect.ValueOf(value), from)
	}
}

// pathKey matches the keys whose values are paths on Docker's machine.
var pathKey = regexp.MustCompile(`^(services\..+\.(volumes\.source|env_file\.(path)?|build\.(context|dockerfile))|(secrets|configs)\..+\.file|volumes\..+\.driver_opts\.device)$`)

// withSlashes replaces the separators of a path that was written for Windows, except for that of a network share.
func withSlashes(parent *input.Node, key, text string) string {
	if strings.Index(text, `\`) <= 0 || path.IsAbs(text) || !pathKey.MatchString(parent.Path()+"."+key) {
		return text
	}
	return strings.ReplaceAll(text, `\`, "/")
}

func asMapping(list []any) map[string]any {
	out := map[string]any{}
	for _, item := range list {
		if name, value, ok := strings.Cut(fmt.Sprint(item), "="); ok {
			out[name] = value
		} else {
			out[name] = nil
		}
	}
	return out
}

// structFields returns the fields of a struct that are set, by their names in YAML.
func structFields(v reflect.Value) map[string]any {
	out := map[string]any{}
	for i := 0; v.Kind() == reflect.Struct && i < v.NumField(); i++ {
		if name, _, _ := strings.Cut(v.Type().Field(i).Tag.Get("yaml"), ","); !v.Field(i).IsZero() {
			out[name] = v.Field(i).Interface()
		}
	}
	return out
}

// fillMapping adds the entries in the order in which they are written.
func (l locator) fillMapping(n *input.Node, mapping map[string]any, from []origin) {
	origins, position := map[string][]origin{}, map[string]int{}
	for _, f := range slices.Backward(from) {
		note := func(key string, o origin) {
			if origins[key] = slices.Insert(origins[key], 0, o); position[key] == 0 {
				position[key] = len(position) + 1
			}
		}
		for _, e := range f.Entries() {
			note(e.Key, originOf(e))
		}
		if f.Is(input.List) {
			for _, item := range f.Items() {
				name, value, _ := strings.Cut(item.Peek(), "=")
				note(l.resolve(name), origin{item, value})
			}
		}
	}
	if n.Key == "services" && n.Parent == l.root {
		origins = l.services
	}
	for _, key := range slices.SortedFunc(maps.Keys(mapping), func(a, b string) int { return cmp.Or(position[a]-position[b], cmp.Compare(a, b)) }) {
		l.add(n, key, mapping[key], origins[key])
	}
}

// fillList adds the elements. A scalar is found by its value, and the long form of a port, mount or file by
// what identifies it.
func (l locator) fillList(n *input.Node, list reflect.Value, from []origin) {
	origins := map[string][]origin{}
	for _, f := range from {
		for _, item := range f.Items() {
			for _, word := range l.identifiers(item) {
				origins[word] = append(origins[word], originOf(item))
			}
		}
	}
	for i := range list.Len() {
		value := list.Index(i).Interface()
		word := fmt.Sprint(value)
		if m, ok := value.(map[string]any); ok {
			for _, key := range []string{"source", "path", "target"} {
				if m[key] != nil && origins[path.Clean(fmt.Sprint(m[key]))] != nil {
					word = path.Clean(fmt.Sprint(m[key]))
				}
			}
		}
		found := origins[word]
		if len(found) > 1 { // equal elements come in their order
			origins[word] = found[1:]
		}
		l.add(n, "", value, found[:min(len(found), 1)])
	}
}

func (l locator) identifiers(item *input.Node) []string {
	if item.Is(input.Mapping) {
		return []string{path.Clean(l.resolve(cmp.Or(item.Get("target"), item.Get("path"), item.Get("source")).Peek()))}
	}
	text := l.resolve(item.Peek())
	out := []string{text}
	fields := strings.Split(strings.TrimSuffix(strings.TrimSuffix(text, "/tcp"), "/udp"), ":")
	for _, field := range fields[min(1, len(fields)-1):] {
		if field = path.Clean(field); !slices.Contains(out, field) {
			out = append(out, field)
		}
	}
	return out
}
