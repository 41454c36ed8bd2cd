package pki

import (
	"cmp"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Phase is the step that a master has reached in a rotation of the CA. Masters that are one step
// apart work together, so a step may be taken as soon as all masters have taken the previous one.
type Phase int

// The phases of a rotation, in their order. After the last one the new CA is the only one.
const (
	Stable     Phase = iota // no rotation is in progress
	Distribute              // the master has the new CA and accepts its certificates
	Switch                  // it announces the new CA, which issues all certificates but the masters'
	Retire                  // it presents a certificate of the new CA itself
)

// Stage identifies the state of a CA.
type Stage struct {
	Generation int // the number of finished rotations
	Phase      Phase
	Pin        string // of the newest CA
}

// compare orders stages. The pin decides between the new CAs of two leaders, neither of which has
// issued a certificate yet.
func (s Stage) compare(o Stage) int {
	return cmp.Or(cmp.Compare(s.Generation, o.Generation), cmp.Compare(s.Phase, o.Phase), cmp.Compare(s.Pin, o.Pin))
}

// caState is the content of ca.key. It is immutable.
type caState struct {
	current signer
	proof   []*x509.Certificate // the endorsement of current and the root that signed it; empty for the first CA
	since   time.Time           // when that root was retired

	phase       Phase
	next        signer            // zero in the phase Stable
	endorsement *x509.Certificate // of next
}

func (s *caState) stage() Stage {
	return Stage{Generation: generation(s.current.cert), Phase: s.phase, Pin: Hash(s.accepted().newest())}
}

// accepted returns the CAs whose certificates the master accepts.
func (s *caState) accepted() trust {
	if s.phase == Stable {
		return trust{roots: []*x509.Certificate{s.current.cert}, proof: s.proof}
	}
	return trust{roots: []*x509.Certificate{s.current.cert, s.next.cert}, proof: slices.Concat([]*x509.Certificate{s.endorsement}, s.proof)}
}

// announced returns the CAs that the master asks others to trust.
func (s *caState) announced() trust {
	if s.phase < Switch {
		return trust{roots: []*x509.Certificate{s.current.cert}, proof: s.proof}
	}
	return s.accepted()
}

// signer returns the CA that issues a certificate. Masters keep the old CA until the end, so that
// members that have not learned of the new one can still verify them.
func (s *caState) signer(role string, olderRelease bool) signer {
	if s.phase == Retire || s.phase == Switch && role != RoleMaster && !olderRelease {
		return s.next
	}
	return s.current
}

// Stage returns how far the rotations of the CA have come on this master.
func (ca *CA) Stage() Stage { return ca.state.Load().stage() }

// TrustVersion returns the result of the function TrustVersion for CertPEM.
func (ca *CA) TrustVersion() int { return ca.state.Load().announced().version() }

// Former returns the pin of the CA that was retired last, and when that happened. The pin is empty
// if there is none. Its holders can verify the masters until the next rotation ends.
func (ca *CA) Former() (pin string, retired time.Time) {
	s := ca.state.Load()
	if len(s.proof) == 0 {
		return "", time.Time{}
	}
	return Hash(s.proof[len(s.proof)-1]), s.since
}

// HasPin reports whether a pin is that of a current CA or of the one that was retired last.
func (ca *CA) HasPin(pin string) bool {
	return slices.ContainsFunc(ca.state.Load().accepted().chain(), func(c *x509.Certificate) bool { return Hash(c) == pin })
}

// Retired reports whether a certificate names a retired CA of this cluster as its issuer.
func (ca *CA) Retired(leaf *x509.Certificate) bool { return ca.state.Load().accepted().retired(leaf) }

// Outdated reports whether a rotation requires the replacement of a certificate.
func (ca *CA) Outdated(leaf *x509.Certificate) bool {
	return GenerationOf(leaf) < generation(ca.state.Load().signer(roleOf(leaf), false).cert)
}

// ForOlderReleases returns the authority for holders that cannot follow a rotation: it issues their
// certificates with the old CA for as long as possible.
func (ca *CA) ForOlderReleases() *CA {
	c := *ca
	c.olderRelease = true
	return &c
}

// Advance takes the step that follows a stage, and stores the result. From the phase Stable it
// begins a rotation, and from the phase Retire it deletes the old key. It does nothing if the CA is
// at another stage. The caller has to make sure that all masters are at that stage.
func (ca *CA) Advance(from Stage) error {
	ca.mu.Lock()
	defer ca.mu.Unlock()
	s := *ca.state.Load()
	if s.stage() != from {
		return nil
	}
	switch s.phase {
	case Stable:
		var err error
		if s.next, err = newSigner(successorOf(s.current.cert), ca.now()); err != nil {
			return err
		}
		der, err := x509.CreateCertificate(rand.Reader, s.next.cert, s.current.cert, &s.next.key.PublicKey, s.current.key)
		if err != nil {
			return err
		}
		if s.endorsement, err = x509.ParseCertificate(der); err != nil {
			return err
		}
		s.phase = Distribute
	case Distribute, Switch:
		s.phase++
	case Retire:
		s = caState{current: s.next, proof: []*x509.Certificate{s.endorsement, s.current.cert}, since: ca.now().UTC()}
	}
	return ca.replace(&s)
}

// Merge takes over the result of another master's KeyPEM if its stage is later, and stores it.
func (ca *CA) Merge(keyPEM []byte) error {
	other, err := parseRotated(keyPEM)
	if err != nil || other == nil { // a CA that was never rotated is at the first stage
		return err
	}
	ca.mu.Lock()
	defer ca.mu.Unlock()
	own := ca.state.Load()
	if a, b := other.current.cert.Subject.CommonName, own.current.cert.Subject.CommonName; a != b {
		return fmt.Errorf("the CA to merge is that of %s, not of %s", a, b)
	}
	if other.stage().compare(own.stage()) <= 0 {
		return nil
	}
	return ca.replace(other)
}

// replace stores a state, then uses it. The caller holds mu.
func (ca *CA) replace(s *caState) error {
	if ca.files != nil {
		if err := ca.files.saveState(s); err != nil {
			return err
		}
	}
	ca.state.Store(s)
	return nil
}

// rotationBlock is the type of the PEM block that follows the key in ca.key from the first rotation
// on. With it that file has the whole state, so that each step is one atomic write.
const rotationBlock = "BERTH CA ROTATION"

// storedRotation is the content of that block. Certificates and keys are in PEM.
type storedRotation struct {
	Chain   string    `json:"chain"` // see trust
	Since   time.Time `json:"since,omitzero"`
	Phase   Phase     `json:"phase,omitempty"`
	NextKey string    `json:"next_key,omitempty"`
}

func (s *caState) encode() ([]byte, error) {
	key, err := encodeKey(s.current.key)
	if err != nil || s.phase == Stable && len(s.proof) == 0 {
		return key, err
	}
	stored := storedRotation{Chain: string(encodeCerts(s.accepted().chain())), Since: s.since, Phase: s.phase}
	if s.phase != Stable {
		next, err := encodeKey(s.next.key)
		if err != nil {
			return nil, err
		}
		stored.NextKey = string(next)
	}
	b, err := json.Marshal(stored)
	if err != nil {
		return nil, err
	}
	return append(key, pem.EncodeToMemory(&pem.Block{Type: rotationBlock, Bytes: b})...), nil
}

// parseRotated reads the result of encode. It returns nil for a CA that was never rotated.
func parseRotated(keyPEM []byte) (*caState, error) {
	_, rest := pem.Decode(keyPEM)
	block, _ := pem.Decode(rest)
	if block == nil || block.Type != rotationBlock {
		return nil, nil
	}
	damaged := errors.New("the CA key has a damaged record of its rotation")
	var stored storedRotation
	if json.Unmarshal(block.Bytes, &stored) != nil || stored.Phase < Stable || stored.Phase > Retire {
		return nil, damaged
	}
	certs, err := parseCerts([]byte(stored.Chain))
	if err != nil {
		return nil, damaged
	}
	t := trustOf(certs)
	if len(t.proof) == 0 || (len(t.roots) == 1) != (stored.Phase == Stable) {
		return nil, damaged
	}
	s := &caState{proof: t.proof, since: stored.Since, phase: stored.Phase}
	if s.current, err = parseSigner(t.roots[0], keyPEM); err != nil || s.phase == Stable {
		return s, err
	}
	s.endorsement, s.proof = t.proof[0], t.proof[1:]
	s.next, err = parseSigner(t.roots[1], []byte(stored.NextKey))
	return s, err
}
