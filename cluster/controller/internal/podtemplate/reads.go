package podtemplate

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Reads has the config maps and secrets that a template reads, at their current versions.
type Reads struct {
	Pinned   map[string]string // PodTemplate.Reads: all of them
	Rolling  map[string]string // those whose changes make a new version of the pods
	contents []object.Object   // versions that are not stored yet
	known    []object.Object   // versions that are stored; they must not be deleted in the meantime
}

// ReadKey returns the key of a config map or secret in PodTemplate.Reads.
func ReadKey(r object.Ref) string { return string(r.Kind) + "/" + r.Name }

// Resolve finds the current versions of what a template reads. The failure says what is
// missing.
func Resolve(v *state.Snapshot, namespace string, t *object.PodTemplate) (Reads, *reconcile.Failure) {
	var out Reads
	refs := t.ReadRefs(namespace)
	if len(refs) == 0 {
		return out, nil // without refs there are no keys to check either
	}
	for _, r := range refs {
		o, ok := v.Get(r)
		if !ok {
			return Reads{}, &reconcile.Failure{Reason: object.ReasonConfig, Message: fmt.Sprintf("%s does not exist in namespace %s; create it, or remove the reference", ReadKey(r), namespace)}
		}
		out.add(v, o)
		if t.OnlyPullsWith(r) {
			delete(out.Rolling, ReadKey(r))
		}
	}
	if f := CheckKeys(v.Get, namespace, t); f != nil {
		return Reads{}, f
	}
	if len(out.Rolling) == 0 {
		out.Rolling = nil
	}
	return out, nil
}

// add adds a config map or secret at its current version.
func (r *Reads) add(v *state.Snapshot, o object.Object) {
	of, digest, spec := o.Ref(), object.ContentDigest(o), contentOf(o)
	pin, stored := pinFor(v, spec, digest)
	if r.Pinned == nil {
		r.Pinned, r.Rolling = map[string]string{}, map[string]string{}
	}
	r.Pinned[ReadKey(of)] = pin
	if object.ReloadOf(o) == object.ReloadRestart {
		r.Rolling[ReadKey(of)] = digest
	}
	if stored != nil {
		r.known = append(r.known, stored)
		return
	}
	meta := object.Meta{Kind: object.KindContent, Namespace: of.Namespace, Name: object.ContentName(of, pin)}
	r.contents = append(r.contents, &object.Content{Meta: meta, Spec: spec})
}

// ContentForms reports whether a version that a pod reads has binary data, and whether one has keys
// that are paths. The versions are stored, or among those found that are about to be stored.
func ContentForms(v *state.Snapshot, p *object.Pod, t *object.PodTemplate, found ...Reads) (binary, keyPaths bool) {
	for key, digest := range p.Versions(t) {
		ref := contentRef(readRef(p.Namespace, key), digest)
		o, _ := v.Get(ref)
		for _, r := range found {
			for _, x := range r.contents {
				if x.Ref() == ref {
					o = x
				}
			}
		}
		if c, ok := o.(*object.Content); ok {
			binary = binary || len(c.Spec.Binary)+len(c.Spec.BinaryKeys) > 0
			keyPaths = keyPaths || c.Spec.HasForm("paths")
		}
	}
	return binary, keyPaths
}

// CheckKeys returns a failure if a container or mount refers to a key or directory that its config
// map or secret does not have, or to binary data or a path where a variable is needed.
func CheckKeys(get func(object.Ref) (object.Object, bool), namespace string, t *object.PodTemplate) *reconcile.Failure {
	volumes := map[string]object.Volume{}
	for _, x := range t.Volumes {
		volumes[x.Name] = x
	}
	lacks := func(k object.Kind, name, key string, isFile bool) *reconcile.Failure {
		r := object.Ref{Kind: k, Namespace: namespace, Name: name}
		o, _ := get(r)
		why := object.LacksText(o, key)
		if why == "" || isFile && slices.Contains(object.BinaryKeys(o), key) {
			return nil
		}
		return &reconcile.Failure{Reason: object.ReasonConfig, Message: ReadKey(r) + " " + why}
	}
	for _, x := range t.Volumes {
		for _, s := range x.Sources() {
			if of := s.Ref(namespace); s.Key != "" {
				if f := lacks(of.Kind, of.Name, s.Key, true); f != nil {
					f.Message = "volume " + x.Name + ": " + f.Message
					return f
				}
			}
		}
	}
	for _, name := range t.Logins() {
		for _, key := range []string{object.RegistryUsername, object.RegistryPassword} {
			if f := lacks(object.KindSecret, name, key, false); f != nil {
				f.Message = "registry_secret: " + f.Message
				return f
			}
		}
	}
	for _, list := range [][]object.Container{t.Init, t.Containers} {
		for i := range list {
			if f := unfitEnvironment(get, namespace, &list[i]); f != nil {
				return f
			}
			for _, name := range slices.Sorted(maps.Keys(list[i].Env)) {
				for _, k := range list[i].Env[name].Secrets() {
					if f := lacks(object.KindSecret, k.Name, k.Key, false); f != nil {
						f.Message = fmt.Sprintf("container %s, env %s: %s", list[i].Name, name, f.Message)
						return f
					}
				}
			}
			for path, k := range list[i].SecretsInCommands() {
				if f := lacks(object.KindSecret, k.Name, k.Key, false); f != nil {
					f.Message = fmt.Sprintf("container %s, %s: %s", list[i].Name, path, f.Message)
					return f
				}
			}
			for _, m := range list[i].Mounts {
				m = m.Origin()
				x := volumes[m.Volume]
				var f *reconcile.Failure
				switch {
				case x.Projected != nil && m.Directory+m.File != "":
					f = lacksProjected(get, namespace, m, x)
				case m.Directory != "" && x.ConfigMap != "":
					f = lacksDirectory(get, object.Ref{Kind: object.KindConfigMap, Namespace: namespace, Name: x.ConfigMap}, m.Directory)
				case m.Directory != "" && x.Secret != "":
					f = lacksDirectory(get, object.Ref{Kind: object.KindSecret, Namespace: namespace, Name: x.Secret}, m.Directory)
				case m.File == "":
				case x.ConfigMap != "":
					f = lacks(object.KindConfigMap, x.ConfigMap, m.File, true)
				case x.Secret != "":
					f = lacks(object.KindSecret, x.Secret, m.File, true)
				}
				if f != nil {
					f.Message = fmt.Sprintf("container %s, mount %s: %s", list[i].Name, m.Volume, f.Message)
					return f
				}
			}
		}
	}
	return nil
}

