package seal

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"filippo.io/age"

	"github.com/berthdev/berth/cluster/object"
)

// MaxValue is the size in bytes of the largest value that can be encrypted with a public key.
const MaxValue = 1 << 20

// PublicKey encrypts values that only the masters of one cluster can decrypt. It is not secret.
type PublicKey struct {
	cluster   string
	recipient *age.X25519Recipient
}

const publicKeyStart = "berth-public-key:"

var publicKeyForm = regexp.MustCompile(`^` + publicKeyStart + `([0-9a-f]{16}):(age1\w+)$`)

// PublicKey returns the cluster's public key. It changes only in a rotation that asks for it.
func (k *Keyring) PublicKey() PublicKey {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return PublicKey{k.ring.Cluster, k.pairs[cmp.Or(k.ring.Pair, rootPair)].Recipient()}
}

// ParsePublicKey reads what String returns. Empty lines and lines that begin with # are ignored. Errors
// do not quote the text, which may be a secret that was passed by mistake.
func ParsePublicKey(text string) (PublicKey, error) {
	var lines []string
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			lines = append(lines, line)
		}
	}
	if len(lines) != 1 || !strings.HasPrefix(lines[0], publicKeyStart) {
		return PublicKey{}, errors.New("this is not the public key of a cluster, which is one line that begins with " + publicKeyStart)
	}
	if m := publicKeyForm.FindStringSubmatch(lines[0]); m != nil {
		//nolint:staticcheck // Released public keys and ciphertexts use X25519.
		if recipient, err := age.ParseX25519Recipient(m[2]); err == nil {
			return PublicKey{m[1], recipient}, nil
		}
	}
	return PublicKey{}, errors.New("the public key is damaged: characters are missing or were changed")
}

// String returns the key as one line, with the ID of its cluster.
func (p PublicKey) String() string { return publicKeyStart + p.cluster + ":" + p.recipient.String() }

// Cluster returns the ID of the key's cluster.
func (p PublicKey) Cluster() string { return p.cluster }

// Encrypt returns the text of a ciphertext that is valid for the given objects in the given namespaces; see
// object.CiphertextScope. The payload is the scope, a newline and the value.
func (p PublicKey) Encrypt(value []byte, namespaces, objects []string) (string, error) {
	scope := object.CiphertextScope{Cluster: p.cluster, Namespaces: namespaces, Objects: objects}
	switch err := scope.Check(); {
	case err != nil:
		return "", err
	case len(value) > MaxValue:
		return "", fmt.Errorf("the value is larger than %s, which is the limit", object.Bytes(MaxValue).Human())
	case object.HasCiphertext(string(value)):
		return "", errors.New("the value is encrypted already; to use it elsewhere, encrypt the plain value again")
	}
	return p.encrypt(value, scope)
}

func (p PublicKey) encrypt(value []byte, scope object.CiphertextScope) (string, error) {
	var payload bytes.Buffer
	w, err := age.Encrypt(&payload, p.recipient)
	if err != nil {
		return "", err
	}
	if _, err := w.Write(append([]byte(scope.String()+"\n"), value...)); err != nil {
		return "", err
	}
	if err := w.Close(); err != nil {
		return "", err
	}
	return object.Ciphertext{Scope: scope, Payload: payload.Bytes()}.String(), nil
}
