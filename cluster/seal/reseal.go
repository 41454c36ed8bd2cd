package seal

import (
	"cmp"
	"encoding/hex"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// keyOf returns the ID of the key that has encrypted a value, or "" if it has no ciphertext.
func keyOf(v object.Sensitive) string {
	if len(v.Sealed) < 1+idSize {
		return ""
	}
	return hex.EncodeToString(v.Sealed[1 : 1+idSize])
}

// KeysOf returns the ID of the key of each encrypted value in an object.
func KeysOf(o object.Object) (ids []string) {
	object.ReplaceSealed(o, func(_ object.Ref, _ string, v object.Sensitive) object.Sensitive {
		if id := keyOf(v); id != "" {
			ids = append(ids, id)
		}
		return v
	})
	return ids
}

// Reseal returns an object with all values encrypted by the primary key, or the object itself if
// they are already. Digests do not change. A value that cannot be decrypted stays as it is, and the
// error says why, unless its key is missing: nothing is lost by a rotation then.
func (k *Keyring) Reseal(o object.Object) (_ object.Object, failed error) {
	primary := k.Primary()
	return object.ReplaceSealed(o, func(of object.Ref, key string, v object.Sensitive) object.Sensitive {
		if id := keyOf(v); id == "" || id == primary || k.decrypter(id) == nil {
			return v
		}
		plain, err := k.Reveal(of, key, v)
		if err == nil {
			var sealed []byte
			if sealed, err = k.encrypt(of, key, plain); err == nil {
				v.Sealed = sealed
			}
		}
		failed = cmp.Or(failed, err)
		return v
	}), failed
}

// Admit prepares a changeset for its proposal. Writers copy ciphertexts from a state that may be
// older than a rotation, so Admit encrypts them again with the primary key, or refuses them with
// CodeConflict if their key is gone. Unless there is an error, the caller has to call done when the
// proposal has ended.
func (k *Keyring) Admit(c *object.Changeset) (done func(), err error) {
	if k == nil || !slices.ContainsFunc(c.Changes, func(x object.Change) bool { return len(KeysOf(x.Object.Object)) > 0 }) {
		return func() {}, nil
	}
	k.writes.RLock()
	c.Changes = slices.Clone(c.Changes)
	for i := range c.Changes {
		x := &c.Changes[i]
		x.Object.Object, _ = k.Reseal(x.Object.Object) // a damaged value must not block other changes of its object
		if slices.ContainsFunc(KeysOf(x.Object.Object), k.isRetired) {
			k.writes.RUnlock()
			e := object.Errorf(object.CodeConflict, x.Ref, "has a value whose encryption key has been retired")
			e.Hint = "Repeat the change."
			return nil, e
		}
	}
	return k.writes.RUnlock, nil
}

// Drain returns when the proposals that Admit has prepared so far have ended. Later ones have only
// ciphertexts of the current primary key.
func (k *Keyring) Drain() {
	k.writes.Lock()
	defer k.writes.Unlock()
}
