package podtemplate

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// readRef is the inverse of ReadKey.
func readRef(namespace, key string) object.Ref {
	kind, name, _ := strings.Cut(key, "/")
	return object.Ref{Kind: object.Kind(kind), Namespace: namespace, Name: name}
}

func contentRef(of object.Ref, pin string) object.Ref {
	return object.Ref{Kind: object.KindContent, Namespace: of.Namespace, Name: object.ContentName(of, pin)}
}

// contentOf returns the data of a config map or secret.
func contentOf(o object.Object) object.ContentSpec {
	c := object.ContentSpec{Of: o.Ref()}
	switch x := o.(type) {
	case *object.ConfigMap:
		c.Data, c.Binary = x.Spec.Data, x.Spec.BinaryData
	case *object.Secret:
		c.Keys, c.BinaryKeys = x.Spec.Data, x.Spec.BinaryData
	}
	return c
}

// pinFor returns the pin of a content with a digest, and the stored content if there is one. The pin is the digest,
// unless a secret has returned to a version from which rotated values were erased. Nodes cache contents by name, so the
// complete version then gets a number.
func pinFor(v *state.Snapshot, c object.ContentSpec, digest string) (string, *object.Content) {
	pin := digest
	for n := 2; ; n++ {
		stored, ok := state.Find[*object.Content](v, contentRef(c.Of, pin))
		if !ok {
			return pin, nil
		}
		if len(stored.Spec.Keys) == len(c.Keys) && len(stored.Spec.BinaryKeys) == len(c.BinaryKeys) {
			return pin, stored
		}
		pin = digest + "-" + strconv.Itoa(n)
	}
}

// digestOf returns the digest in a pin; see pinFor.
func digestOf(pin string) string {
	digest, _, _ := strings.Cut(pin, "-")
	return digest
}

// Keep returns what Rolling was when a stored template was pinned, and its pins of those objects. ok is false if its
// containers would receive other values now.
func (r *Reads) Keep(v *state.Snapshot, namespace string, stored *object.PodTemplate) (rolling, pins map[string]string, ok bool) {
	if len(r.Rolling) == 0 {
		return r.Rolling, nil, true
	}
	rolling, pins = map[string]string{}, map[string]string{}
	for key, digest := range r.Rolling {
		switch pin := stored.Reads[key]; {
		case digestOf(pin) == digest, stored.OnlyPullsWith(readRef(namespace, key)): // see AddLoginVersion
			rolling[key] = digest
		case IsUpToDate(v, namespace, stored, key, pin):
			rolling[key], pins[key] = digestOf(pin), pin
		default:
			return nil, nil, false
		}
	}
	return rolling, pins, true
}

// Repin replaces current versions by the pins that Keep has returned, whose contents are stored.
func (r *Reads) Repin(pins map[string]string) {
	maps.Copy(r.Pinned, pins)
	r.dropContents(func(key string) bool { return pins[key] != "" })
}

// Only keeps StoreContents from storing other versions than those with the keys.
func (r *Reads) Only(keys map[string]bool) {
	r.dropContents(func(key string) bool { return !keys[key] })
}

func (r *Reads) dropContents(unused func(key string) bool) {
	drop := func(o object.Object) bool { return unused(ReadKey(o.(*object.Content).Spec.Of)) }
	r.contents = slices.DeleteFunc(r.contents, drop)
	r.known = slices.DeleteFunc(r.known, drop)
}
