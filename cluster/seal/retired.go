package seal

import (
	"crypto/cipher"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// lingerTime is how long a retired key stays in memory after it was deleted from the disk. Requests that
// have read the state before it was encrypted again need the key until they end.
const lingerTime = time.Minute

// linger keeps the keys that the next set lacks for lingerTime. The caller holds mu.
func (k *Keyring) linger(next map[string]cipher.AEAD) {
	for id, kek := range k.keys {
		if next[id] != nil {
			continue
		}
		if k.lingering == nil {
			k.lingering = map[string]cipher.AEAD{}
		}
		k.lingering[id] = kek
		time.AfterFunc(lingerTime, func() {
			k.mu.Lock()
			defer k.mu.Unlock()
			delete(k.lingering, id)
		})
	}
}

// decrypter returns the key with an ID, or nil.
func (k *Keyring) decrypter(id string) cipher.AEAD {
	k.mu.RLock()
	defer k.mu.RUnlock()
	if kek := k.keys[id]; kek != nil {
		return kek
	}
	return k.lingering[id]
}

func (k *Keyring) isRetired(id string) bool {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return slices.Contains(k.ring.Retired, id)
}

// Outdates reports whether keys were retired between the time of a snapshot and now, so that the snapshot
// may not be restorable. It compares whole seconds.
func (k *Keyring) Outdates(snapshot, now time.Time) bool {
	if k == nil {
		return false
	}
	k.mu.RLock()
	defer k.mu.RUnlock()
	return k.ring.RetiredAt != 0 && snapshot.Unix() <= k.ring.RetiredAt && k.ring.RetiredAt < now.Unix()
}

// RevealSaved is Reveal for a value from a snapshot. It refuses a key from the moment of its retirement.
func (k *Keyring) RevealSaved(secret object.Ref, key string, s object.Sensitive) (string, error) {
	if id := keyOf(s); k.isRetired(id) {
		return "", errRetired(secret, key, id)
	}
	return k.Reveal(secret, key, s)
}

// CheckSaved returns the first error of RevealSaved for the encrypted values of an object.
func (k *Keyring) CheckSaved(o object.Object) (err error) {
	object.ReplaceSealed(o, func(of object.Ref, key string, v object.Sensitive) object.Sensitive {
		if err == nil && len(v.Sealed) > 0 {
			_, err = k.RevealSaved(of, key, v)
		}
		return v
	})
	return err
}

func errRetired(secret object.Ref, key, id string) error {
	e := object.Errorf(object.CodeInvalid, secret, "the value of key %q is encrypted by key %s, which has been retired", key, id)
	e.Hint = "Use a snapshot from after the last berth keyring rotate, or a backup, which has its own keys."
	return e
}
