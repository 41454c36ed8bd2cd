package seal

import "github.com/berthdev/berth/cluster/object"

// Reencrypt returns a ciphertext of the same value, with the same scope and length, for the current public key.
// One that has that key is returned unchanged. An error completes the sentence "The value …".
func (k *Keyring) Reencrypt(text string) (string, error) {
	c, err := object.ParseCiphertext(text)
	if err == nil {
		err = k.checkCluster(c)
	}
	if err != nil {
		return "", err
	}
	current := k.PublicKey()
	plain, by, err := k.decryptPayload(c)
	switch {
	case err != nil:
		return "", err
	case by.String() == current.recipient.String():
		return c.String(), nil
	}
	return current.encrypt(plain, c.Scope)
}
