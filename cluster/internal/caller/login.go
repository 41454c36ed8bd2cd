package caller

import (
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// OfLogin returns the identity that has just logged in at an identity provider. login is the text
// in its certificate, with the person and the groups.
func OfLogin(name string, role object.Role, login string) Identity {
	who := Identity{Name: name, Role: role}
	who.Session.Login, who.Session.groups, _ = strings.Cut(login, "\n")
	return who
}

// LoginEnded reports whether a certificate is refused because its login has been removed, or has another role now.
func LoginEnded(v *state.Snapshot, c *object.CertificateSpec) bool {
	ofProvider := c.Login != "" && !IsPodLogin(c.Login) && !strings.HasPrefix(c.Login, TokenLoginPrefix)
	return ofProvider && checkLogin(v, c.Login, c.Role, nil) != nil
}
