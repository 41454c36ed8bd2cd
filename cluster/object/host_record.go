package object

import (
	"crypto/sha256"
	"fmt"
	"time"
)

// HostRecordSpec says how a host was last served.
type HostRecordSpec struct {
	Host string `json:"host"`
	// Epoch is the index at which the host got its first ingress. A host that is destroyed and created again has a new one.
	Epoch uint64 `json:"epoch"`
	// Stack has, or last had, the first ingress of the host.
	Stack string `json:"stack,omitempty"`
	// Unused is the time since which the host has had no ingress.
	Unused time.Time `json:"unused,omitzero"`
	// Chain and Key are the last certificate that worked, from a secret or from ACME.
	Chain string    `json:"chain,omitempty"`
	Key   Sensitive `json:"key,omitzero"`
	// PlainIngresses answer plain HTTP without a redirect, and PlainPaths are their paths.
	PlainIngresses []Ref    `json:"plain_ingresses,omitempty"`
	PlainPaths     []string `json:"plain_paths,omitempty"`
}

// HostRecord keeps a host working while its ingresses wait for a new certificate. The masters write it. It is
// independent of ingresses and secrets, because one apply may replace both.
type HostRecord struct {
	Meta `json:"meta"`
	Spec HostRecordSpec `json:"spec"`
}

// SpecPtr returns the specification.
func (o *HostRecord) SpecPtr() any { return &o.Spec }

// StatusPtr returns nil, because the ingresses have the status of a host.
func (o *HostRecord) StatusPtr() any { return nil }

// Clone returns a shallow copy.
func (o *HostRecord) Clone() Object { c := *o; return &c }

// HostRecordRef returns the address of the record of a host.
func HostRecordRef(host string) Ref {
	return Ref{Kind: KindHostRecord, Name: fmt.Sprintf("%.12x", sha256.Sum256([]byte(host)))}
}

// CertificateSource returns a digest of what determines the certificate of an ingress with a tls block. get looks
// up its secret. The status of the certificate is current if it has this digest.
func (o *Ingress) CertificateSource(get func(Ref) (Object, bool)) string {
	parts := []string{o.Spec.Host, Digest(o.Spec.TLS)}
	found, _ := get(Ref{Kind: KindSecret, Namespace: o.Namespace, Name: o.Spec.TLS.Secret})
	if secret, ok := found.(*Secret); ok {
		parts = append(parts, ContentDigest(secret))
	}
	return Digest(parts)
}
