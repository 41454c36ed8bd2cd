package caller

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/rights"
)

// redact returns an object as its reader may see it. No encrypted value leaves the masters: nodes
// get plain values by a route of their own, and other clients compare digests, which they see if they may run
// commands in pods.
func redact(may *rights.View, o object.Object) object.Object {
	switch x := o.(type) {
	case object.Confidential:
		digests := may.ReadsDigests(x.Ref())
		return x.ReplaceSensitive(func(_ string, v object.Sensitive) object.Sensitive { return hide(v, digests) })
	case *object.Content:
		if len(x.Spec.Keys)+len(x.Spec.BinaryKeys) == 0 {
			return o
		}
		c, digests := *x, may.ReadsDigests(x.Ref())
		c.Spec.Keys, c.Spec.BinaryKeys = hideAll(x.Spec.Keys, digests), hideAll(x.Spec.BinaryKeys, digests)
		return &c
	case *object.HostRecord:
		c := *x
		c.Spec.Key = object.Sensitive{}
		return &c
	case *object.ACMECertificate:
		c := *x
		c.Spec.Key = object.Sensitive{}
		return &c
	case *object.Revision:
		if !slices.ContainsFunc(x.Spec.Changes, func(c object.RevisionChange) bool {
			return c.Ref.Kind == object.KindSecret || c.Ref.Kind == object.KindContent || c.Ref.Kind.Type() != ""
		}) {
			return o
		}
		c := *x
		c.Spec.Changes = slices.Clone(x.Spec.Changes)
		for i := range c.Spec.Changes {
			for _, side := range []*object.Any{&c.Spec.Changes[i].Before, &c.Spec.Changes[i].After} {
				if !side.IsZero() {
					side.Object = redact(may, side.Object)
				}
			}
		}
		return &c
	}
	return o
}

func hide(v object.Sensitive, digests bool) object.Sensitive {
	if digests {
		return object.Sensitive{Digest: v.Digest}
	}
	return object.Sensitive{}
}

func hideAll(m map[string]object.Sensitive, digests bool) map[string]object.Sensitive {
	out := make(map[string]object.Sensitive, len(m))
	for k, v := range m {
		out[k] = hide(v, digests)
	}
	return out
}
