package revocation

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cluster/state"
)

// Masters revokes the certificates that masters got before a time, and deletes the tokens by which they joined.
func Masters(v *state.Snapshot, c *object.Changeset, before time.Time) {
	var found []*object.Certificate
	holders := map[string]bool{}
	for r := range state.All[*object.Certificate](v, object.KindCertificate) {
		if r.Spec.Role == object.RoleMaster && !strings.HasPrefix(r.Name, object.CertificatesOf) {
			found, holders[r.Spec.Holder] = append(found, r), true
		}
	}
	revokeAll(v, c, found)
	for _, name := range slices.Sorted(maps.Keys(holders)) {
		// A new master may have the name, and certificates have seconds only.
		mark := &object.Certificate{Meta: object.Meta{Kind: object.KindCertificate, Name: caller.UnrecordedRef(object.RoleMaster, name).Name},
			Spec: object.CertificateSpec{Holder: name, Role: object.RoleMaster, Revoked: before.Add(-2 * time.Second), Expires: before.Add(pki.Lifetime(pki.RoleMaster))}}
		if was, ok := v.Get(mark.Ref()); ok {
			c.Update(was, mark)
		} else {
			c.Create(mark)
		}
	}
	for t := range state.All[*object.Token](v, object.KindToken) {
		if t.Spec.Role == object.RoleMaster {
			c.Delete(t)
		}
	}
}

// People revokes all recorded certificates of people, and deletes all tokens that can be used.
func People(v *state.Snapshot, c *object.Changeset) {
	var found []*object.Certificate
	for r := range state.All[*object.Certificate](v, object.KindCertificate) {
		if r.Spec.Role != object.RoleMaster && r.Spec.Role != object.RoleNode && !strings.HasPrefix(r.Name, object.CertificatesOf) {
			found = append(found, r)
		}
	}
	revokeAll(v, c, found)
	for t := range state.All[*object.Token](v, object.KindToken) {
		if t.Spec.Uses != caller.Spent {
			c.Delete(t)
		}
	}
}
