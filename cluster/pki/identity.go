package pki

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cenkalti/backoff/v7"
)

// protocols limits connections to HTTP/1.1, on which thousands of watch streams cost a seventh of
// what they cost on HTTP/2.
var protocols = []string{"http/1.1"}

// Identity is a certificate with its key, and the authority that it trusts. Its TLS configurations
// follow Install: connections made after a renewal use the new certificate, nothing has to be
// restarted. It learns of a rotation of the CA from the masters that it connects to. It may be used
// by any number of goroutines.
type Identity struct {
	trusted atomic.Pointer[trust]
	current atomic.Pointer[tls.Certificate]
	now     func() time.Time

	files    *Files        // where Follow stores a new certificate; nil: nowhere
	caFile   string        // see KeepTrustIn
	ofMaster atomic.Bool   // see Follow
	changing sync.Mutex    // serializes changes of trusted
	learned  chan struct{} // wakes Renew
	peers    peers

	mu       sync.Mutex
	verified map[[32]byte]bool // hashes of certificates whose chain has been checked
}

// NewIdentity returns an identity with a chain (leaf, then authority), the leaf's key and the
// authority, all in PEM. A certificate that has expired or whose CA is retired is accepted: a
// machine may have one on its disk, and its peers refuse it and say why.
func NewIdentity(chainPEM, keyPEM, caPEM []byte) (*Identity, error) {
	roots, err := parseCerts(caPEM)
	if err != nil {
		return nil, fmt.Errorf("the CA certificate: %w", err)
	}
	i := &Identity{now: time.Now, learned: make(chan struct{}, 1), verified: map[[32]byte]bool{}}
	i.trusted.Store(new(trustOf(roots)))
	if err := i.Install(chainPEM, keyPEM); err != nil {
		return nil, err
	}
	return i, nil
}

// Install replaces the certificate and key.
func (i *Identity) Install(chainPEM, keyPEM []byte) error {
	install, err := i.prepare(chainPEM, keyPEM)
	if err == nil {
		install()
	}
	return err
}

// prepare checks a certificate and its key, and returns a function that installs them.
func (i *Identity) prepare(chainPEM, keyPEM []byte) (install func(), err error) {
	c, err := tls.X509KeyPair(chainPEM, keyPEM)
	if err != nil {
		return nil, fmt.Errorf("the certificate and its key: %w", err)
	}
	chain, err := parseCerts(chainPEM)
	if err != nil {
		return nil, err
	}
	c.Leaf = chain[0]
	t := i.trustFor(chain)
	if !t.signed(c.Leaf) && !t.retired(c.Leaf) {
		return nil, explainRejection(x509.UnknownAuthorityError{Cert: c.Leaf}, c.Leaf, t, i.now())
	}
	if len(c.Certificate) == 1 {
		c.Certificate = append(c.Certificate, t.roots[0].Raw) // clients that pin the authority need it
	}
	return func() { i.learn(t); i.current.Store(&c) }, nil
}

// Name returns the certificate's name.
func (i *Identity) Name() string { return i.current.Load().Leaf.Subject.CommonName }

// Role returns the certificate's role.
func (i *Identity) Role() string { return roleOf(i.current.Load().Leaf) }

// Expires returns when the certificate in use expires.
func (i *Identity) Expires() time.Time { return i.current.Load().Leaf.NotAfter }

// CAHash returns the hash that tokens of this cluster pin.
func (i *Identity) CAHash() string { return Hash(i.trusted.Load().roots[0]) }

func (i *Identity) base() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		NextProtos: protocols,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			return i.current.Load(), nil
		},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return i.current.Load(), nil
		},
	}
}

// ServerTLS returns the configuration of the masters' API. It requests a client's certificate but
// does not verify it in the handshake: some routes need none, and only an HTTP response can explain
// to a client what is wrong with the one it has. The server has to call Authenticate on each
// request.
func (i *Identity) ServerTLS() *tls.Config {
	c := i.base()
	c.ClientAuth = tls.RequestClientCert
	return c
}

// Authenticate returns the identity at the other end of a connection with ServerTLS. Without a
// certificate name and role are empty. Errors are of type *Problem.
func (i *Identity) Authenticate(s tls.ConnectionState) (name, role string, err error) {
	if len(s.PeerCertificates) == 0 {
		return "", "", nil
	}
	leaf, now := s.PeerCertificates[0], i.now()
	key := sha256.Sum256(leaf.Raw)
	i.mu.Lock()
	known := i.verified[key]
	i.mu.Unlock()
	// A verified chain stays valid, except for its dates and the retirement of its CA.
	if !known || i.trusted.Load().retired(leaf) || now.After(leaf.NotAfter) || now.Before(leaf.NotBefore) {
		if _, err := i.verifyPeer(s, x509.ExtKeyUsageClientAuth); err != nil {
			return "", "", err
		}
		i.mu.Lock()
		if len(i.verified) >= 1<<14 {
			clear(i.verified)
		}
		i.verified[key] = true
		i.mu.Unlock()
	}
	return leaf.Subject.CommonName, roleOf(leaf), nil
}

// MutualTLS returns the configuration of a server for the given roles only: a node's agent serves
// masters. Others fail in the handshake.
func (i *Identity) MutualTLS(roles ...string) *tls.Config {
	c := i.base()
	c.ClientAuth = tls.RequireAnyClientCert
	c.VerifyConnection = func(s tls.ConnectionState) error {
		leaf, err := i.verifyPeer(s, x509.ExtKeyUsageClientAuth)
		if err != nil {
			return err
		}
		for _, r := range roles {
			if roleOf(leaf) == r {
				return nil
			}
		}
		return &Problem{Message: fmt.Sprintf("role %s of %q is not served here", roleOf(leaf), leaf.Subject.CommonName)}
	}
	return c
}

