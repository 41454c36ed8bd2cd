package object

import (
	"strconv"
	"strings"
)

// RefAt returns the kind and the name that an object has by its address alone, without
// a namespace: deployment/web-eu for module.site.deployment.web["eu"]. It is zero for what
// is no object's address.
func RefAt(address string) Ref {
	const inModule = "module"
	var kind, name, key string
	for address != "" {
		if kind, address = segment(address, ".[]"); kind == string(KindResource) && strings.HasPrefix(address, ".") {
			var typ string
			typ, address = segment(address[1:], ".[]")
			kind = string(InstanceKind(typ))
		}
		if !strings.HasPrefix(address, ".") {
			return Ref{}
		}
		ends := ".[]"
		if kind == string(KindNode) {
			ends = "[]" // the names of machines have dots
		}
		if name, address = segment(address[1:], ends); name == "" {
			return Ref{}
		}
		if key = ""; strings.HasPrefix(address, "[") {
			if quoted, err := strconv.QuotedPrefix(address[1:]); err == nil {
				key, _ = strconv.Unquote(quoted)
				address = address[1+len(quoted):]
			} else {
				key, address = segment(address[1:], "]")
			}
			if key = "-" + key; !strings.HasPrefix(address, "]") {
				return Ref{}
			}
			address = address[1:]
		}
		if address == "." || address != "" && address[0] != '.' {
			return Ref{}
		}
		address = strings.TrimPrefix(address, ".")
	}
	if kind == "" || kind == inModule {
		return Ref{}
	}
	return Ref{Kind: Kind(kind), Name: name + key}
}

// segment cuts an address before the first of some characters.
func segment(address, ends string) (first, rest string) {
	if i := strings.IndexAny(address, ends); i >= 0 {
		return address[:i], address[i:]
	}
	return address, ""
}

// DeclaredAt returns the address of the block that declares the object. Without one of its
// own that is the address by which the object has its name.
func (m *Meta) DeclaredAt() string {
	if m.Address != "" {
		return m.Address
	}
	return m.Ref().Address()
}

// Declare notes which block declares the object, if the object's name does not follow from
// the block's address.
func (m *Meta) Declare(address string) {
	m.Address = ""
	if address != string(m.Kind)+"."+m.Name && RefAt(address) != (Ref{Kind: m.Kind, Name: m.Name}) {
		m.Address = address
	}
}

// FixedName says why objects of a kind cannot have another name; "" if they can.
func FixedName(k Kind) string {
	switch k {
	case KindPod:
		return "its node and its processes identify a pod by its name"
	case KindNamespace:
		return "the name of a namespace identifies all objects in it"
	case KindNode:
		return "a node's name is its machine's"
	case KindNetwork:
		return "there is one network only"
	case KindVolume:
		return "pods mount a volume by its name"
	}
	return ""
}