// lacksProjected returns a failure if a projected volume does not have the file or directory of a mount.
func lacksProjected(get func(object.Ref) (object.Object, bool), namespace string, m object.Mount, x object.Volume) *reconcile.Failure {
	for _, s := range x.Sources() {
		of := s.Ref(namespace)
		o, _ := get(of)
		if slices.ContainsFunc(object.DataKeys(o), func(key string) bool { return showsKey(m, x, of, key) }) {
			return nil
		}
	}
	return &reconcile.Failure{Reason: object.ReasonConfig, Message: fmt.Sprintf("no source of the volume has %q", m.Directory+m.File)}
}

// lacksDirectory returns a failure if no key of a config map or secret is below a directory.
func lacksDirectory(get func(object.Ref) (object.Object, bool), r object.Ref, dir string) *reconcile.Failure {
	o, _ := get(r)
	if slices.ContainsFunc(object.DataKeys(o), func(k string) bool { return strings.HasPrefix(k, dir+"/") }) {
		return nil
	}
	return &reconcile.Failure{Reason: object.ReasonConfig, Message: fmt.Sprintf("%s has no key below the directory %q", ReadKey(r), dir)}
}

// unfitEnvironment returns a failure if a container reads environment variables from a config map
// or secret with binary data, or with keys that are paths.
func unfitEnvironment(get func(object.Ref) (object.Object, bool), namespace string, c *object.Container) *reconcile.Failure {
	for _, e := range c.EnvFrom {
		r := object.Ref{Kind: object.KindConfigMap, Namespace: namespace, Name: e.ConfigMap}
		if e.Secret != "" {
			r.Kind, r.Name = object.KindSecret, e.Secret
		}
		o, _ := get(r)
		if keys := object.BinaryKeys(o); len(keys) > 0 {
			return &reconcile.Failure{Reason: object.ReasonConfig, Message: fmt.Sprintf("container %s, env_from: %s has the key %q in binary_data, and environment variables are strings; mount it as a volume, or keep its strings in a %s of their own",
				c.Name, ReadKey(r), keys[0], strings.ReplaceAll(string(r.Kind), "_", " "))}
		}
		if key := object.FirstKeyPath(o); key != "" {
			return &reconcile.Failure{Reason: object.ReasonConfig, Message: fmt.Sprintf("container %s, env_from: %s has the key %q, which is not the name of an environment variable; mount it as a volume, or use only letters, digits and -_. in its keys",
				c.Name, ReadKey(r), key)}
		}
	}
	return nil
}

// Reloaded returns the current versions of the config maps and secrets that running pods of
// the template receive: those with reload = "signal". It returns none while a key is missing that
// the template refers to: the pods keep what works.
func Reloaded(v *state.Snapshot, namespace string, t *object.PodTemplate) Reads {
	return currentVersions(v, namespace, t, isSignaled)
}

// ForNewPods returns the versions that new pods get in place of those that their template pins: those of Reloaded,
// and secrets in which only keys have changed that the pods do not receive. Their nodes thus learn no rotated values.
func ForNewPods(v *state.Snapshot, namespace string, t *object.PodTemplate) Reads {
	return currentVersions(v, namespace, t, func(o object.Object) bool {
		key := ReadKey(o.Ref())
		isReadSecret := o.Ref().Kind == object.KindSecret && !t.OnlyPullsWith(o.Ref())
		return isSignaled(o) || isReadSecret && IsUpToDate(v, namespace, t, key, t.Reads[key])
	})
}

func isSignaled(o object.Object) bool { return object.ReloadOf(o) == object.ReloadSignal }

func currentVersions(v *state.Snapshot, namespace string, t *object.PodTemplate, selected func(object.Object) bool) Reads {
	var out Reads
	for _, r := range t.ReadRefs(namespace) {
		if o, ok := v.Get(r); ok && selected(o) {
			out.add(v, o)
		}
	}
	if len(out.Pinned) > 0 && CheckKeys(v.Get, namespace, t) != nil {
		return Reads{}
	}
	return out
}
