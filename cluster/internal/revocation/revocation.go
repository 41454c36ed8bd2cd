package revocation

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cluster/state"
)

// Revoke revokes the certificate with a serial number, or all of a holder, and returns the first of them.
// It also revokes their renewals, and the certificate that they renew, unless another copy of that was
// renewed, too.
func Revoke(v *state.Snapshot, c *object.Changeset, name string) (object.Ref, error) {
	found, err := findCertificates(v, name, c.Time)
	if err != nil {
		return object.Ref{}, err
	}
	revokeAll(v, c, found)
	deleteTokens(v, c, found)
	return found[0].Ref(), nil
}

// findCertificates returns the records for a serial number, its first digits, or a holder's name.
// For a holder they include the record for certificates without one of their own.
func findCertificates(v *state.Snapshot, name string, now time.Time) ([]*object.Certificate, error) {
	serial := pki.ParseSerial(name)
	var of, begin []*object.Certificate
	holders := map[string]bool{}
	for r := range state.All[*object.Certificate](v, object.KindCertificate) {
		if strings.HasPrefix(r.Name, object.CertificatesOf) || !now.Before(r.Spec.Expires) {
			continue
		}
		holders[r.Spec.Holder] = true
		if r.Spec.Holder == name {
			of = append(of, r)
		}
		if len(serial) >= 6 && strings.HasPrefix(r.Name, serial) {
			begin = append(begin, r)
		}
	}
	if len(of) == 0 && len(begin) == 1 {
		return renewals(v, begin[0]), refuseMasters(begin)
	}
	if len(of) == 0 && len(begin) > 1 {
		return nil, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("%d certificates have a serial number that begins with %s", len(begin), name), Hint: "Give more of it."}
	}
	if err := refuseMasters(of); err != nil {
		return nil, err
	}
	_, isNode := v.Get(object.Ref{Kind: object.KindNode, Name: name})
	people, nodes := false, isNode
	for _, r := range of {
		isNode := r.Spec.Role == object.RoleNode
		people, nodes = people || !isNode, nodes || isNode
	}
	switch {
	case people && nodes:
		return nil, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("%s is a node, and a person as well", name), Hint: "Give the serial number instead; see: berth cert list --all"}
	case !people && !nodes && len(serial) > 24: // of an earlier release: its holder is not known
		return []*object.Certificate{{Meta: object.Meta{Kind: object.KindCertificate, Name: serial}}}, nil
	case !people && !nodes:
		if hint := object.DidYouMean(name, slices.Sorted(maps.Keys(holders))); hint != "" || pki.CheckName(name) != nil {
			return nil, &object.Error{Code: object.CodeNotFound, Ref: caller.CertificateRef(name), Message: "is neither the holder nor the serial number of a certificate", Hint: hint}
		}
	}
	role := object.RoleAdmin
	if nodes {
		role = object.RoleNode
	}
	unrecorded := &object.Certificate{Meta: object.Meta{Kind: object.KindCertificate, Name: caller.UnrecordedRef(role, name).Name}, Spec: object.CertificateSpec{Holder: name}}
	if nodes {
		unrecorded.Spec.Role = role
	}
	return append(of, unrecorded), nil
}

func refuseMasters(found []*object.Certificate) error {
	for _, r := range found {
		if r.Spec.Role == object.RoleMaster {
			return &object.Error{Code: object.CodeInvalid, Ref: r.Ref(), Message: fmt.Sprintf("belongs to master %s, which has the keys of the cluster", r.Spec.Holder),
				Hint: "Remove it from the cluster: berth master remove " + r.Spec.Holder}
		}
	}
	return nil
}

// renewals returns a certificate's record with those of its renewals, and that of the certificate
// that it renews, unless that has other renewals.
func renewals(v *state.Snapshot, r *object.Certificate) []*object.Certificate {
	next := map[string][]*object.Certificate{}
	for x := range state.All[*object.Certificate](v, object.KindCertificate) {
		if x.Spec.Renews != "" {
			next[x.Spec.Renews] = append(next[x.Spec.Renews], x)
		}
	}
	for len(next[r.Spec.Renews]) == 1 {
		was, ok := state.Find[*object.Certificate](v, caller.CertificateRef(r.Spec.Renews))
		if !ok { // of an earlier release
			was = &object.Certificate{Meta: object.Meta{Kind: object.KindCertificate, Name: r.Spec.Renews}, Spec: object.CertificateSpec{Holder: r.Spec.Holder, Role: r.Spec.Role}}
		}
		r = was
	}
	out := []*object.Certificate{r}
	for i := 0; i < len(out); i++ {
		out = append(out, next[out[i].Name]...)
		delete(next, out[i].Name)
	}
	return out
}

// revokeAll revokes records, and creates the missing ones.
func revokeAll(v *state.Snapshot, c *object.Changeset, found []*object.Certificate) {
	now := c.Time
	for _, r := range found {
		was, there := v.Get(r.Ref())
		if there && !was.(*object.Certificate).Spec.Revoked.IsZero() && !strings.HasPrefix(r.Name, object.CertificatesOf) {
			continue
		}
		n := r.Clone().(*object.Certificate)
		n.Spec.Revoked = now
		if there {
			if n.Spec.Expires.IsZero() {
				n.Spec.Expires = was.(*object.Certificate).Spec.Expires
			}
		}
		if latest := now.Add(pki.Lifetime(string(n.Spec.Role))); strings.HasPrefix(r.Name, object.CertificatesOf) || n.Spec.Expires.IsZero() {
			n.Spec.Expires = latest
		}
		if there {
			c.Update(was, n)
		} else {
			c.Create(n)
		}
	}
}

// deleteTokens deletes the tokens that were created with certificates, and those that were created
// with these tokens. Certificates that were issued for them stay valid.
func deleteTokens(v *state.Snapshot, c *object.Changeset, found []*object.Certificate) {
	ended, people := map[string]bool{}, map[string]bool{}
	for _, r := range found {
		ended[r.Name] = true
		if r.Name == caller.UnrecordedRef(object.RoleAdmin, r.Spec.Holder).Name {
			people[r.Spec.Holder] = true
		}
	}
	var tokens []*object.Token
	for t := range state.All[*object.Token](v, object.KindToken) {
		// Markers of removed nodes and records of joined masters have to stay.
		if t.Spec.Uses != caller.Spent && len(t.Spec.Joined) == 0 {
			tokens = append(tokens, t)
		}
	}
	for more := true; more; {
		more = false
		for _, t := range tokens {
			maker, ok := caller.MakerOf(t)
			by := maker.Session.Serial
			if maker.Session.Token != "" {
				by = maker.Session.Token
			}
			if !ended[t.Name] && (ended[by] || people[maker.Name] && !maker.Temporary() || !ok && people[t.ChangedBy]) {
				c.Delete(t)
				ended[t.Name], more = true, true
			}
		}
	}
}
