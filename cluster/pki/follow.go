package pki

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io/fs"
	"os"
	"slices"

	"github.com/berthdev/berth/cluster/durable"
)

// KeepTrustIn makes the identity replace a file with the trusted CAs whenever a rotation changes
// them. Call it before the identity is used. Identities from Files.Identity do that already.
func (i *Identity) KeepTrustIn(caFile string) { i.caFile = caFile }

// Outdated reports whether the identity has learned of a newer CA than the one that issued its
// certificate, so that it has to be renewed.
func (i *Identity) Outdated() bool {
	return !i.ofMaster.Load() && GenerationOf(i.current.Load().Leaf) < generation(i.trusted.Load().newest())
}

// Leaf returns the certificate in use.
func (i *Identity) Leaf() *x509.Certificate { return i.current.Load().Leaf }

// TrustedPEM returns the CAs that the identity trusts now.
func (i *Identity) TrustedPEM() []byte { return i.trusted.Load().bundle() }

// Origin identifies the cluster. Unlike CAHash, it stays the same when the CA is rotated.
func (i *Identity) Origin() string { return origin(i.trusted.Load().roots[0]) }

// trustFor returns the trust with which to verify a chain.
func (i *Identity) trustFor(chain []*x509.Certificate) trust {
	if i.ofMaster.Load() {
		return *i.trusted.Load()
	}
	return i.trusted.Load().follow(chain)
}

// verifyPeer checks the chain of a peer and returns its leaf. If the peer is a master that
// announces a step of a rotation, the identity takes that step.
func (i *Identity) verifyPeer(s tls.ConnectionState, usage x509.ExtKeyUsage) (*x509.Certificate, error) {
	t := i.trustFor(s.PeerCertificates)
	leaf, err := verify(s, t, usage, i.now())
	if err == nil && roleOf(leaf) == RoleMaster {
		i.learn(t)
	}
	return leaf, err
}

// learn switches to a trust if it is newer than the current one.
func (i *Identity) learn(t trust) {
	if t.version() <= i.trusted.Load().version() {
		return
	}
	i.changing.Lock()
	defer i.changing.Unlock()
	if i.ofMaster.Load() || t.version() <= i.trusted.Load().version() {
		return
	}
	i.trusted.Store(&t)
	_ = i.saveTrust(t) // the file may be read-only; the next process then learns the same from the masters
	select {
	case i.learned <- struct{}{}:
	default:
	}
}

// saveTrust writes the roots to the identity's file, unless that is up to date.
func (i *Identity) saveTrust(t trust) error {
	if i.caFile == "" {
		return nil
	}
	stored, err := os.ReadFile(i.caFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) || TrustVersion(stored) >= t.version() {
		return err
	}
	return durable.Replace(i.caFile, t.bundle())
}

// Follow brings the identity of a master in line with the stage of its CA: it accepts and announces
// what the CA does, and gets a new certificate if it needs one. From then on it does not learn from
// other masters, so the caller has to repeat the call after each change of the CA.
func (i *Identity) Follow(ca *CA) error {
	if i.current.Load() == nil {
		return nil // the zero Identity, of a server that is used without TLS
	}
	i.changing.Lock()
	defer i.changing.Unlock()
	i.ofMaster.Store(true)
	s := ca.state.Load()
	accepted, c := s.accepted(), *i.current.Load()
	if before := i.trusted.Swap(&accepted); generation(before.roots[0]) < generation(accepted.roots[0]) {
		i.peers.closeRetired(accepted)
	}
	if ca.Outdated(c.Leaf) {
		addresses := slices.Clone(c.Leaf.DNSNames)
		for _, ip := range c.Leaf.IPAddresses {
			addresses = append(addresses, ip.String())
		}
		key, csr, err := NewRequest(i.Name(), addresses...)
		if err != nil {
			return err
		}
		request, err := ParseRequest(csr)
		if err != nil {
			return err
		}
		chain, err := ca.Issue(request, i.Name(), i.Role())
		if err != nil {
			return err
		}
		if c, err = tls.X509KeyPair(chain, key); err != nil {
			return err
		}
		if i.files != nil {
			if err := i.files.SaveIdentity(chain, key); err != nil {
				return err
			}
		}
	}
	c.Certificate = c.Certificate[:1:1]
	for _, x := range s.announced().chain() {
		c.Certificate = append(c.Certificate, x.Raw)
	}
	i.current.Store(&c)
	return i.saveTrust(s.announced()) // a crash may have come between the writes of ca.key and ca.crt
}