// PeerTLS returns the configuration for both ends of connections between masters.
func (i *Identity) PeerTLS() *tls.Config {
	c := i.MutualTLS(RoleMaster)
	check := func(s tls.ConnectionState) error {
		leaf, err := i.verifyPeer(s, x509.ExtKeyUsageServerAuth)
		if err != nil {
			return err
		}
		return checkPeer(leaf, RoleMaster, "")
	}
	c.InsecureSkipVerify = true // VerifyConnection does it, by role instead of host name
	c.VerifyConnection = check  // masters' certificates are valid for both sides
	server := c.Clone()
	c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		own := server.Clone()
		own.VerifyConnection = func(s tls.ConnectionState) error {
			err := check(s)
			if err == nil {
				i.peers.add(hello.Conn, s.PeerCertificates[0])
			}
			return err
		}
		return own, nil
	}
	return c
}

// ClientTLS returns the configuration for connections to a member of the cluster with a role and,
// unless name is empty, a name. Host names are not checked: a certificate identifies a member and
// not its address.
func (i *Identity) ClientTLS(role, name string) *tls.Config {
	c := i.base()
	c.InsecureSkipVerify = true // VerifyConnection does it, by role instead of host name
	c.VerifyConnection = func(s tls.ConnectionState) error {
		leaf, err := i.verifyPeer(s, x509.ExtKeyUsageServerAuth)
		if err != nil {
			return err
		}
		return checkPeer(leaf, role, name)
	}
	return c
}

// renewAt returns when two thirds of a certificate's life are over.
func renewAt(c *x509.Certificate) time.Time {
	return c.NotBefore.Add(c.NotAfter.Sub(c.NotBefore) * 2 / 3)
}

// renewalEvery is how often Renew checks the clock, which may be set, or stop while a machine
// sleeps.
const renewalEvery = 10 * time.Minute

// Renew requests a new certificate with a new key whenever two thirds of the old one's life are
// over or the CA is being rotated, passes it to keep, which stores it, and installs it. It returns
// when ctx ends. A failed attempt is passed to failed and repeated after a minute, then more slowly,
// up to an hour. During a rotation it is repeated after a second, up to a minute.
func (i *Identity) Renew(ctx context.Context, addresses []string, ask func(ctx context.Context, csrPEM []byte) (chainPEM []byte, err error), keep func(chainPEM, keyPEM []byte) error, failed func(error)) error {
	delays := backoff.ExponentialBackOff{InitialInterval: time.Minute, Multiplier: 2, MaxInterval: time.Hour}
	hurried := backoff.ExponentialBackOff{InitialInterval: time.Second, Multiplier: 2, MaxInterval: time.Minute}
	due := i.renewalDue()
	for {
		wait := due.Sub(i.now())
		if i.now().Before(i.current.Load().Leaf.NotBefore) {
			wait = 0 // it was issued by a clock that was ahead
		}
		if wait > 0 && !i.Outdated() {
			if err := i.sleep(ctx, min(wait, renewalEvery)); err != nil {
				return err
			}
			continue
		}
		if err := i.renew(ctx, addresses, ask, keep); err != nil {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			failed(fmt.Errorf("renewing the certificate of %q, which expires at %s: %w", i.Name(), i.Expires().UTC().Format(time.RFC3339), err))
			delay := delays.NextBackOff()
			if i.Outdated() {
				delay = hurried.NextBackOff()
			}
			if err := i.sleep(ctx, delay+rand.N(delay/4)); err != nil {
				return err
			}
			continue
		}
		if i.Outdated() { // the master that answered has not switched to the new CA yet
			if err := i.sleep(ctx, hurried.NextBackOff()); err != nil {
				return err
			}
		} else {
			hurried.Reset()
		}
		delays.Reset()
		due = i.renewalDue()
	}
}

// sleep waits for a duration, or until the identity learns of a step of a rotation.
func (i *Identity) sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-i.learned:
		return nil
	case <-t.C:
		return nil
	}
}

// renewalDue returns when to renew. It distributes the renewals of machines that joined together
// over a twentieth of a certificate's life.
func (i *Identity) renewalDue() time.Time {
	leaf := i.current.Load().Leaf
	return renewAt(leaf).Add(rand.N(leaf.NotAfter.Sub(leaf.NotBefore)/20 + 1))
}

func (i *Identity) renew(ctx context.Context, addresses []string, ask func(context.Context, []byte) ([]byte, error), keep func([]byte, []byte) error) error {
	key, csr, err := NewRequest(i.Name(), addresses...)
	if err != nil {
		return err
	}
	chain, err := ask(ctx, csr)
	if err != nil {
		return err
	}
	certs, err := parseCerts(chain)
	if err != nil {
		return err
	}
	if certs[0].Subject.CommonName != i.Name() || roleOf(certs[0]) != i.Role() {
		return errors.New("the new certificate has another name or role")
	}
	install, err := i.prepare(chain, key)
	if err != nil {
		return err
	}
	// The masters retire a CA when they see the new certificate, so it must be on the disk by then.
	// A certificate that is about to expire is replaced in any case.
	if err = keep(chain, key); err == nil || !i.Outdated() || i.now().After(renewAt(i.Leaf())) {
		install()
	}
	return err
}
