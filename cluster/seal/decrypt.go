package seal

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"unicode/utf8"

	"filippo.io/age"

	"github.com/berthdev/berth/cluster/composed"
	"github.com/berthdev/berth/cluster/object"
)

// Decrypt returns the plain text of an object's sensitive value that has come as Sensitive.Encrypted: the
// text that a configuration with the plain value would have sent. CodeInvalid: a ciphertext is damaged, or
// is not meant for this cluster and this object.
func (k *Keyring) Decrypt(o object.Confidential, key string) (string, error) {
	value, _ := o.SensitiveValue(key)
	binary := slices.Contains(object.BinaryKeys(o), key)
	text, err := fill(o, key, value.Encrypted, func(c object.Ciphertext) (string, error) {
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
		return "", valueError(o, key, err)
	}
	return text, nil
}

// fill replaces the ciphertexts in a sensitive value. Only secrets may have text around them. A resource type
// takes its variables apart, so text that the author of a plan has chosen could make it show pieces of a value.
func fill(o object.Confidential, key, text string, open func(object.Ciphertext) (string, error)) (string, error) {
	s, ok := o.(*object.Secret)
	if !ok {
		return object.ReplaceCiphertexts(o.Ref(), text, open)
	}
	v, err := composed.Parse(s, key, text)
	if err != nil {
		return "", err
	}
	return v.Fill(open)
}

func valueError(o object.Confidential, key string, err error) error {
	return object.Errorf(object.CodeInvalid, o.Ref(), "the value of %.253q %w", key, err)
}

// SealEncrypted is Decrypt and then Seal. Unlike Seal it accepts every text: a refusal of one that was composed to
// look like a ciphertext would confirm a guess of the value's first characters.
func (k *Keyring) SealEncrypted(o object.Confidential, key string) (object.Sensitive, error) {
	text, err := k.Decrypt(o, key)
	if err != nil {
		return object.Sensitive{}, err
	}
	record, err := k.encrypt(o.Ref(), key, text)
	return object.Sensitive{Sealed: record, Digest: k.Digest(text)}, err
}

// open decrypts a ciphertext for an object.
func (k *Keyring) open(c object.Ciphertext, of object.Ref) ([]byte, error) {
	if err := cmp.Or(k.checkCluster(c), c.Scope.Allows(of)); err != nil {
		return nil, err
	}
	plain, _, err := k.decryptPayload(c)
	return plain, err
}

func (k *Keyring) checkCluster(c object.Ciphertext) error {
	if own := k.Cluster(); c.Scope.Cluster != own {
		return fmt.Errorf("was encrypted for the cluster %s, but this is the cluster %s. Check the selected cluster and the variable file, or encrypt the value again with the key that berth secret public-key prints", c.Scope.Cluster, own)
	}
	return nil
}

// decryptPayload returns the value of a ciphertext whose scope is authentic, and the key that it was made with.
func (k *Keyring) decryptPayload(c object.Ciphertext) ([]byte, *age.X25519Recipient, error) {
	k.mu.RLock()
	pairs := slices.Collect(maps.Values(k.pairs))
	k.mu.RUnlock()
	edited := errors.New("cannot be decrypted: the ciphertext was edited, or made with another key. Encrypt the value again with the key that berth secret public-key prints")
	for _, pair := range pairs {
		r, err := age.Decrypt(bytes.NewReader(c.Payload), oneRecipient{pair})
		if err != nil {
			continue
		}
		payload, err := io.ReadAll(r)
		if plain, bound := bytes.CutPrefix(payload, []byte(c.Scope.String()+"\n")); err == nil && bound {
			return plain, pair.Recipient(), nil
		}
		return nil, nil, edited
	}
	if k.isRetired(rootPair) {
		return nil, nil, errors.New("cannot be decrypted: the ciphertext was made with a public key that has been retired, or was edited. If a later commit has the value for the new key, take the ciphertext from there: git checkout COMMIT -- FILE. Otherwise, encrypt the plain value again with berth secret encrypt")
	}
	return nil, nil, edited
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
