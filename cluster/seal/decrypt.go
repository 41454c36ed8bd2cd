package seal

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"slices"
	"unicode/utf8"

	"filippo.io/age"

	"github.com/berthdev/berth/cluster/object"
)

// Decrypt returns the plain text of an object's sensitive value that has come as Sensitive.Encrypted: the
// text that a configuration with the plain value would have sent. CodeInvalid: a ciphertext is damaged, or
// is not meant for this cluster and this object.
func (k *Keyring) Decrypt(o object.Confidential, key string) (string, error) {
	value, _ := o.SensitiveValue(key)
	binary := slices.Contains(object.BinaryKeys(o), key)
	text, err := object.ReplaceCiphertexts(o.Ref(), value.Encrypted, func(c object.Ciphertext) (string, error) {
		plain, err := k.open(c, o.Ref())
		switch {
		case err != nil:
			return "", err
		case binary:
			return base64.StdEncoding.EncodeToString(plain), nil
		case !utf8.Valid(plain):
			return "", errors.New("is not UTF-8 text when it is decrypted. Put it into the binary_data of a secret")
		}
		return string(plain), nil
	})
	if err != nil {
		return "", object.Errorf(object.CodeInvalid, o.Ref(), "the value of %.253q %w", key, err)
	}
	return text, nil
}

// open decrypts a ciphertext for an object.
func (k *Keyring) open(c object.Ciphertext, of object.Ref) ([]byte, error) {
	if own := k.Cluster(); c.Scope.Cluster != own {
		return nil, fmt.Errorf("was encrypted for the cluster %s, but this is the cluster %s. Check the selected cluster and the variable file, or encrypt the value again with the key that berth secret public-key prints", c.Scope.Cluster, own)
	}
	if err := c.Scope.Allows(of); err != nil {
		return nil, err
	}
	var identities []age.Identity
	k.mu.RLock()
	for _, pair := range k.pairs {
		identities = append(identities, oneRecipient{pair})
	}
	k.mu.RUnlock()
	var payload []byte
	r, err := age.Decrypt(bytes.NewReader(c.Payload), identities...)
	if err == nil {
		payload, err = io.ReadAll(r)
	}
	plain, bound := bytes.CutPrefix(payload, []byte(c.Scope.String()+"\n"))
	if err != nil && k.isRetired(rootPair) {
		return nil, errors.New("cannot be decrypted: the ciphertext was made with a public key that has been retired, or was edited. Encrypt the value again with the key that berth secret public-key prints")
	}
	if err != nil || !bound {
		return nil, errors.New("cannot be decrypted: the ciphertext was edited, or made with another key. Encrypt the value again with the key that berth secret public-key prints")
	}
	return plain, nil
}

// oneRecipient refuses payloads for several recipients, each of which would cost the masters a key exchange.
type oneRecipient struct{ age.Identity }

// Unwrap implements age.Identity.
func (i oneRecipient) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	if len(stanzas) != 1 {
		return nil, age.ErrIncorrectIdentity
	}
	return i.Identity.Unwrap(stanzas)
}

// RefuseCiphertext returns an error if a value that was sent as plain text contains a ciphertext, as it does
// when the client is too old to recognize one.
func RefuseCiphertext(of object.Ref, key, plain string) error {
	if !object.HasCiphertext(plain) {
		return nil
	}
	e := object.Errorf(object.CodeInvalid, of, "the value of %.253q was sent as plain text, but contains a ciphertext of berth secret encrypt", key)
	e.Hint = `Use a berth of the masters' version. In the API, write {"encrypted": "…"} in place of the string.`
	return e
}
