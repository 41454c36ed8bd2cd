package hcl

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// mayCopy reports whether a declaration may have a reference to a secret from the env of an object that it
// refers to. Such texts have no mark, so that they can be used in outputs and in for_each.
func (r *run) mayCopy(d *declaration, k object.SecretKey) bool {
	for _, other := range d.objects {
		if slices.ContainsFunc(other.instances, func(in *instance) bool { return envRefersTo(in.object, k) }) {
			return true
		}
	}
	return r.lib.reader.hasReference(k) || r.lib.current.hasReference(k)
}

// hasReference reports whether an object that was read refers to a key of a secret in its env.
func (x *reader) hasReference(k object.SecretKey) bool {
	x.Lock()
	defer x.Unlock()
	for _, found := range x.found {
		if envRefersTo(found.object, k) {
			return true
		}
	}
	return false
}

func envRefersTo(o object.Object, k object.SecretKey) bool {
	t := object.TemplateOf(o)
	if t == nil {
		return false
	}
	for _, c := range slices.Concat(t.Init, t.Containers) {
		for _, text := range c.Env {
			if slices.Contains(text.Secrets(), k) {
				return true
			}
		}
	}
	return false
}
