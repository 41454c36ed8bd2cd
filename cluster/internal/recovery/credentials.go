package recovery

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/internal/revocation"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Credentials returns the holders of the valid certificates of people, and the tokens that can be used, in order.
func Credentials(v *state.Snapshot, now time.Time) (holders []string, tokens []*object.Token) {
	valid := map[string]bool{}
	for r := range state.All[*object.Certificate](v, object.KindCertificate) {
		machine := r.Spec.Role == object.RoleNode || r.Spec.Role == object.RoleMaster
		if !machine && !strings.HasPrefix(r.Name, object.CertificatesOf) && r.Spec.Revoked.IsZero() && now.Before(r.Spec.Expires) {
			valid[r.Spec.Holder] = true
		}
	}
	for t := range state.All[*object.Token](v, object.KindToken) {
		if t.Spec.Uses != caller.Spent && now.Before(t.Spec.Expires) {
			tokens = append(tokens, t)
		}
	}
	return slices.Sorted(maps.Keys(valid)), tokens
}

// revoke revokes a token, a certificate, the certificates of a holder, or all that Credentials returns.
func revoke(name string) step {
	return func(v *state.Snapshot, c *object.Changeset) error {
		switch name {
		case Unknown: // see object.Recovery.RevokeUnknown
			return nil
		case All:
			revocation.People(v, c)
			return nil
		}
		if t, ok := v.Get(object.Ref{Kind: object.KindToken, Name: name}); ok {
			c.Delete(t)
			return revocation.Dependents(v, c, t.Ref(), object.Format)
		}
		_, err := revocation.Revoke(v, c, name)
		return err
	}
}
