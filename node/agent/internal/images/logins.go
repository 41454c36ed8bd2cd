package images

import (
	"context"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

// logins returns the current logins of a template, each bound to one registry. ambiguous names a secret that was left
// out because its registry is not known.
func (m *Manager) logins(ctx context.Context, namespace string, t *object.PodTemplate) (logins []container.Auth, ambiguous string, err error) {
	registries := t.Registries()
	for _, name := range t.Logins() {
		l, err := m.cfg.Login(ctx, namespace, t, name)
		switch {
		case err != nil:
			return nil, "", err
		case l.Username == "" || l.Password == "":
			return nil, "", object.Errorf(object.CodeInvalid, object.Ref{}, "secret %q has no registry credentials: it needs the keys username and password", name)
		case l.Registry == "" && len(registries) != 1:
			ambiguous = name
			continue
		case l.Registry == "":
			l.Registry = registries[0]
		}
		logins = append(logins, container.Auth{Registry: l.Registry, Username: l.Username, Password: l.Password})
	}
	return logins, ambiguous, nil
}
