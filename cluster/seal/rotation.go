package seal

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// rootPair is the ID of the cluster's first key pair, which is derived from the root key.
const rootPair = "root"

// progress is the part of a ring that each step of a rotation changes.
type progress struct {
	Generation int                  `json:"generation,omitempty"` // the number of finished rotations
	Phase      object.RotationPhase `json:"phase,omitempty"`
	Next       string               `json:"next,omitempty"`       // the key that the rotation introduces
	Pair       string               `json:"pair,omitempty"`       // the key pair that is published; empty: rootPair
	NextPair   string               `json:"next_pair,omitempty"`  // the key pair that the rotation introduces, if any
	RetiredAt  int64                `json:"retired_at,omitempty"` // when keys were last retired, in Unix seconds
}

// compare orders the steps. The key decides between the rotations of two leaders, neither of which
// has encrypted anything yet.
func (p progress) compare(o progress) int {
	return cmp.Or(object.RotationStage{Generation: p.Generation, Phase: p.Phase}.Compare(object.RotationStage{Generation: o.Generation, Phase: o.Phase}), cmp.Compare(p.Next, o.Next))
}

func (r *ring) stage() object.RotationStage {
	ids := slices.Concat(idsOf(r.Keys), idsOf(r.Pairs))
	slices.Sort(ids)
	sum := sha256.Sum256(fmt.Append(nil, r.Primary, r.progress, ids, r.Retired))
	return object.RotationStage{Generation: r.Generation, Phase: r.Phase, Keys: hex.EncodeToString(sum[:8])}
}

func idsOf(rows []keyRow) (ids []string) {
	for _, row := range rows {
		ids = append(ids, row.ID)
	}
	return ids
}

// merged returns the ring with the keys of both that neither has retired, at the later step of the
// two. At the same step the other's primary key counts, which is how Promote reaches other masters.
func (r ring) merged(o ring) ring {
	if o.compare(r.progress) >= 0 {
		r.Primary, r.progress = o.Primary, o.progress
	}
	union := func(own, other []keyRow) []keyRow {
		ids := idsOf(own)
		return slices.Concat(own, slices.DeleteFunc(slices.Clone(other), func(row keyRow) bool { return slices.Contains(ids, row.ID) }))
	}
	r.Format, r.Keys, r.Pairs = max(r.Format, o.Format), union(r.Keys, o.Keys), union(r.Pairs, o.Pairs)
	return r.without(o.Retired)
}

// without returns the ring with keys and key pairs retired.
func (r ring) without(ids []string) ring {
	r.Retired = slices.Compact(slices.Sorted(slices.Values(slices.Concat(r.Retired, ids))))
	retired := func(row keyRow) bool { return slices.Contains(r.Retired, row.ID) }
	r.Keys, r.Pairs = slices.DeleteFunc(slices.Clone(r.Keys), retired), slices.DeleteFunc(slices.Clone(r.Pairs), retired)
	return r
}

// Stage returns how far the rotations of the keyring have come on this master.
func (k *Keyring) Stage() object.RotationStage {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return k.ring.stage()
}

// Advance takes the step that follows a stage, and stores the result. It does nothing if the
// keyring is at another stage. The caller has to make sure that all masters are at that stage and
// know format 3. The steps are:
//
//  1. Add a key that only decrypts, and a key pair if the request asks for one.
//  2. Encrypt with the new key, and publish the new key pair.
//  3. Finish, and delete all other keys and key pairs unless the request keeps them. Before this
//     step the caller has to call Drain and to re-encrypt the state.
func (k *Keyring) Advance(from object.RotationStage, req object.RotationRequest) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	r := k.ring
	if r.stage() != from {
		return nil
	}
	switch r.Phase {
	case object.RotationNone:
		key := newKey(time.Now())
		r.Format, r.Phase, r.Next, r.Keys = ringFormat, object.RotationDistribute, key.ID, append(slices.Clone(r.Keys), key)
		if req.PublicKey {
			pair := newKey(time.Now())
			r.NextPair, r.Pairs = pair.ID, append(slices.Clone(r.Pairs), pair)
		}
	case object.RotationDistribute:
		r.Phase, r.Primary, r.Pair = object.RotationSwitch, r.Next, cmp.Or(r.NextPair, r.Pair)
	default:
		if !req.KeepOldKeys {
			all := slices.Concat(idsOf(r.Keys), idsOf(r.Pairs), []string{rootPair})
			r = r.without(slices.DeleteFunc(all, func(id string) bool { return id == r.Primary || id == cmp.Or(r.Pair, rootPair) }))
			r.RetiredAt = time.Now().Unix()
		}
		r.progress = progress{Generation: r.Generation + 1, Pair: r.Pair, RetiredAt: r.RetiredAt}
	}
	return k.replace(r)
}

// Describe returns the keys without their secret parts.
func (k *Keyring) Describe() object.KeyringInfo {
	k.mu.RLock()
	defer k.mu.RUnlock()
	r := &k.ring
	info := object.KeyringInfo{Primary: r.Primary, Next: r.Next, Keys: idsOf(r.Keys), ReplacesPublicKey: r.NextPair != ""}
	for id, pair := range k.pairs {
		switch key := (PublicKey{r.Cluster, pair.Recipient()}).String(); id {
		case cmp.Or(r.Pair, rootPair):
			info.PublicKey = key
		case r.NextPair:
		default:
			info.OldPublicKeys = append(info.OldPublicKeys, key)
		}
	}
	slices.Sort(info.OldPublicKeys)
	return info
}
