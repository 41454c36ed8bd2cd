package pki

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"strings"
	"testing"
	"time"
)

// advanced returns a copy of a CA after some steps of a rotation, as another master would read it.
func advanced(t *testing.T, ca *CA, steps int) *CA {
	t.Helper()
	key, err := ca.KeyPEM()
	if err == nil {
		ca, err = ParseCA(ca.CertPEM(), key)
	}
	if err == nil && steps > 0 {
		if err = ca.Advance(ca.Stage()); err == nil {
			return advanced(t, ca, steps-1)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

// presented returns what the peers of an identity see of it.
func presented(t *testing.T, id *Identity) tls.ConnectionState {
	t.Helper()
	var s tls.ConnectionState
	for _, der := range id.current.Load().Certificate {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			t.Fatal(err)
		}
		s.PeerCertificates = append(s.PeerCertificates, c)
	}
	return s
}

func masterOf(t *testing.T, ca *CA) *Identity {
	t.Helper()
	id := testIdentity(t, ca, "m1", RoleMaster)
	if err := id.Follow(ca); err != nil {
		t.Fatal(err)
	}
	return id
}

func TestOldKeyCannotImpersonateAMaster(t *testing.T) {
	old := testCA(t, "a", time.Now)
	switched := advanced(t, old, 2)
	retired := advanced(t, switched, 2)
	node := testIdentity(t, old, "n1", RoleNode)
	connect := func(ca *CA) error {
		return node.ClientTLS(RoleMaster, "").VerifyConnection(presented(t, masterOf(t, ca)))
	}
	if err := connect(switched); err != nil || !node.Outdated() {
		t.Fatalf("the node has not learned of the new CA: %v", err)
	}
	for _, steps := range []int{4, 8} {
		if connect(advanced(t, old, steps)) == nil {
			t.Errorf("the node has followed another successor of the old CA, after %d steps", steps)
		}
	}
	if err := errors.Join(connect(retired), connect(advanced(t, switched, 1))); err != nil {
		t.Fatal(err)
	}
	if node.CAHash() != retired.Hash() || node.Origin() != old.Hash() {
		t.Errorf("the node has the pin %s and the origin %s", node.CAHash(), node.Origin())
	}
	forged := presented(t, masterOf(t, old))
	_, _, byMaster := masterOf(t, retired).Authenticate(forged)
	for who, err := range map[string]error{"node": connect(old), "master": byMaster, "Raft": masterOf(t, retired).PeerTLS().VerifyConnection(forged)} {
		if err == nil || !strings.Contains(err.Error(), "has been retired") {
			t.Errorf("%s: %v", who, err)
		}
	}
	if PinnedTLS(Token{CAHash: retired.Hash()}).VerifyConnection(forged) == nil {
		t.Error("the new pin accepts the old CA")
	}
}

// Older releases read only the first certificate of ca.crt, and programs such as curl follow no endorsement.
func TestStandardVerificationDuringARotation(t *testing.T) {
	old := testCA(t, "a", time.Now)
	switched := advanced(t, old, 2)
	verifies := func(bundle []byte, id *Identity) bool {
		roots, sent := x509.NewCertPool(), x509.NewCertPool()
		roots.AppendCertsFromPEM(bundle)
		for _, c := range presented(t, id).PeerCertificates[1:] {
			sent.AddCert(c)
		}
		_, err := id.Leaf().Verify(x509.VerifyOptions{Roots: roots, Intermediates: sent})
		return err == nil
	}
	if !verifies(old.CertPEM(), masterOf(t, switched)) || !verifies(old.CertPEM(), testIdentity(t, switched.ForOlderReleases(), "n1", RoleNode)) {
		t.Error("the old ca.crt stops working before the retirement")
	}
	for steps := range 3 {
		if !verifies(switched.CertPEM(), masterOf(t, advanced(t, switched, steps))) {
			t.Errorf("the bundle does not work %d steps after the switch", steps)
		}
	}
}

// A power cut may come after the write of ca.key, before those of ca.crt and tls.pem.
func TestMasterRepairsItsFilesAfterAStep(t *testing.T) {
	ca, files := testCA(t, "a", time.Now), Files{Dir: t.TempDir()}
	if err := errors.Join(files.SaveCA(ca), files.SaveIdentity(issued(t, ca, "m1", RoleMaster, time.Hour))); err != nil {
		t.Fatal(err)
	}
	for step := range 8 {
		ca = advanced(t, ca, 1)
		key, keyErr := ca.KeyPEM()
		writeErr := files.write("ca.key", key)
		stored, caErr := files.CA()
		id, idErr := files.Identity()
		if err := errors.Join(keyErr, writeErr, caErr, idErr); err != nil {
			t.Fatalf("step %d: %v", step+1, err)
		}
		followErr := id.Follow(stored)
		bundle, readErr := os.ReadFile(files.path("ca.crt"))
		id, idErr = files.Identity()
		if err := errors.Join(followErr, readErr, idErr); err != nil || stored.Stage() != ca.Stage() || string(bundle) != string(ca.CertPEM()) || ca.Outdated(id.Leaf()) {
			t.Fatalf("step %d: the files are not up to date: %v", step+1, err)
		}
	}
}

func TestTwoLeadersAgreeOnOneNewCA(t *testing.T) {
	old := testCA(t, "a", time.Now)
	a, b, foreign := advanced(t, old, 1), advanced(t, old, 1), advanced(t, testCA(t, "b", time.Now), 4)
	merge := func(to, from *CA) error {
		key, err := from.KeyPEM()
		return errors.Join(err, to.Merge(key))
	}
	if err := errors.Join(merge(a, b), merge(b, a), merge(a, old)); err != nil || a.Stage() != b.Stage() || a.Stage().Phase != Distribute {
		t.Errorf("%v and %v: %v", a.Stage(), b.Stage(), err)
	}
	if merge(a, foreign) == nil {
		t.Error("the CA of another cluster was merged")
	}
}
