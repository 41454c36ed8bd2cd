package object

import "time"

// CertificateSpec is what the masters know of a certificate that this cluster's
// authority issued.
type CertificateSpec struct {
	Holder  string    `json:"holder"`         // the name in the certificate
	Role    Role      `json:"role,omitempty"` // empty: that of any person
	Issued  time.Time `json:"issued,omitzero"`
	Expires time.Time `json:"expires,omitzero"`
	By      string    `json:"by,omitempty"`      // who let the holder in
	Token   string    `json:"token,omitempty"`   // id of the token that it was issued for
	Login   string    `json:"login,omitempty"`   // login of an identity provider that it was issued for
	Renews  string    `json:"renews,omitempty"`  // serial number of the certificate that it renews
	Comment string    `json:"comment,omitempty"` // that of the token
	// Generation is that of the CA that issued it: the number of rotations before.
	Generation int `json:"generation,omitempty" older:"omit"`
	// Request is the SHA-256 of the signing request with which a machine joined, which lets it repeat the join.
	Request string `json:"request,omitempty" older:"omit"`
	// Revoked is since when the certificate is refused.
	Revoked time.Time `json:"revoked,omitzero"`
	// PEM is the certificate itself, in a request that makes it known; it is not kept.
	PEM string `json:"pem,omitempty"`
}

// Certificate is the record of a certificate, named by its serial number in hex.
// Deleting one through the API revokes the certificate; the record stays until
// nothing can be done with the certificate any more.
//
// A record whose name begins with CertificatesOf is about all certificates of a holder
// that have no record of their own, because an earlier release issued them.
type Certificate struct {
	Meta `json:"meta"`
	Spec CertificateSpec `json:"spec"`
}

func (o *Certificate) SpecPtr() any   { return &o.Spec }
func (o *Certificate) StatusPtr() any { return nil }
func (o *Certificate) Clone() Object  { c := *o; return &c }

// CertificatesOf begins the name of a record that is about unrecorded certificates.
const CertificatesOf = "of."

// CertificateKept is how long the record of a person's certificate outlives it: as long
// as a token may live that was made with the certificate.
const CertificateKept = 366 * 24 * time.Hour

// Gone is when the record can go.
func (s *CertificateSpec) Gone() time.Time {
	if s.Role == RoleNode || s.Role == RoleMaster {
		return s.Expires.Add(time.Hour)
	}
	return s.Expires.Add(CertificateKept)
}
