package agent

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// loginRetry is the longest time until a pull that was refused is repeated, perhaps with a new password.
const loginRetry = 30 * time.Second

// loginMasters are Masters that reveal the current values of registry secrets.
type loginMasters interface {
	RegistryLogin(ctx context.Context, namespace, secret string) (object.RegistryLogin, error)
}

// login returns the current value of a registry secret. If the secret was renamed or deleted, or the masters run an
// older release, it returns the version that the template was stored with.
func (a *Agent) login(ctx context.Context, namespace string, t *object.PodTemplate, name string) (object.RegistryLogin, error) {
	ctx, cancel := context.WithTimeout(ctx, masterTimeout)
	defer cancel()
	if m, ok := a.cfg.Masters.(loginMasters); ok {
		l, err := m.RegistryLogin(ctx, namespace, name)
		if err == nil {
			return l, nil
		}
		if !object.IsCode(err, object.CodeNotFound) {
			return l, fmt.Errorf("cannot read secret %q from the masters: %w", name, asAway(err))
		}
	}
	key := "secret/" + name
	if t.Reads[key] == "" {
		return object.RegistryLogin{}, notPinned(key, "registry_secret")
	}
	contents, err := a.contentsOf(ctx, namespace, map[string]string{key: t.Reads[key]})
	return object.LoginOf(contents[key].Data), err
}

// withoutLogins returns the versions that containers can see. They start without the others.
func withoutLogins(t *object.PodTemplate, versions map[string]string) map[string]string {
	for _, name := range t.Logins() {
		if t.OnlyPullsWith(object.Ref{Kind: object.KindSecret, Name: name}) {
			versions = maps.Clone(versions)
			delete(versions, "secret/"+name)
		}
	}
	return versions
}
