// Package seal encrypts secrets: values are encrypted before they enter the Raft log, and digested
// so that equal values can be recognized without showing them. It also signs plans so that they
// cannot be edited.
//
// Every value is encrypted under a data key of its own, that key under the keyring's, and both are
// bound to the secret and key they belong to, so that a ciphertext moved elsewhere cannot be
// decrypted. The keyring is a file on each master and never in Raft. The package is called before
// proposing and after reading, never by the FSM, since it is not deterministic.
//
// A cluster also has a PublicKey, with which people encrypt the values that they commit. The masters
// decrypt these when they make and apply a plan, and store them like any other value.
//
// A rotation replaces the key that encrypts, and on request the key pair; see Keyring.Advance. The root
// key never changes, so digests and the seals of saved plans stay valid.
package seal
