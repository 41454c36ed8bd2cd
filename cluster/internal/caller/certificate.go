package caller

import (
	"crypto/x509"
	"fmt"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/internal/brief"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cluster/state"
)

// FromCertificate returns the identity of a certificate's holder, or an error if the certificate is refused
// in a snapshot. The caller has verified its signature.
func FromCertificate(v *state.Snapshot, leaf *x509.Certificate, now time.Time) (Identity, error) {
	who := Identity{Name: leaf.Subject.CommonName, Role: object.Role(pki.RoleOf(leaf)), Leaf: leaf}
	who.Session = Session{Until: leaf.NotAfter, issued: pki.IssuedAt(leaf), Serial: pki.Serial(leaf)}
	login := pki.LoginOf(leaf)
	switch id, byToken := strings.CutPrefix(login, TokenLoginPrefix); {
	case IsPodLogin(login): // a pod is its workload
		p, err := podOfLogin(v, login, nil)
		if err != nil {
			return Identity{}, err
		}
		who.Name, who.Session.Login = WorkloadName(v, p), login
	case !byToken:
		who.Session.Login, who.Session.groups, _ = strings.Cut(login, "\n")
	case who.Role == object.RoleNode: // a node with temporary credentials keeps its own identity
		who.Session.Token = id
	default:
		t, ok := state.Find[*object.Token](v, object.Ref{Kind: object.KindToken, Name: id})
		if !ok || t.Spec.Role != who.Role {
			return Identity{}, errRevoked(id)
		}
		of := OfToken(t)
		who.Name, who.byToken, who.Session.Token, who.Session.namespace = of.Name, of.byToken, id, of.Session.namespace
	}
	return who, who.Check(v, now)
}

// CertificateRef returns the ref of the record of the certificate with a serial number.
func CertificateRef(serial string) object.Ref {
	return object.Ref{Kind: object.KindCertificate, Name: serial}
}

// UnrecordedRef returns the ref of the record for all certificates of a holder that have none of
// their own.
func UnrecordedRef(role object.Role, holder string) object.Ref {
	class := "person."
	if role == object.RoleNode || role == object.RoleMaster {
		class = string(role) + "."
	}
	return CertificateRef(object.CertificatesOf + class + holder)
}

// checkRevoked returns an error if an identity's certificate is revoked. It adds the objects that
// this depends on to deps, unless that is nil.
func checkRevoked(v *state.Snapshot, who Identity, deps *[]object.Ref) error {
	x := who.Session
	if x.Serial == "" {
		return nil
	}
	ref := CertificateRef(x.Serial)
	addDependency(deps, ref)
	r, recorded := state.Find[*object.Certificate](v, ref)
	issued := x.issued
	if recorded {
		if !r.Spec.Issued.IsZero() {
			issued = r.Spec.Issued // to the nanosecond, where the certificate has seconds
		}
	} else if !IsPodLogin(x.Login) { // a pod's holder is no person
		if err := checkUnknown(v, who); err != nil {
			return err
		}
		holder := who.Name
		if who.Leaf != nil {
			holder = who.Leaf.Subject.CommonName
		}
		ref = UnrecordedRef(who.Role, holder)
		addDependency(deps, ref)
		if r, recorded = state.Find[*object.Certificate](v, ref); recorded && issued.After(r.Spec.Revoked) {
			recorded = false
		}
	}
	if who.Role == object.RoleNode {
		addDependency(deps, RemovedRef(who.Name))
		if err := checkRemoved(v, who.Name, issued); err != nil {
			return err
		}
	}
	if recorded && !r.Spec.Revoked.IsZero() {
		return &object.Error{Code: object.CodeUnauthorized,
			Message: fmt.Sprintf("the certificate of %s was revoked by %s at %s", who.Name, r.ChangedBy, brief.Time(r.Spec.Revoked)),
			Hint:    fmt.Sprintf("Get another one with a new token: berth token create --role %s --name %s", who.Role, who.Name)}
	}
	return nil
}

// checkUnknown returns an error if a recovery has revoked the certificates of people that have no record.
func checkUnknown(v *state.Snapshot, who Identity) error {
	r := v.Recovery()
	if r == nil || !r.RevokeUnknown || who.Role == object.RoleNode || who.Role == object.RoleMaster || !who.Session.issued.Before(r.Time.Truncate(time.Second)) {
		return nil
	}
	return &object.Error{Code: object.CodeUnauthorized,
		Message: fmt.Sprintf("the certificate of %s was revoked when the cluster was recovered at %s", who.Name, brief.Time(r.Time)),
		Hint:    fmt.Sprintf("Get another one with a new token: berth token create --role %s --name %s", who.Role, who.Name)}
}

// RemovedPrefix begins the name of a removed node's marker, which distinguishes it from a node that has
// not reported yet. The marker is a token that cannot be used to join. It is deleted when the last
// certificate of the node has expired.
const RemovedPrefix = "removed."

// RemovedRef returns the ref of a removed node's marker.
func RemovedRef(node string) object.Ref {
	return object.Ref{Kind: object.KindToken, Name: RemovedPrefix + node}
}

// checkRemoved returns an error if a node's certificate was issued before the node was removed.
func checkRemoved(v *state.Snapshot, name string, issued time.Time) error {
	mark, ok := state.Find[*object.Token](v, RemovedRef(name))
	if !ok || issued.IsZero() || issued.After(mark.ChangedAt) {
		return nil
	}
	return &object.Error{
		Code: object.CodeForbidden, Ref: object.Ref{Kind: object.KindNode, Name: name}, By: mark.ChangedBy, At: mark.ChangedAt,
		Message: fmt.Sprintf("was removed from the cluster at %s; its certificate is no longer valid", brief.Time(mark.ChangedAt)),
		Hint:    "To add it again, delete its certificate and join with a new token: berth token create --role node",
	}
}
