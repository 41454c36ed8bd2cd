package api

import (
	"context"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/seal"
	"github.com/berthdev/berth/cluster/state"
)

// rotatingKeyring is the rotation of the key that encrypts secrets.
type rotatingKeyring struct{ s *Server }

func (rotatingKeyring) name() string                  { return object.RotateKeyring }
func (x rotatingKeyring) stage() object.RotationStage { return x.s.Keys.Stage() }
func (x rotatingKeyring) export() ([]byte, error)     { return x.s.Keys.Export() }
func (x rotatingKeyring) merge(exported []byte) error { return x.s.Keys.Merge(exported) }

func (x rotatingKeyring) step(ctx context.Context, from object.RotationStage, req object.RotationRequest) (bool, error) {
	if req.PublicKey && from.Phase != object.RotationNone && !x.s.Keys.Describe().ReplacesPublicKey {
		return false, &object.Error{Code: object.CodeInvalid, Message: "a rotation that keeps the public key is in progress",
			Hint: "Finish it with berth keyring rotate, then replace the public key."}
	}
	if from.Phase == object.RotationSwitch {
		if err := x.s.reencrypt(ctx); err != nil {
			return false, err
		}
	}
	return true, x.s.Keys.Advance(from, req)
}

func (x rotatingKeyring) describe(_ context.Context, r *object.Rotation) {
	r.Keyring, r.Secrets = new(x.s.Keys.Describe()), map[string][]object.Ref{}
	for _, o := range encryptedObjects(x.s.Cluster.Snapshot()) {
		r.Values += len(seal.KeysOf(o))
		if _, declared := o.(object.Confidential); declared && o.Head().Stack != "" && o.Head().Instance.IsZero() {
			r.Secrets[o.Head().Stack] = append(r.Secrets[o.Head().Stack], o.Ref())
		}
	}
}

// encryptedObjects returns the objects that have encrypted values.
func encryptedObjects(v *state.Snapshot) (out []object.Object) {
	for _, k := range object.Kinds() {
		for o := range v.List(k.Kind) {
			if len(seal.KeysOf(o)) > 0 {
				out = append(out, o)
			}
		}
	}
	return out
}

// resealBatch is the number of objects that one changeset encrypts again. It is small, so that other
// writes do not wait long.
const resealBatch = 16

// reencrypt encrypts all values in the state with the primary key. The caller holds s.rotations.
func (s *Server) reencrypt(ctx context.Context) error {
	// After these two steps the state has every write that could have a ciphertext of an old key.
	s.Keys.Drain()
	const reason = "secrets are encrypted with a new key"
	author := identityOf(ctx).Author()
	if _, err := s.Cluster.Propose(ctx, object.Changeset{Author: author, Reason: reason}); err != nil {
		return err
	}
	for batch := range slices.Chunk(encryptedObjects(s.Cluster.Snapshot()), resealBatch) {
		_, err := s.committer(ctx).Propose(ctx, author, reason, func(v *state.Snapshot, c *object.Changeset) error {
			for _, listed := range batch {
				was, ok := v.Get(listed.Ref())
				if !ok {
					continue
				}
				next, err := s.Keys.Reseal(was)
				if err != nil {
					e := object.Errorf(object.CodeInvalid, was.Ref(), "cannot be encrypted with the new key: %w", err)
					e.Hint = "No key was retired. Replace or delete the object, and run the command again."
					return e
				}
				if next != was {
					c.Reseal(was, next)
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// whileKeysStay runs a function that replaces the state. No key is retired meanwhile. If a rotation is
// in progress, another master may have retired the old keys already, so it encrypts the new state again.
func (s *Server) whileKeysStay(ctx context.Context, restore func() error) error {
	s.rotations.Lock()
	defer s.rotations.Unlock()
	if err := restore(); err != nil || s.Keys.Stage().Phase != object.RotationSwitch {
		return err
	}
	return s.reencrypt(ctx)
}
