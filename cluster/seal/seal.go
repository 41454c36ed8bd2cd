package seal

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// An encrypted record is
//
//	version (1) | key id (4) | encrypted data key (12 nonce + 32 + 16 tag) | encrypted value (12 nonce + n + 16 tag)
const (
	version     = 1
	idSize      = 4
	dataKeySize = 32
	overhead    = 12 + 16
	headSize    = 1 + idSize + overhead + dataKeySize
)

// Seal encrypts one value of a secret and computes its digest. A content, which copies the values
// of a secret, copies them encrypted: they stay bound to the secret (ContentSpec.Of).
func (k *Keyring) Seal(secret object.Ref, key, plaintext string) (object.Sensitive, error) {
	if err := RefuseCiphertext(secret, key, plaintext); err != nil {
		return object.Sensitive{}, err
	}
	record, err := k.encrypt(secret, key, plaintext)
	if err != nil {
		return object.Sensitive{}, err
	}
	return object.Sensitive{Sealed: record, Digest: k.Digest(plaintext)}, nil
}

// encrypt returns the record of a value under the primary key.
func (k *Keyring) encrypt(secret object.Ref, key, plaintext string) ([]byte, error) {
	k.mu.RLock()
	primary, kek := k.ring.Primary, k.keys[k.ring.Primary]
	k.mu.RUnlock()
	id, err := hex.DecodeString(primary)
	if err != nil {
		return nil, err
	}
	dataKey := random(dataKeySize)
	dek, err := newAEAD(dataKey)
	if err != nil {
		return nil, err
	}
	bound := binding(secret, key)
	record := slices.Grow([]byte{version}, headSize+overhead+len(plaintext))
	record = append(record, id...)
	record = kek.Seal(record, nil, dataKey, bound)
	return dek.Seal(record, nil, []byte(plaintext), bound), nil
}

// Reveal decrypts the result of Seal for the same secret and key. CodeInvalid: it was made for
// another secret or key or has been changed. CodeUnavailable: this master's keyring lacks its key.
func (k *Keyring) Reveal(secret object.Ref, key string, s object.Sensitive) (string, error) {
	r := s.Sealed
	if len(r) < headSize+overhead || r[0] != version {
		return "", object.Errorf(object.CodeInvalid, secret, "the encrypted value of key %q is cut off or of an unknown version", key)
	}
	id := hex.EncodeToString(r[1 : 1+idSize])
	kek := k.decrypter(id)
	if kek == nil && k.isRetired(id) {
		return "", errRetired(secret, key, id)
	}
	if kek == nil {
		e := object.Errorf(object.CodeUnavailable, secret, "the value of key %q is encrypted by key %s, which this master's keyring lacks", key, id)
		e.Hint = "Copy keyring.json from another master and restart this one."
		return "", e
	}
	bound := binding(secret, key)
	dataKey, err := kek.Open(nil, nil, r[1+idSize:headSize], bound)
	if err == nil {
		var dek cipher.AEAD
		if dek, err = newAEAD(dataKey); err == nil {
			var plain []byte
			if plain, err = dek.Open(nil, nil, r[headSize:], bound); err == nil {
				return string(plain), nil
			}
		}
	}
	return "", object.Errorf(object.CodeInvalid, secret, "the encrypted value of key %q cannot be decrypted: it was made for another secret or key, or has been changed", key)
}

// Digest returns the keyed digest of a value: equal values have equal digests, and a guess cannot
// be checked without the keyring.
func (k *Keyring) Digest(plaintext string) string {
	return hex.EncodeToString(mac(k.digest, []byte(plaintext))[:16])
}

// Sign returns the cluster's signature of what write writes (see object.Plan.WriteSealing). The
// error is that of write.
func (k *Keyring) Sign(write func(io.Writer) error) (string, error) {
	h := hmac.New(sha256.New, k.sign)
	err := write(h)
	return hex.EncodeToString(h.Sum(nil)), err
}

// Verify reports whether the signature was made by Sign on a master of this cluster.
func (k *Keyring) Verify(write func(io.Writer) error, seal string) (bool, error) {
	want, err := k.Sign(write)
	return err == nil && hmac.Equal([]byte(seal), []byte(want)), err
}

func mac(key, b []byte) []byte {
	h := hmac.New(sha256.New, key)
	h.Write(b)
	return h.Sum(nil)
}

// binding returns the associated data: a ciphertext can only be decrypted for its own secret and
// key.
func binding(secret object.Ref, key string) []byte {
	return []byte("berth sensitive value\x00" + secret.String() + "\x00" + key)
}

func newAEAD(key []byte) (cipher.AEAD, error) {
	b, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(b)
}
