package input

import (
	"slices"
	"strconv"
	"strings"
)

// Kind is the shape of a node.
type Kind int

// The kinds of nodes.
const (
	Null Kind = iota
	Scalar
	Mapping
	List
)

// Node is a value of a file. All methods accept nil, which stands for a value that is absent.
type Node struct {
	Kind   Kind
	Key    string // in the mapping that holds it
	File   string
	Line   int
	Parent *Node

	text     string
	children []*Node
	byKey    map[string]*Node // only in large mappings
	read     bool
}

// indexedFrom is the size from which a mapping has an index.
const indexedFrom = 16

// Add appends a child at the same place in the file, and returns it.
func (n *Node) Add(key string, kind Kind, text string) *Node {
	c := &Node{Kind: kind, Key: key, File: n.File, Line: n.Line, Parent: n, text: text}
	n.children = append(n.children, c)
	switch {
	case n.byKey != nil:
		n.byKey[key] = c
	case n.Kind == Mapping && len(n.children) == indexedFrom:
		n.byKey = map[string]*Node{}
		for _, x := range n.children {
			n.byKey[x.Key] = x
		}
	}
	return c
}

// Entry returns the entry of a mapping, even if its value is null.
func (n *Node) Entry(key string) *Node {
	switch {
	case n == nil || n.Kind != Mapping:
		return nil
	case n.byKey != nil:
		return n.byKey[key]
	}
	if i := slices.IndexFunc(n.children, func(c *Node) bool { return c.Key == key }); i >= 0 {
		return n.children[i]
	}
	return nil
}

// Get follows keys through mappings. It returns nil for a null value.
func (n *Node) Get(keys ...string) *Node {
	for _, key := range keys {
		n = n.Entry(key)
	}
	if n == nil || n.Kind == Null {
		return nil
	}
	return n
}

// Is reports whether the node exists and is of a kind.
func (n *Node) Is(kind Kind) bool { return n != nil && n.Kind == kind }

// Entries returns the entries of a mapping in their order.
func (n *Node) Entries() []*Node {
	if !n.Is(Mapping) {
		return nil
	}
	return n.children
}

// Items returns the elements of a list. A scalar counts as a list of itself.
func (n *Node) Items() []*Node {
	switch {
	case n.Is(Scalar):
		return []*Node{n}
	case n.Is(List):
		return n.children
	}
	return nil
}

// Peek returns the text of a scalar without marking it as read.
func (n *Node) Peek() string {
	if n == nil {
		return ""
	}
	return n.text
}

// Text reads a scalar. Other nodes are empty, and stay unread.
func (n *Node) Text() string {
	if n.Is(Scalar) {
		n.read = true
	}
	return n.Peek()
}

// Texts reads a list of scalars.
func (n *Node) Texts() []string {
	var out []string
	for _, c := range n.Items() {
		if c.Is(Scalar) {
			out = append(out, c.Text())
		}
	}
	return out
}

// Int reads an integer. Any other value stays unread.
func (n *Node) Int() (int, bool) {
	i, err := strconv.ParseInt(n.Peek(), 0, 0)
	if err != nil {
		return 0, false
	}
	n.read = true
	return int(i), true
}

// IntOr reads an integer, or returns a default.
func (n *Node) IntOr(otherwise int) int {
	if i, ok := n.Int(); ok {
		return i
	}
	return otherwise
}

// True reads a bool, and reports whether it is true.
func (n *Node) True() bool { return n.bool() == 1 }

// False reads a bool, and reports whether it is false. An absent value is neither.
func (n *Node) False() bool { return n.bool() == -1 }

var bools = map[string]int{"true": 1, "yes": 1, "on": 1, "y": 1, "false": -1, "no": -1, "off": -1, "n": -1}

func (n *Node) bool() int {
	v := bools[strings.ToLower(n.Peek())]
	if v != 0 {
		n.read = true
	}
	return v
}

// OneOf reads a scalar only if it has one of the values, and reports whether it has.
func (n *Node) OneOf(values ...string) bool {
	if !n.Is(Scalar) || !slices.Contains(values, n.text) {
		return false
	}
	n.read = true
	return true
}

// Ignore marks the entries of these keys as irrelevant, with everything below them.
func (n *Node) Ignore(keys ...string) {
	for _, key := range keys {
		n.Entry(key).Done()
	}
}

// Done marks the node as read, with everything below it.
func (n *Node) Done() {
	if n != nil {
		n.read = true
	}
}

// IsRead reports whether the node itself has been read or marked.
func (n *Node) IsRead() bool { return n != nil && n.read }

// Unread returns the largest parts below the node of which nothing has been read. Null values and
// empty collections have nothing to read.
func (n *Node) Unread() []*Node {
	if n == nil || n.read {
		return nil
	}
	var out []*Node
	for _, c := range n.children {
		c.collectUnread(&out)
	}
	return out
}

// collectUnread appends the unread parts, and reports whether anything has been read.
func (n *Node) collectUnread(out *[]*Node) (read bool) {
	if n.read {
		return true
	}
	before := len(*out)
	for _, c := range n.children {
		read = c.collectUnread(out) || read
	}
	if n.Kind == Scalar || !read && len(*out) > before {
		*out = append((*out)[:before], n)
	}
	return read
}

// Walk calls a function for every scalar at or below the node, without reading it.
func (n *Node) Walk(visit func(*Node)) {
	if n.Is(Scalar) {
		visit(n)
	} else if n != nil {
		for _, c := range n.children {
			c.Walk(visit)
		}
	}
}

// Path returns the keys that lead from the document to the node, such as spec.ports.name. Elements
// of lists have no index, because the line identifies them.
func (n *Node) Path() string {
	var keys []string
	for ; n != nil; n = n.Parent {
		if n.Parent.Is(Mapping) {
			keys = append(keys, n.Key)
		}
	}
	slices.Reverse(keys)
	return strings.Join(keys, ".")
}
