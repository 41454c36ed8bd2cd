package podtemplate

import (
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Receives reports whether a container of the template gets a key of a config map or secret, if that key exists. The
// login for a registry does not count, because only the node sees it. A volume that no container mounts counts with all
// keys, since its only use is to restart the pod for them.
func Receives(t *object.PodTemplate, of object.Ref, key string) bool {
	for _, list := range [][]object.Container{t.Init, t.Containers} {
		for i := range list {
			c := &list[i]
			if importsKey(c, of, key) || refersToKey(c, of, key) || mountsKey(c, t.Volumes, of, key) {
				return true
			}
		}
	}
	return slices.ContainsFunc(t.Volumes, func(x object.Volume) bool { return showsKey(object.Mount{}, x, of, key) && !isMounted(t, x.Name) })
}

func isMounted(t *object.PodTemplate, volume string) bool {
	mounts := func(c object.Container) bool {
		return slices.ContainsFunc(c.Mounts, func(m object.Mount) bool { return m.Origin().Volume == volume })
	}
	return slices.ContainsFunc(t.Init, mounts) || slices.ContainsFunc(t.Containers, mounts)
}

// isSource reports whether a volume or env_from block with these attributes names an object.
func isSource(of object.Ref, configMap, secret string) bool {
	if of.Kind == object.KindSecret {
		return of.Name == secret
	}
	return of.Name == configMap
}

// importsKey reports whether env_from turns a key into a variable that env does not override.
func importsKey(c *object.Container, of object.Ref, key string) bool {
	return slices.ContainsFunc(c.EnvFrom, func(e object.EnvFrom) bool {
		_, overridden := c.Env[e.Prefix+key]
		return isSource(of, e.ConfigMap, e.Secret) && !overridden
	})
}

// refersToKey reports whether a variable or command has a placeholder for a key.
func refersToKey(c *object.Container, of object.Ref, key string) bool {
	if of.Kind != object.KindSecret {
		return false
	}
	wanted := object.SecretKey{Name: of.Name, Key: key}
	for _, text := range c.Env {
		if slices.Contains(text.Secrets(), wanted) {
			return true
		}
	}
	for _, k := range c.SecretsInCommands() {
		if k == wanted {
			return true
		}
	}
	return false
}

// mountsKey reports whether a key is a file in one of the container's mounts.
func mountsKey(c *object.Container, volumes []object.Volume, of object.Ref, key string) bool {
	return slices.ContainsFunc(c.Mounts, func(m object.Mount) bool {
		m = m.Origin()
		i := slices.IndexFunc(volumes, func(x object.Volume) bool { return x.Name == m.Volume })
		return i >= 0 && showsKey(m, volumes[i], of, key)
	})
}

// showsKey reports whether a key is a file in the part of a volume that a mount selects.
func showsKey(m object.Mount, x object.Volume, of object.Ref, key string) bool {
	return slices.ContainsFunc(x.Sources(), func(s object.FileSource) bool {
		path, selected := s.PathOf(key)
		switch {
		case !selected || !isSource(of, s.ConfigMap, s.Secret):
			return false
		case m.Directory != "":
			return strings.HasPrefix(path, m.Directory+"/")
		case m.File != "":
			return path == m.File
		}
		return true
	})
}

// ReceivesChange reports whether the containers of a template get other values from one state of a config map or
// secret than from another. A state is nil if the object does not exist.
func ReceivesChange(t *object.PodTemplate, before, after object.Object) bool {
	switch {
	case before == nil:
		return after != nil && !t.OnlyPullsWith(after.Ref())
	case after == nil:
		return !t.OnlyPullsWith(before.Ref())
	}
	return !receivesSame(t, contentOf(after), contentOf(before))
}

// Rolls reports whether the change of a config map or secret that a template reads gives its pods a new version. So
// does a change of reload from or to "restart".
func Rolls(t *object.PodTemplate, before, after object.Object) bool {
	restarted, restarts := object.ReloadOf(before) == object.ReloadRestart, object.ReloadOf(after) == object.ReloadRestart
	if before != nil && after != nil && restarted != restarts {
		return !t.OnlyPullsWith(after.Ref())
	}
	return (restarted || restarts) && ReceivesChange(t, before, after)
}

// IsUpToDate reports whether a pinned content gives the containers of a template the same values as its config map or
// secret does now. key and pin are an entry of PodTemplate.Reads.
func IsUpToDate(v *state.Snapshot, namespace string, t *object.PodTemplate, key, pin string) bool {
	of := readRef(namespace, key)
	current, exists := v.Get(of)
	pinned, stored := state.Find[*object.Content](v, contentRef(of, pin))
	return exists && stored && receivesSame(t, contentOf(current), pinned.Spec)
}

// receivesSame compares two contents key by key. There is no digest of the received keys on purpose: it would appear
// in the names of pods and versions, where it would let viewers test guesses for a single value.
func receivesSame(t *object.PodTemplate, a, b object.ContentSpec) bool {
	sameDigest := func(x, y object.Sensitive) bool { return x.Digest == y.Digest }
	changed := slices.Concat(
		changedKeys(a.Data, b.Data, equal), changedKeys(a.Binary, b.Binary, equal),
		changedKeys(a.Keys, b.Keys, sameDigest), changedKeys(a.BinaryKeys, b.BinaryKeys, sameDigest),
	)
	return !slices.ContainsFunc(changed, func(key string) bool { return Receives(t, a.Of, key) })
}

func equal[V comparable](a, b V) bool { return a == b }

// changedKeys returns the keys that only one map has, or whose values differ, in any order.
func changedKeys[V any](a, b map[string]V, same func(V, V) bool) (keys []string) {
	for key, x := range a {
		if y, ok := b[key]; !ok || !same(x, y) {
			keys = append(keys, key)
		}
	}
	for key := range b {
		if _, ok := a[key]; !ok {
			keys = append(keys, key)
		}
	}
	return keys
}
