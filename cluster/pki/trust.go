package pki

import (
	"bytes"
	"crypto/x509"
	"crypto/x509/pkix"
	"slices"
	"strconv"
)

// trust is the set of CAs whose certificates a member of the cluster accepts: one, or during a
// rotation the old and the new one.
//
// Every chain that the masters issue or present announces their trust. After the leaf it has the
// roots, then the proof. The proof has endorsements, in which a CA certifies the key of its
// successor, and the root that was retired last, in which holders of its pin find its key. No CA
// certifies its predecessor, so nothing leads from a current root to a retired key.
type trust struct {
	roots []*x509.Certificate // self-signed, the oldest first
	proof []*x509.Certificate // begins with an endorsement, unless it is empty
}

// trustOf returns the trust that a list of certificates announces. The list must not be empty.
func trustOf(certs []*x509.Certificate) trust {
	n := 1
	if len(certs) > 1 && selfIssued(certs[1]) && generation(certs[1]) == generation(certs[0])+1 {
		n = 2
	}
	return trust{roots: certs[:n:n], proof: certs[n:]}
}

func selfIssued(c *x509.Certificate) bool { return bytes.Equal(c.RawIssuer, c.RawSubject) }

// generation returns the number of rotations that have led to a CA.
func generation(root *x509.Certificate) int { return parseGeneration(root.Subject.SerialNumber) }

// GenerationOf returns the number of rotations that have led to the CA that issued a certificate.
func GenerationOf(leaf *x509.Certificate) int { return parseGeneration(leaf.Issuer.SerialNumber) }

func parseGeneration(s string) int {
	n, _ := strconv.Atoi(s) // the first CA has none
	return n
}

// origin returns the pin of the first CA of a root's cluster.
func origin(root *x509.Certificate) string {
	if generation(root) > 0 && len(root.Subject.OrganizationalUnit) == 1 {
		return root.Subject.OrganizationalUnit[0]
	}
	return Hash(root)
}

// successorOf returns the subject of the CA that replaces a root.
func successorOf(root *x509.Certificate) pkix.Name {
	return pkix.Name{CommonName: root.Subject.CommonName, SerialNumber: strconv.Itoa(generation(root) + 1), OrganizationalUnit: []string{origin(root)}}
}

func (t trust) newest() *x509.Certificate { return t.roots[len(t.roots)-1] }

// version is 1 for the first CA, and grows by one when a CA is added and when one is retired.
func (t trust) version() int { return 2*generation(t.newest()) + 2 - len(t.roots) }

// TrustVersion returns a number that grows whenever a rotation adds a CA to a bundle in PEM or
// removes one from it. It is 0 if the bundle cannot be read.
func TrustVersion(caPEM []byte) int {
	certs, err := parseCerts(caPEM)
	if err != nil {
		return 0
	}
	return trustOf(certs).version()
}

// issuerOf returns the root that a certificate names as its issuer, or nil. It checks no signature.
func (t trust) issuerOf(leaf *x509.Certificate) *x509.Certificate {
	for _, root := range t.roots {
		if bytes.Equal(leaf.RawIssuer, root.RawSubject) {
			return root
		}
	}
	return nil
}

// signed reports whether one of the roots has signed a certificate.
func (t trust) signed(leaf *x509.Certificate) bool {
	root := t.issuerOf(leaf)
	return root != nil && leaf.CheckSignatureFrom(root) == nil
}

// retired reports whether a certificate names a retired CA of this cluster as its issuer.
func (t trust) retired(leaf *x509.Certificate) bool {
	return leaf.Issuer.CommonName == t.roots[0].Subject.CommonName && GenerationOf(leaf) < generation(t.roots[0])
}

// follow returns the trust that a chain announces, if it is newer than t and endorsements lead to
// it from the newest root of t. Otherwise it returns t. The older root of t endorses nothing any
// more, so its key cannot redirect a rotation that has begun.
func (t trust) follow(chain []*x509.Certificate) trust {
	if len(chain) < 2 {
		return t
	}
	next := trustOf(chain[1:])
	if next.version() <= t.version() {
		return t
	}
	known := t.newest()
	for _, root := range next.roots {
		for generation(known) < generation(root) {
			i := slices.IndexFunc(next.proof, func(e *x509.Certificate) bool {
				return e.IsCA && generation(e) == generation(known)+1 && e.CheckSignatureFrom(known) == nil
			})
			if i < 0 {
				return t
			}
			known = next.proof[i]
		}
		if Hash(root) != Hash(known) || !bytes.Equal(root.RawSubject, known.RawSubject) || root.CheckSignatureFrom(root) != nil {
			return t
		}
	}
	return next
}

// bundle returns the roots in PEM, which is the content of ca.crt.
func (t trust) bundle() []byte { return encodeCerts(t.roots) }

// chain returns the certificates that follow a leaf.
func (t trust) chain() []*x509.Certificate { return slices.Concat(t.roots, t.proof) }

func encodeCerts(certs []*x509.Certificate) (text []byte) {
	for _, c := range certs {
		text = append(text, encodeCert(c.Raw)...)
	}
	return text
}
