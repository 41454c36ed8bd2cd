package seal

import (
	"github.com/berthdev/berth/cluster/composed"
	"github.com/berthdev/berth/cluster/object"
)

// Conceal returns the encrypted value of a secret's key as a plan may carry it, and whether it is one whole ciphertext.
// The text between ciphertexts may have plain secrets, so it is encrypted for this secret. The ciphertexts stay
// as they are: one of the complete value would show by its length how many characters were escaped.
func (k *Keyring) Conceal(s *object.Secret, key string) (text string, whole bool, err error) {
	value, _ := s.SensitiveValue(key)
	v, err := composed.Parse(s, key, value.Encrypted)
	for i := 0; i < len(v) && err == nil; i++ {
		if !v[i].Encrypted {
			v[i].Text, err = k.PublicKey().Encrypt([]byte(v[i].Text), []string{s.Namespace}, []string{s.Ref().Address()})
		}
	}
	if text = v.String(); err == nil && !v.Whole() {
		_, err = composed.Parse(s, key, text) // it has grown, and the apply will check it
	}
	if err != nil {
		return "", false, valueError(s, key, err)
	}
	return text, v.Whole(), nil
}
