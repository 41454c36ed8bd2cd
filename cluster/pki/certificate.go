package pki

import (
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Serial returns a certificate's serial number in hex, without leading zeros.
func Serial(c *x509.Certificate) string { return c.SerialNumber.Text(16) }

// ParseSerial converts a serial number, as openssl and browsers print it, to the form of Serial;
// empty if it is none.
func ParseSerial(s string) string {
	s = strings.TrimLeft(strings.ToLower(strings.ReplaceAll(s, ":", "")), "0")
	if strings.Trim(s, "0123456789abcdef") != "" {
		return ""
	}
	return s
}

// RoleOf returns the role in a certificate.
func RoleOf(c *x509.Certificate) string { return roleOf(c) }

// RenewAt returns when a certificate should be renewed: when two thirds of its life are over.
func RenewAt(c *x509.Certificate) time.Time { return renewAt(c) }

// Leaf returns the first certificate of a text in PEM, which may also have a key.
func Leaf(text []byte) (*x509.Certificate, error) {
	certs, err := parseCerts(text)
	if err != nil {
		return nil, err
	}
	return certs[0], nil
}

// Issued returns the certificates of a text in PEM, without the authority's own. All must
// have been issued by this authority.
func (ca *CA) Issued(text []byte) ([]*x509.Certificate, error) {
	certs, err := parseCerts(text)
	if err != nil {
		return nil, err
	}
	t := ca.state.Load().accepted()
	certs = slices.DeleteFunc(certs, func(c *x509.Certificate) bool { return c.IsCA && ca.HasPin(Hash(c)) })
	for _, c := range certs {
		if t.retired(c) {
			return nil, retiredProblem(c)
		}
		if c.IsCA || !t.signed(c) {
			return nil, fmt.Errorf("the certificate of %q was not issued by this cluster's CA", c.Subject.CommonName)
		}
	}
	if len(certs) == 0 {
		return nil, errors.New("there is no certificate but the CA's own")
	}
	return certs, nil
}

// EncodeCertificate returns a certificate in PEM.
func EncodeCertificate(c *x509.Certificate) []byte { return encodeCert(c.Raw) }

// Serial returns the serial number of the certificate in use.
func (i *Identity) Serial() string { return Serial(i.current.Load().Leaf) }

// VerifyHostname returns an error if the certificate in use is not valid for a host name or IP
// address.
func (i *Identity) VerifyHostname(host string) error {
	return i.current.Load().Leaf.VerifyHostname(host)
}

// Addresses returns the host names and IP addresses in the certificate, except those that every
// machine has.
func (i *Identity) Addresses() []string {
	leaf := i.current.Load().Leaf
	var out []string
	for _, ip := range leaf.IPAddresses {
		if !ip.IsLoopback() {
			out = append(out, ip.String())
		}
	}
	for _, n := range leaf.DNSNames {
		if n != "localhost" && n != leaf.Subject.CommonName {
			out = append(out, n)
		}
	}
	return out
}
