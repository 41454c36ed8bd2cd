package pki

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Roles that the TLS configurations of this package require; others have no meaning here.
const (
	RoleMaster = "master"
	RoleNode   = "node"
)

const (
	caLifetime      = 10 * 365 * 24 * time.Hour
	machineLifetime = 30 * 24 * time.Hour
	personLifetime  = 365 * 24 * time.Hour
	// backdate makes a new certificate valid on machines whose clock is behind.
	backdate = 5 * time.Minute
)

// Lifetime returns how long a certificate of the role is valid. Machines renew theirs by
// themselves; people's last longer.
func Lifetime(role string) time.Duration {
	if role == RoleMaster || role == RoleNode {
		return machineLifetime
	}
	return personLifetime
}

// IssuedAt returns when an authority of Berth issued a certificate, to the second.
func IssuedAt(c *x509.Certificate) time.Time { return c.NotBefore.Add(backdate) }

// CA is the certificate authority of one cluster. It follows rotations, during which it has two
// keys. It may be used by any number of goroutines.
type CA struct {
	*authority
	now          func() time.Time
	olderRelease bool // see ForOlderReleases
}

// authority is what the copies of a CA share.
type authority struct {
	state atomic.Pointer[caState]
	mu    sync.Mutex // serializes changes of state
	files *Files     // where changes are stored; nil: nowhere
}

// signer is a root certificate with its key.
type signer struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// NewCA creates the authority of a new cluster.
func NewCA(cluster string) (*CA, error) { return newCA(cluster, time.Now) }

func newCA(cluster string, now func() time.Time) (*CA, error) {
	first, err := newSigner(pkix.Name{CommonName: "Berth cluster " + cluster}, now())
	if err != nil {
		return nil, err
	}
	return caOf(&caState{current: first}, now), nil
}

func caOf(s *caState, now func() time.Time) *CA {
	ca := &CA{authority: &authority{}, now: now}
	ca.state.Store(s)
	return ca
}

func newSigner(subject pkix.Name, at time.Time) (signer, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return signer{}, err
	}
	serial, err := newSerial()
	if err != nil {
		return signer{}, err
	}
	t := &x509.Certificate{
		SerialNumber:          serial,
		Subject:               subject,
		NotBefore:             at.Add(-backdate),
		NotAfter:              at.Add(caLifetime),
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLenZero:        true,
	}
	der, err := x509.CreateCertificate(rand.Reader, t, t, &key.PublicKey, key)
	if err != nil {
		return signer{}, err
	}
	cert, err := x509.ParseCertificate(der)
	return signer{cert, key}, err
}

// ParseCA reads an authority from the results of CertPEM and KeyPEM.
func ParseCA(certPEM, keyPEM []byte) (*CA, error) {
	s, err := parseRotated(keyPEM)
	if err != nil {
		return nil, err
	}
	if s == nil {
		certs, err := parseCerts(certPEM)
		if err != nil {
			return nil, fmt.Errorf("the CA certificate: %w", err)
		}
		s = &caState{}
		if s.current, err = parseSigner(certs[0], keyPEM); err != nil {
			return nil, err
		}
	}
	return caOf(s, time.Now), nil
}

func parseSigner(cert *x509.Certificate, keyPEM []byte) (signer, error) {
	if !cert.IsCA {
		return signer{}, errors.New("the CA certificate is not one of a certificate authority")
	}
	key, err := parseKey(keyPEM)
	if err != nil {
		return signer{}, fmt.Errorf("the CA key: %w", err)
	}
	if !key.PublicKey.Equal(cert.PublicKey) {
		return signer{}, errors.New("the CA key does not belong to the CA certificate")
	}
	return signer{cert, key}, nil
}

// CertPEM returns the authority's certificate. During a rotation the new one follows it.
func (ca *CA) CertPEM() []byte { return ca.state.Load().announced().bundle() }

// KeyPEM returns the authority's key, with the state of its rotation: only for the disk and for
// other masters.
func (ca *CA) KeyPEM() ([]byte, error) { return ca.state.Load().encode() }

// Hash returns the pin: the result of the function Hash for the authority's certificate. It changes
// at the end of a rotation.
func (ca *CA) Hash() string { return Hash(ca.state.Load().current.cert) }

// Expires returns when the authority's certificate expires. It changes at the end of a rotation.
func (ca *CA) Expires() time.Time { return ca.state.Load().current.cert.NotAfter }

// Hash is the SHA-256 of a certificate's public key (its SubjectPublicKeyInfo), in hex.
func Hash(cert *x509.Certificate) string {
	sum := sha256.Sum256(cert.RawSubjectPublicKeyInfo)
	return hex.EncodeToString(sum[:])
}

