package draft

import (
	"regexp"
	"slices"
	"strings"
)

// Kubernetes restarts a program until its database answers. Berth takes repeated crashes for a
// failed release, so the workloads that a workload connects to have to start before it.

// Mention is a host name in a text.
type Mention struct {
	Host string
}

var (
	userInfo = regexp.MustCompile(`//[^/@\s]*@`)
	hostWord = regexp.MustCompile(`[A-Za-z0-9][\w.-]*`)
	hostKey  = regexp.MustCompile(`(?i)host|addr|server|url|uri$|endpoint|seed|broker|connect|service|peer|upstream|backend|nodes`)
	// hostLead matches the end of the text before a host name that has no port.
	hostLead  = regexp.MustCompile(`(?i)(//|@|@tcp\(|\s-h\s*|(host|hostname|server|addr|address)["']?\s*[=:\s]\s*["']?|_pass\s+|nc\s+(-\w+\s+)+|nslookup\s+)$`)
	portAfter = regexp.MustCompile(`^:(\d{1,5})\b`)
)

// leadLength is how much of the text before a word hostLead sees.
const leadLength = 24

// Mentions finds the known host names in a text. key is the name of the environment variable that has the
// text, if any. A word counts only where a host is expected, because user names and databases are often
// named like services.
func Mentions(key, text string, known func(host string) bool) []Mention {
	var out []Mention
	if strings.Contains(text, "@") {
		text = userInfo.ReplaceAllString(text, "//")
	}
	for _, m := range hostWord.FindAllStringIndex(text, -1) {
		host, before, after := strings.ToLower(strings.TrimRight(text[m[0]:m[1]], ".")), text[max(0, m[0]-leadLength):m[0]], text[m[1]:]
		if !known(host) || strings.HasPrefix(after, "://") {
			continue
		}
		if portAfter.MatchString(after[:min(len(after), 8)]) || hostLead.MatchString(before) || hostKey.MatchString(key) && !strings.HasSuffix(before, "/") {
			out = append(out, Mention{host})
		}
	}
	return out
}

// Order decides which workloads wait for which. The zero value has no workloads.
type Order struct {
	vertices map[*Object]*vertex
	all      []*vertex
	stack    []*vertex
	visited  int
}

type vertex struct {
	*Object
	edges []edge
	// The state of Tarjan's algorithm. cycle is the same for workloads that need each other.
	index, low int
	cycle      *vertex
}

type edge struct {
	to       *vertex
	required bool
}

func (o *Order) vertex(x *Object) *vertex {
	if o.vertices == nil {
		o.vertices = map[*Object]*vertex{}
	}
	if o.vertices[x] == nil {
		o.vertices[x] = &vertex{Object: x}
		o.all = append(o.all, o.vertices[x])
	}
	return o.vertices[x]
}

// Require makes a workload wait for another.
func (o *Order) Require(from, to *Object) {
	v := o.vertex(from)
	v.edges = append(v.edges, edge{o.vertex(to), true})
}

// Prefer makes a workload wait for another, unless they need each other.
func (o *Order) Prefer(from, to *Object) {
	v := o.vertex(from)
	v.edges = append(v.edges, edge{o.vertex(to), false})
}

// Needs returns the workloads that one is known to need, directly or not, and itself.
func (o *Order) Needs(x *Object) map[*Object]bool {
	found := map[*Object]bool{x: true}
	for todo := []*vertex{o.vertex(x)}; len(todo) > 0; todo = todo[1:] {
		for _, e := range todo[0].edges {
			if !found[e.to.Object] {
				found[e.to.Object], todo = true, append(todo, e.to)
			}
		}
	}
	return found
}

// Resolve sets depends_on in the workloads.
func (o *Order) Resolve() {
	for _, v := range o.all {
		if v.index == 0 {
			o.visit(v)
		}
	}
	for _, v := range o.all {
		var waits []Code
		for _, e := range v.edges {
			if e.to != v && (e.required || e.to.cycle != v.cycle) {
				waits = append(waits, e.to.Address())
			}
		}
		slices.Sort(waits)
		var list List
		for _, w := range slices.Compact(waits) {
			list = append(list, w)
		}
		v.Set("depends_on", list)
	}
}

func (o *Order) visit(v *vertex) {
	o.visited++
	v.index, v.low = o.visited, o.visited
	below := len(o.stack)
	o.stack = append(o.stack, v)
	for _, e := range v.edges {
		if e.to.index == 0 {
			o.visit(e.to)
		}
		if e.to.cycle == nil {
			v.low = min(v.low, e.to.low)
		}
	}
	if v.low == v.index {
		for _, member := range o.stack[below:] {
			member.cycle = v
		}
		o.stack = o.stack[:below]
	}
}
