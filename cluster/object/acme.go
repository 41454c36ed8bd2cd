package object

import "time"

// ACMECertificateSpec has the certificate of a host from one CA, and the state of the order for the next one.
type ACMECertificateSpec struct {
	Host      string    `json:"host"`
	Directory string    `json:"directory"`
	Chain     string    `json:"chain,omitempty"` // in PEM; empty until the first order has succeeded
	Key       Sensitive `json:"key,omitzero"`
	Order     ACMEOrder `json:"order,omitzero"`
}

// ACMEOrder records which node asks the CA for a certificate, and how its earlier attempts have ended.
type ACMEOrder struct {
	Node      string    `json:"node,omitempty"` // that makes the current attempt, or has made the last one
	Email     string    `json:"email,omitempty"`
	Active    bool      `json:"active,omitempty"`
	Until     time.Time `json:"until,omitzero"`      // the earliest start of another attempt
	Challenge string    `json:"challenge,omitempty"` // the key authorization, which is public
	Failure   string    `json:"failure,omitempty"`
	Failures  int       `json:"failures,omitempty"`

	Path          ChallengePath `json:"path,omitempty" older:"omit"`           // what Node found before its attempt
	BlindFailures int           `json:"blind_failures,omitempty" older:"omit"` // those of Failures that followed a failed test of the path
	RetryAt       time.Time     `json:"retry_at,omitzero" older:"omit"`        // the CA accepts no attempt before this time
	Requested     bool          `json:"requested,omitempty" older:"omit"`      // a user or another node has asked for a new certificate
	DNS           string        `json:"dns,omitempty" older:"omit"`            // a digest of the settings and the token of the attempt's DNS challenge
}

// ChallengePath says how far a node got when it requested a test challenge by the host's name. A higher value is
// better, and 0 means that the node has made no test.
type ChallengePath int

// The results of a test of the challenge path.
const (
	ChallengeUnresolved ChallengePath = iota + 1 // the name has no address
	ChallengeUnanswered                          // no ingress node of this cluster has answered
	ChallengeAnswered
)

// ACMECertificate is a certificate that the ingress nodes share. The masters write it for them, and
// delete it with the record of its host.
type ACMECertificate struct {
	Meta `json:"meta"`
	Spec ACMECertificateSpec `json:"spec"`
}

// SpecPtr returns the specification.
func (o *ACMECertificate) SpecPtr() any { return &o.Spec }

// StatusPtr returns nil, because the ingresses have the status of a certificate.
func (o *ACMECertificate) StatusPtr() any { return nil }

// Clone returns a shallow copy.
func (o *ACMECertificate) Clone() Object { c := *o; return &c }

// KeyPair is a certificate chain with its private key, both in PEM.
type KeyPair struct {
	Chain string `json:"chain"`
	Key   string `json:"key"`
}

// ACMERequest is what an ingress node reports about the certificate of a host.
type ACMERequest struct {
	Host      string  `json:"host"`
	Account   ACME    `json:"account"`
	Have      KeyPair `json:"have,omitzero"`       // the masters store it if it is newer than theirs
	Claim     bool    `json:"claim,omitempty"`     // the node asks to order a replacement for Have
	Challenge string  `json:"challenge,omitempty"` // of the node's order
	Failure   string  `json:"failure,omitempty"`   // ends the node's order

	Epoch      uint64        `json:"epoch,omitempty" older:"omit"`      // of the host when the node got Have; 0 if unknown
	Path       ChallengePath `json:"path,omitempty" older:"omit"`       // accompanies Claim
	RetryAfter Duration      `json:"retry_after,omitzero" older:"omit"` // accompanies Failure if the CA has asked for a pause
}

// ACMEAnswer is the masters' answer to an ACMERequest.
type ACMEAnswer struct {
	Current KeyPair  `json:"current,omitzero"`  // set if it differs from the node's
	Granted bool     `json:"granted,omitempty"` // the node may order now
	Wait    Duration `json:"wait,omitempty"`    // until a refused claim should be repeated

	Epoch uint64 `json:"epoch,omitempty" older:"omit"` // of the host; the node discards a certificate of another epoch
	Test  string `json:"test,omitempty" older:"omit"`  // a key authorization that all ingress nodes answer
	Renew bool   `json:"renew,omitempty" older:"omit"` // the certificate is due, whatever its age

	DNS DNSAccess `json:"dns,omitzero" older:"omit"` // accompanies a granted claim for the DNS challenge
}

// ACMEChallenges are the key authorizations of the active orders for a host.
type ACMEChallenges struct {
	Challenges []string `json:"challenges,omitempty"`
}
