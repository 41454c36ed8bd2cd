package hcl

import (
	"encoding"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/zclconf/go-cty/cty"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

func newTestNode(name string) *object.Node {
	n := &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: name}}
	n.Status = object.NodeStatus{Condition: object.NodeReady, Pods: testPods, EnforcesLeases: true}
	_ = n.Status.CPU.UnmarshalText([]byte(testCPU)) // constants, checked by a test of this package
	_ = n.Status.Memory.UnmarshalText([]byte(testMemory))
	knowsFormat(n)
	return n
}

// knowsFormat gives a node the format of this release unless its attributes say otherwise: pods
// with newer fields do not fit on other nodes.
func knowsFormat(n *object.Node) {
	if n.Status.Attributes[object.FormatAttribute] != "" {
		return
	}
	if n.Status.Attributes == nil {
		n.Status.Attributes = map[string]string{}
	}
	n.Status.Attributes[object.FormatAttribute] = strconv.Itoa(object.Format)
}

func (r *run) readTestNode(f *TestFile, k *syntax.Block, vars map[string]cty.Value) {
	src, name := k.Body.Src, k.Labels[0]
	if !labelForm.MatchString(name) {
		r.wrong(src, k.LabelsAt[0], "Invalid name", "The node %q is not a name: use lower-case letters, digits and hyphens, and at most 63 characters.", name)
		return
	}
	count, repeated := 1, false
	if a := k.Body.Attr("count"); a != nil {
		repeated = true
		count = r.testNumber(src, a, vars, 1, 1000)
	}
	for i := range count {
		n := newTestNode(name)
		if repeated {
			n.Name = fmt.Sprintf("%s-%d", name, i+1)
		}
		index := map[string]cty.Value{}
		if repeated {
			index["count"] = cty.ObjectVal(map[string]cty.Value{"index": cty.NumberIntVal(int64(i))})
		}
		before := len(r.diags)
		r.fillTestNode(n, k, vars, index)
		knowsFormat(n)
		if a := k.Body.Attr("master"); a != nil && r.testBool(src, a, vars, index) {
			f.Masters = append(f.Masters, n.Name)
		}
		if slices.ContainsFunc(f.Nodes, func(o *object.Node) bool { return o.Name == n.Name }) {
			r.wrong(src, k.Head, "Duplicate name", "There is a node %q already; the %s of node %q are called %s-1, %s-2 and so on.", n.Name, plural(count, "node"), name, name, name)
		}
		if f.Nodes = append(f.Nodes, n); len(r.diags) > before {
			return // the other nodes have the same mistakes
		}
	}
}

