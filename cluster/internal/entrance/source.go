package entrance

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"time"

	"github.com/berthdev/berth/cluster/internal/brief"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// source is what the tls block of an ingress provides.
type source struct {
	ingress *object.Ingress
	pair    object.KeyPair // zero if there is none that a node can load
	valid   bool           // for the host, and now
	status  object.IngressCertificate
}

// sourceOfHost returns the source that nodes use: the first that has a key pair or uses ACME. known is a pair whose
// key need not be checked again.
func (x Cluster) sourceOfHost(ingresses []*object.Ingress, known object.KeyPair) (first source) {
	for _, in := range ingresses {
		if in.Spec.TLS == nil {
			continue
		}
		s := x.sourceOf(in, known)
		if s.pair.Chain != "" || in.Spec.TLS.ACME != nil {
			return s
		}
		if first.ingress == nil {
			first = s
		}
	}
	return first
}

func (x Cluster) sourceOf(in *object.Ingress, known object.KeyPair) source {
	s := source{ingress: in}
	if x.recordsHosts() {
		s.status.Source = in.CertificateSource(x.State.Get)
	}
	if r, ok := state.Find[*object.ACMECertificate](x.State, recordOf(in)); ok {
		s.pair = x.reveal(r.Ref(), r.Spec.Chain, r.Spec.Key)
		s.status.Failure, s.status.Renewing = r.Spec.Order.Failure, r.Spec.Order.Requested
	} else {
		s.pair, s.status.Failure = x.readSecret(in, known)
	}
	leaf, err := firstCertificate(s.pair.Chain)
	switch {
	case err != nil:
	case in.Spec.Host != "" && leaf.VerifyHostname(in.Spec.Host) != nil:
		s.status.Failure = fmt.Sprintf("the certificate in secret %s is not for %s", in.Spec.TLS.Secret, in.Spec.Host)
	default:
		s.valid = x.Now.Before(leaf.NotAfter) && x.Now.Add(clockSlack).After(leaf.NotBefore)
		s.status.Serial = brief.Cut(leaf.SerialNumber.Text(16), 64)
		s.status.Expires, s.status.Expiring = leaf.NotAfter.UTC(), isExpiring(leaf, x.Now)
	}
	return s
}

// readSecret returns the key pair in an ingress's secret, or what is wrong with it. It passes on no error, because that
// might quote the secret. The ingress controller reports missing secrets and keys.
func (x Cluster) readSecret(in *object.Ingress, known object.KeyPair) (none object.KeyPair, failure string) {
	ref := object.Ref{Kind: object.KindSecret, Namespace: in.Namespace, Name: in.Spec.TLS.Secret}
	secret, ok := state.Find[*object.Secret](x.State, ref)
	if !ok || object.LacksText(secret, object.TLSCertificate) != "" {
		return none, ""
	}
	chain, err := x.Keys.Reveal(ref, object.TLSCertificate, secret.Spec.Data[object.TLSCertificate])
	if err == nil {
		_, err = firstCertificate(chain)
	}
	if err != nil {
		return none, fmt.Sprintf("secret %s has no readable certificate in PEM format", ref.Name)
	}
	pair := x.reveal(ref, onlyCertificates(chain), secret.Spec.Data[object.TLSKey])
	if pair != known {
		if _, err := leafOf(pair); err != nil {
			return none, fmt.Sprintf("secret %s does not have the key of its certificate", ref.Name)
		}
	}
	return pair, ""
}

// onlyCertificates drops all other blocks of a PEM file. Chains are stored unencrypted, and such files often include the key.
func onlyCertificates(text string) string {
	var out []byte
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			out = append(out, pem.EncodeToMemory(block)...)
		}
	}
	return string(out)
}

func isExpiring(leaf *x509.Certificate, now time.Time) bool {
	return leaf.NotAfter.Sub(now) < min(expiryNotice, leaf.NotAfter.Sub(leaf.NotBefore)/6)
}