var validName = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9._@-]{0,61}[A-Za-z0-9])?$`)

// CheckName returns an error if a name cannot be used in a certificate.
func CheckName(name string) error {
	if !validName.MatchString(name) {
		return fmt.Errorf("%q cannot be a name; use up to 63 letters, digits, '.', '-', '_' and '@', with a letter or digit at both ends", name)
	}
	return nil
}

// Request is a certificate request whose signature has been checked.
type Request struct {
	key       crypto.PublicKey
	Addresses []string // requested host names and IP addresses
	Withheld  []string // host names and IP addresses that the certificate must not carry
}

// ParseRequest reads a PKCS #10 request in PEM. Its subject is ignored.
func ParseRequest(csrPEM []byte) (*Request, error) {
	b, _ := pem.Decode(csrPEM)
	if b == nil || b.Type != "CERTIFICATE REQUEST" {
		return nil, errors.New("not a certificate request in PEM")
	}
	csr, err := x509.ParseCertificateRequest(b.Bytes)
	if err != nil {
		return nil, fmt.Errorf("the certificate request cannot be read: %w", err)
	}
	if err := csr.CheckSignature(); err != nil {
		return nil, fmt.Errorf("the certificate request is not signed by its own key: %w", err)
	}
	if k, ok := csr.PublicKey.(*ecdsa.PublicKey); !ok || k.Curve != elliptic.P256() {
		return nil, errors.New("the certificate request must carry a P-256 key")
	}
	r := &Request{key: csr.PublicKey, Addresses: slices.Clone(csr.DNSNames)}
	for _, ip := range csr.IPAddresses {
		r.Addresses = append(r.Addresses, ip.String())
	}
	return r, nil
}

// At returns the authority with another clock: its certificates are dated from that time on.
func (ca *CA) At(now time.Time) *CA {
	c := *ca
	c.now = func() time.Time { return now }
	return &c
}

// Issue returns a certificate for the key of a request, in PEM: the leaf, then the authority.
// Certificates of machines have the requested addresses in addition to their name, localhost and
// 127.0.0.1; those of people have none.
func (ca *CA) Issue(r *Request, name, role string) ([]byte, error) {
	return ca.issue(r, name, role, "", Lifetime(role))
}

func (ca *CA) issue(r *Request, name, role, login string, lifetime time.Duration) ([]byte, error) {
	if err := CheckName(name); err != nil {
		return nil, err
	}
	if err := CheckName(role); err != nil {
		return nil, err
	}
	serial, err := newSerial()
	if err != nil {
		return nil, err
	}
	at := ca.now()
	t := &x509.Certificate{
		SerialNumber: serial,
		Subject:      pkix.Name{CommonName: name, Organization: []string{role}},
		NotBefore:    at.Add(-backdate),
		NotAfter:     at.Add(lifetime),
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if login != "" {
		t.Subject.OrganizationalUnit = []string{login}
	}
	if role == RoleMaster || role == RoleNode {
		t.ExtKeyUsage = append(t.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
		addresses := append([]string{name, "localhost", "127.0.0.1", "::1"}, r.Addresses...)
		addresses = slices.DeleteFunc(addresses, func(a string) bool { return slices.Contains(r.Withheld, a) })
		t.DNSNames, t.IPAddresses = alternativeNames(addresses)
	}
	s := ca.state.Load()
	by := s.signer(role, ca.olderRelease)
	if t.NotAfter.After(by.cert.NotAfter) {
		t.NotAfter = by.cert.NotAfter
	}
	der, err := x509.CreateCertificate(rand.Reader, t, by.cert, r.key, by.key)
	if err != nil {
		return nil, err
	}
	return append(encodeCert(der), encodeCerts(s.announced().chain())...), nil
}

// alternativeNames divides addresses into names and IP addresses, without ports.
func alternativeNames(addresses []string) (names []string, ips []net.IP) {
	for _, a := range addresses {
		if h, _, err := net.SplitHostPort(a); err == nil {
			a = h
		}
		if ip := net.ParseIP(a); ip != nil {
			if !slices.ContainsFunc(ips, ip.Equal) {
				ips = append(ips, ip)
			}
		} else if a != "" && !slices.Contains(names, a) {
			names = append(names, a)
		}
	}
	return names, ips
}

// NewRequest creates a key and the request for its certificate, both in PEM. Addresses are host
// names or IP addresses, with or without a port.
func NewRequest(name string, addresses ...string) (keyPEM, csrPEM []byte, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	keyPEM, err = encodeKey(key)
	if err != nil {
		return nil, nil, err
	}
	csrPEM, err = request(key, name, addresses)
	return keyPEM, csrPEM, err
}

// RequestFor returns the request for another certificate of a key.
func RequestFor(keyPEM []byte, name string, addresses ...string) (csrPEM []byte, err error) {
	key, err := parseKey(keyPEM)
	if err != nil {
		return nil, err
	}
	return request(key, name, addresses)
}

func request(key *ecdsa.PrivateKey, name string, addresses []string) ([]byte, error) {
	t := &x509.CertificateRequest{Subject: pkix.Name{CommonName: name}}
	t.DNSNames, t.IPAddresses = alternativeNames(addresses)
	der, err := x509.CreateCertificateRequest(rand.Reader, t, key)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}), nil
}

func newSerial() (*big.Int, error) {
	return rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
}

func encodeCert(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

func encodeKey(key *ecdsa.PrivateKey) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), nil
}

func parseKey(keyPEM []byte) (*ecdsa.PrivateKey, error) {
	b, _ := pem.Decode(keyPEM)
	if b == nil || b.Type != "PRIVATE KEY" {
		return nil, errors.New("not a private key in PEM (PKCS #8)")
	}
	k, err := x509.ParsePKCS8PrivateKey(b.Bytes)
	if err != nil {
		return nil, err
	}
	key, ok := k.(*ecdsa.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("a %T, but Berth's keys are ECDSA", k)
	}
	return key, nil
}

// parseCerts reads at least one certificate.
func parseCerts(b []byte) ([]*x509.Certificate, error) {
	var out []*x509.Certificate
	for {
		var block *pem.Block
		if block, b = pem.Decode(b); block == nil {
			break
		}
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		out = append(out, c)
	}
	if len(out) == 0 {
		return nil, errors.New("no certificate in PEM")
	}
	return out, nil
}