func (r *run) fillTestNode(n *object.Node, k *syntax.Block, vars, index map[string]cty.Value) {
	src := k.Body.Src
	n.Labels = map[string]string{}
	for i := range k.Body.Attrs {
		a := &k.Body.Attrs[i]
		var to encoding.TextUnmarshaler
		switch a.Name {
		case "count", "master":
		case "ingress":
			if r.testBool(src, a, vars, index) {
				n.Labels[object.LabelIngress] = "true"
			}
		case "pods":
			n.Status.Pods = r.testNumber(src, a, vars, 1, 1_000_000)
		case "zone":
			if text, ok := r.testText(src, a, vars, index); ok {
				n.Labels["zone"] = text
			}
		case "labels", "attributes":
			v, ok := r.testTexts(src, a, cty.Map(cty.String), vars, index)
			if !ok {
				continue
			}
			into := n.Labels
			if a.Name == "attributes" {
				n.Status.Attributes = map[string]string{}
				into = n.Status.Attributes
			}
			for it := v.ElementIterator(); it.Next(); {
				key, text := it.Element()
				into[key.AsString()] = text.AsString()
			}
		case "devices":
			n.Status.Devices = r.testDevices(src, a, vars, index)
		case "cpu":
			to = &n.Status.CPU
		case "memory":
			to = &n.Status.Memory
		default:
			r.wrong(src, a.NameAt, "Unknown attribute", "A node of a test has no attribute %q.%s", a.Name, diag.Hint(a.Name, testNodeNames, "There are: "+strings.Join(testNodeNames, ", ")+", and taint blocks."))
		}
		if to == nil {
			continue
		}
		if text, ok := r.testText(src, a, vars, index); ok {
			if err := to.UnmarshalText([]byte(text)); err != nil {
				r.wrong(src, a.ExprAt, "Invalid value", "%q: %v.", a.Name, err)
			}
		}
	}
	for i := range k.Body.Blocks {
		b := &k.Body.Blocks[i]
		if b.Kind != "taint" {
			r.wrong(src, b.Head, "Unknown block", "A node of a test has no block %q.%s", b.Kind, diag.Hint(b.Kind, []string{"taint"}, "There is taint."))
			continue
		}
		if !r.named(b, "taint") {
			continue
		}
		t := object.Taint{Key: b.Labels[0], Effect: "no_schedule"}
		for j := range b.Body.Attrs {
			a := &b.Body.Attrs[j]
			if !slices.Contains(testTaintNames, a.Name) {
				r.wrong(src, a.NameAt, "Unknown attribute", "A taint has no attribute %q.%s", a.Name, diag.Hint(a.Name, testTaintNames, "There are effect and value."))
				continue
			}
			text, ok := r.testText(src, a, vars, index)
			switch effects := []string{"no_schedule", "prefer_no_schedule", "no_execute"}; {
			case !ok:
			case a.Name == "value":
				t.Value = text
			case slices.Contains(effects, text):
				t.Effect = text
			default:
				r.wrong(src, a.ExprAt, "Invalid value", "A taint has no effect %q.%s", text, diag.Hint(text, effects, "There are: "+strings.Join(effects, ", ")+"."))
			}
		}
		n.Spec.Taints = append(n.Spec.Taints, t)
	}
}

// testDevices reads the devices of a node: paths of device files, and CDI names.
func (r *run) testDevices(src *syntax.Source, a *syntax.Attribute, vars, index map[string]cty.Value) (out object.NodeDevices) {
	v, ok := r.testTexts(src, a, cty.List(cty.String), vars, index)
	if !ok {
		return out
	}
	var names []string
	for _, e := range v.AsValueSlice() {
		names = append(names, e.AsString())
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		switch {
		case strings.HasPrefix(name, "/"):
			out.Paths = append(out.Paths, path.Clean(name))
		case !object.IsCDIName(name):
			r.wrong(src, a.ExprAt, "Invalid device", "%q is neither a path such as \"/dev/dri/card0\" nor a CDI name such as \"nvidia.com/gpu=0\".", name)
		case strings.HasSuffix(name, "="+object.AllDevices):
			out.Aliases = append(out.Aliases, name)
		default:
			out.Counted = append(out.Counted, name)
		}
	}
	return out
}

func (r *run) testNodes(f *TestFile, src *syntax.Source, a *syntax.Attribute, vars map[string]cty.Value) []string {
	v, ok := r.testTexts(src, a, cty.List(cty.String), vars, nil)
	if !ok {
		return nil
	}
	known := make([]string, len(f.Nodes))
	for i, n := range f.Nodes {
		known[i] = n.Name
	}
	var out []string
	for it := v.ElementIterator(); it.Next(); {
		_, e := it.Element()
		name := e.AsString()
		switch {
		case !slices.Contains(known, name):
			r.wrong(src, a.ExprAt, "No such node", "This test has no node %q.%s", name, diag.Hint(name, known, among(known)))
		case slices.Contains(out, name):
			r.wrong(src, a.ExprAt, "Named twice", "The node %q is listed twice.", name)
		default:
			out = append(out, name)
		}
	}
	if v.LengthInt() == 0 {
		r.wrong(src, a.ExprAt, "No nodes", "%s names no node. Remove the line, or name one of: %s.", a.Name, strings.Join(known, ", "))
	}
	return out
}
