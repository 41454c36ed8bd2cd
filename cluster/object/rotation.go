package object

import (
	"bytes"
	"cmp"
	"slices"
	"time"
)

// RotationFormat is the format that all masters have to know for a rotation.
const RotationFormat = 3

// What can be rotated; the names are those in the paths of the API.
const (
	RotateCA      = "ca"
	RotateKeyring = "keyring"
)

// RotationPhase is the step that a master has reached in a rotation.
type RotationPhase string

// The phases of a rotation, in their order.
const (
	RotationNone       RotationPhase = ""
	RotationDistribute RotationPhase = "distribute" // the master has the new key
	RotationSwitch     RotationPhase = "switch"     // it uses the new key, and what the old one made is being replaced
	RotationRetire     RotationPhase = "retire"     // it presents a certificate of the new CA itself
)

// RotationStage is how far the rotations of the CA or of the keyring have come on a master.
type RotationStage struct {
	Generation int           `json:"generation"` // the number of finished rotations
	Phase      RotationPhase `json:"phase,omitempty"`
	Keys       string        `json:"keys"` // a digest that is equal on masters with the same keys
}

// Compare orders stages by their progress.
func (s RotationStage) Compare(o RotationStage) int {
	order := []RotationPhase{RotationNone, RotationDistribute, RotationSwitch, RotationRetire}
	return cmp.Or(cmp.Compare(s.Generation, o.Generation), cmp.Compare(slices.Index(order, s.Phase), slices.Index(order, o.Phase)))
}

// RotationRequest asks the masters to take as many steps of a rotation as are safe.
type RotationRequest struct {
	// Target is the generation to reach; see Rotation.Target. With it, a repeated request does not
	// begin another rotation.
	Target int `json:"target"`
	// Force retires the CA although holders that do not renew their certificates by themselves still
	// depend on it.
	Force bool `json:"force,omitempty"`
	// KeepOldKeys ends a rotation of the keyring without retiring any key.
	KeepOldKeys bool `json:"keep_old_keys,omitempty"`
	// PublicKey also replaces the key pair for the secrets in repositories.
	PublicKey bool `json:"public_key,omitempty"`
}

// Rotation describes the rotation that is in progress, or else the next one.
type Rotation struct {
	Stage RotationStage `json:"stage"` // the latest among the masters
	// Unfinished reports that a rotation is in progress, or that its end has not reached all masters.
	Unfinished bool `json:"unfinished"`
	// Target is the generation that this rotation leads to.
	Target int `json:"target"`
	// Unreachable are the masters that did not answer. No step is taken without them.
	Unreachable []string `json:"unreachable,omitempty"`

	CA *CAInfo `json:"ca,omitempty"`
	// Holders are those that depend on the old CA. Before the phase switch, those that will renew their
	// certificates by themselves are left out.
	Holders []RotationHolder `json:"holders,omitempty"`
	// Tokens are the IDs of the valid tokens that carry CA.FormerPin, and stop working with it.
	Tokens []string `json:"tokens,omitempty"`

	Keyring *KeyringInfo `json:"keyring,omitempty"`
	// Values is the number of encrypted values in the state, including those of earlier revisions.
	Values int `json:"values,omitempty"`
	// Secrets are the secrets and instances whose values come from a configuration, by stack. The
	// masters do not know which of them are committed as ciphertexts.
	Secrets map[string][]Ref `json:"secrets,omitempty"`
}

// RotationHolder is a node or user that stops working if the old CA is retired now.
type RotationHolder struct {
	Name string `json:"name"`
	Role Role   `json:"role"`
	Why  string `json:"why"`
	// Renewing reports that the holder is online and renews its certificates by itself. Not even a
	// forced rotation leaves it behind.
	Renewing bool `json:"renewing,omitempty"`
}

// CAInfo describes the cluster's CA.
type CAInfo struct {
	Pin     string    `json:"pin"`
	Expires time.Time `json:"expires"`
	// Rotating reports that the CA is being replaced.
	Rotating bool `json:"rotating,omitempty"`
	// FormerPin is that of the CA that was retired last, at the time Rotated. It works until the next
	// rotation ends.
	FormerPin string    `json:"former_pin,omitempty"`
	Rotated   time.Time `json:"rotated,omitzero"`
}

// KeyringInfo describes the keyring. It has nothing secret.
type KeyringInfo struct {
	Primary   string   `json:"primary"`        // the ID of the key that encrypts
	Next      string   `json:"next,omitempty"` // the ID of the key that the rotation in progress introduces
	Keys      []string `json:"keys"`           // the IDs of all keys that decrypt
	PublicKey string   `json:"public_key"`
	// OldPublicKeys have been replaced, and their ciphertexts are valid until they are retired.
	OldPublicKeys []string `json:"old_public_keys,omitempty"`
	// ReplacesPublicKey reports that the rotation in progress replaces the public key.
	ReplacesPublicKey bool `json:"replaces_public_key,omitempty"`
}

// ReplaceSealed returns an object in which each stored sensitive value is what f returns for it. f
// gets the object and the key to which the ciphertext is bound. If f changes no ciphertext, the
// result is the object itself.
func ReplaceSealed(o Object, f func(of Ref, key string, v Sensitive) Sensitive) Object {
	changed := false
	bound := func(of Ref) func(string, Sensitive) Sensitive {
		return func(key string, v Sensitive) Sensitive {
			next := f(of, key, v)
			changed = changed || !bytes.Equal(next.Sealed, v.Sealed)
			return next
		}
	}
	var out Object
	switch x := o.(type) {
	case Confidential:
		out = x.ReplaceSensitive(bound(x.Ref()))
	case *Content:
		c := *x
		c.Spec.Keys, c.Spec.BinaryKeys = replaceValues(c.Spec.Keys, bound(c.Spec.Of)), replaceValues(c.Spec.BinaryKeys, bound(c.Spec.Of))
		out = &c
	case *HostRecord:
		c := *x
		c.Spec.Key = bound(c.Ref())(TLSKey, c.Spec.Key)
		out = &c
	case *ACMECertificate:
		c := *x
		c.Spec.Key = bound(c.Ref())(TLSKey, c.Spec.Key)
		out = &c
	case *Revision:
		r := *x
		for i, c := range x.Spec.Changes {
			before, after := ReplaceSealed(c.Before.Object, f), ReplaceSealed(c.After.Object, f)
			if before == c.Before.Object && after == c.After.Object {
				continue
			}
			if !changed {
				r.Spec.Changes, changed = slices.Clone(x.Spec.Changes), true
			}
			r.Spec.Changes[i].Before.Object, r.Spec.Changes[i].After.Object = before, after
		}
		out = &r
	}
	if !changed {
		return o
	}
	return out
}

// Reseal adds an update that replaces the ciphertexts of an object; see PartSealed.
func (c *Changeset) Reseal(seen, o Object) {
	c.Changes = append(c.Changes, Change{Op: OpUpdate, Ref: o.Ref(), Part: PartSealed, Prior: seen.Head().Version, Created: seen.Head().Created, Object: Any{o}})
}
