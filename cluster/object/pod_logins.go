package object

import (
	"slices"
	"strings"
)

// RegistryLogin is the current value of a registry secret, as a node receives it.
type RegistryLogin struct {
	Registry string `json:"registry,omitempty"`
	Username string `json:"username"`
	Password string `json:"password"`
}

// LoginOf returns the login in the plain values of a secret.
func LoginOf(data map[string]string) RegistryLogin {
	return RegistryLogin{Registry: data[RegistryHost], Username: data[RegistryUsername], Password: data[RegistryPassword]}
}

// Logins returns the names of the secrets with which nodes pull the pod's images.
func (t *PodTemplate) Logins() []string {
	if t.Credentials == "" {
		return t.RegistrySecrets
	}
	return append([]string{t.Credentials}, t.RegistrySecrets...)
}

// OnlyPullsWith reports whether an object is one of the pod's logins, and no container can see it.
func (t *PodTemplate) OnlyPullsWith(r Ref) bool {
	return r.Kind == KindSecret && slices.Contains(t.Logins(), r.Name) && !slices.Contains(t.refsWith(r.Namespace, nil), r)
}

// Registries returns the sorted hosts from which the pod may pull images. A login that names no registry is used
// only if there is exactly one.
func (t *PodTemplate) Registries() []string {
	var hosts []string
	for _, c := range slices.Concat(t.Init, t.Containers) {
		if c.Pull != "never" {
			hosts = append(hosts, RegistryOf(c.Image))
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// RegistryOf returns the host in an image reference, or that of Docker Hub if it has none.
func RegistryOf(image string) string {
	host, _, ok := strings.Cut(image, "/")
	if !ok || host == "index.docker.io" || host != "localhost" && !strings.ContainsAny(host, ".:") && host == strings.ToLower(host) {
		return "docker.io"
	}
	return strings.ToLower(host)
}
