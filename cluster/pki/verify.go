package pki

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"time"
)

// Problem is why a certificate was refused: what is wrong, and what to do.
type Problem struct {
	Message string
	Hint    string
	cause   error
}

// Error returns the message with the hint.
func (p *Problem) Error() string {
	if p.Hint == "" {
		return p.Message
	}
	return p.Message + "; " + p.Hint
}

// Advice returns the hint as a sentence of its own.
func (p *Problem) Advice() string {
	if p.Hint == "" {
		return ""
	}
	return strings.ToUpper(p.Hint[:1]) + p.Hint[1:] + "."
}

// ownClock is the name in messages for the clock of the machine that refuses a certificate.
const ownClock = "this machine's clock"

// Remote returns the message for a client: it names the machine whose clock was read.
func (p *Problem) Remote(machine string) string {
	return strings.Replace(p.Message, ownClock, "the clock of "+machine, 1)
}

// Unwrap returns the error of crypto/x509.
func (p *Problem) Unwrap() error { return p.cause }

// verify checks a peer's chain against the trusted CAs and returns its leaf.
func verify(state tls.ConnectionState, t trust, usage x509.ExtKeyUsage, now time.Time) (*x509.Certificate, error) {
	if len(state.PeerCertificates) == 0 {
		return nil, &Problem{Message: "the other side showed no certificate"}
	}
	leaf := state.PeerCertificates[0]
	pool := x509.NewCertPool()
	for _, root := range t.roots {
		pool.AddCert(root)
	}
	_, err := leaf.Verify(x509.VerifyOptions{Roots: pool, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{usage}})
	if err != nil {
		return nil, explainRejection(err, leaf, t, now)
	}
	return leaf, nil
}

// retiredProblem returns the problem of a certificate whose CA has been retired.
func retiredProblem(leaf *x509.Certificate) *Problem {
	p := &Problem{Message: fmt.Sprintf("the certificate of %s %q was issued by a CA that has been retired", roleOf(leaf), leaf.Subject.CommonName)}
	switch {
	case roleOf(leaf) == RoleMaster:
		p.Hint = "that master has missed a rotation: if it is a member, copy pki/ca.key from another master and restart it"
	case roleOf(leaf) == RoleNode:
		p.Hint = "join it again with a new token (berth token create --role node --name " + leaf.Subject.CommonName + ")"
	case byProvider(leaf):
		p.Hint = "log in again with berth login --oidc"
	default:
		p.Hint = "log in with a new token (berth login); if no administrator is left, run berth login --local on a master"
	}
	return p
}

func explainRejection(err error, leaf *x509.Certificate, t trust, now time.Time) error {
	root := cmp.Or(t.issuerOf(leaf), t.newest())
	who := fmt.Sprintf("the certificate of %s %q", roleOf(leaf), leaf.Subject.CommonName)
	stamp := func(t time.Time) string { return t.UTC().Format(time.RFC3339) }
	// Whose it is comes first: a foreign certificate that has also expired is foreign.
	switch {
	case t.retired(leaf):
		return retiredProblem(leaf)
	case leaf.Issuer.CommonName == root.Subject.CommonName && GenerationOf(leaf) > generation(root):
		return &Problem{
			Message: who + " was issued by a newer CA of this cluster, and the machine that checks it has missed the rotation",
			Hint:    "log in or join again with a new token; on a master, copy pki/ca.key from another master and restart it",
			cause:   err,
		}
	case leaf.CheckSignatureFrom(root) != nil:
		return &Problem{
			Message: who + " was issued by another cluster's CA (" + leaf.Issuer.CommonName + ", not " + root.Subject.CommonName + ")",
			Hint:    "check that the address, the certificate files and the context belong to the same cluster",
			cause:   err,
		}
	}
	var invalid x509.CertificateInvalidError
	again := "if the clock is right, join again with a new token (berth token create)"
	if r := roleOf(leaf); r != RoleMaster && r != RoleNode {
		again = "if the clock is right, log in with a new token (berth login); if no administrator is left, run berth login --local on a master"
		if byProvider(leaf) {
			again = "log in again with berth login --oidc"
		}
	}
	switch {
	case now.Before(leaf.NotBefore):
		return &Problem{
			Message: fmt.Sprintf("%s is not valid before %s, but "+ownClock+" says %s", who, stamp(leaf.NotBefore), stamp(now)),
			Hint:    "set the clocks of both machines (NTP)",
			cause:   err,
		}
	case now.After(leaf.NotAfter):
		return &Problem{
			Message: fmt.Sprintf("%s expired at %s; "+ownClock+" says %s", who, stamp(leaf.NotAfter), stamp(now)),
			Hint:    again,
			cause:   err,
		}
	case now.After(root.NotAfter):
		return &Problem{Message: "the cluster's CA expired at " + stamp(root.NotAfter), Hint: "check this machine's clock", cause: err}
	case errors.As(err, &invalid) && invalid.Reason == x509.IncompatibleUsage:
		return &Problem{Message: who + " is not valid for this side of a connection", Hint: "use the certificate that was issued for this purpose", cause: err}
	}
	return &Problem{Message: who + " is not valid: " + err.Error(), cause: err}
}

func roleOf(c *x509.Certificate) string {
	if len(c.Subject.Organization) == 1 {
		return c.Subject.Organization[0]
	}
	return ""
}

// checkPeer checks the role and name of a verified certificate; an empty name allows any.
func checkPeer(leaf *x509.Certificate, wantRole, wantName string) error {
	if r := roleOf(leaf); r != wantRole {
		return &Problem{
			Message: fmt.Sprintf("expected a %s, but the other side is %s %q", wantRole, r, leaf.Subject.CommonName),
			Hint:    "check the address",
		}
	}
	if n := leaf.Subject.CommonName; wantName != "" && n != wantName {
		return &Problem{
			Message: fmt.Sprintf("expected %s %q, but the other side is %q", wantRole, wantName, n),
			Hint:    "check the address",
		}
	}
	return nil
}

// PinnedTLS returns the configuration for a connection to a master with nothing but a token: the
// chain that the master sends must end in the authority that the token pins, or in its successor.
func PinnedTLS(t Token) *tls.Config { return pinnedTLS(t, time.Now) }

func pinnedTLS(t Token, now func() time.Time) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		NextProtos: protocols,
		// Go's own check needs the authority in advance. VerifyConnection does the same once it has
		// found the pinned one in what the master sent.
		InsecureSkipVerify: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			for _, c := range s.PeerCertificates {
				if c.IsCA && Hash(c) == t.CAHash {
					leaf, err := verify(s, trustOf([]*x509.Certificate{c}).follow(s.PeerCertificates), x509.ExtKeyUsageServerAuth, now())
					if err != nil {
						return err
					}
					return checkPeer(leaf, RoleMaster, "")
				}
			}
			return &Problem{
				Message: "the master does not belong to the cluster that issued the token",
				Hint:    "check the address and the token; a token or pin also stops working after two rotations of the CA",
			}
		},
	}
}
