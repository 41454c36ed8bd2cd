package state

import (
	"strings"
	"unique"

	"github.com/berthdev/berth/cluster/object"
)

// link is an entry of an index that leads from one reference to another.
type link struct{ from, to packedRef }

func newLink(from, to object.Ref) link { return link{pack(from), pack(to)} }

// firstLink returns a position before all links from a reference.
func firstLink(from object.Ref) link { return link{pack(from), zeroRef} }

// less groups the links of one object, in the order of references. The order of the groups does not
// matter: it compares names first, since these differ soonest.
func (a link) less(b link) bool {
	switch c := strings.Compare(a.from.name, b.from.name); {
	case c != 0:
		return c < 0
	case a.from.scope != b.from.scope:
		return a.from.ref().Compare(b.from.ref()) < 0
	case a.to.scope != b.to.scope:
		return a.to.ref().Compare(b.to.ref()) < 0
	}
	return a.to.name < b.to.name
}

// packedRef is a reference in half the memory. Each pod has several links, and a write copies those near them.
type packedRef struct {
	name  string
	scope unique.Handle[refScope]
}

type refScope struct {
	kind      object.Kind
	namespace string
}

var zeroRef = pack(object.Ref{})

func pack(r object.Ref) packedRef {
	return packedRef{r.Name, unique.Make(refScope{r.Kind, r.Namespace})}
}

func (r packedRef) ref() object.Ref {
	scope := r.scope.Value()
	return object.Ref{Kind: scope.kind, Namespace: scope.namespace, Name: r.name}
}
