package backupstore

import (
	"context"
	"errors"
	"io"
	"testing"

	"github.com/berthdev/berth/cluster/api"
	"github.com/berthdev/berth/cluster/clustertest"
	"github.com/berthdev/berth/cluster/object"
)

// interruptedSource calls a function after the state was read for the first time.
type interruptedSource struct {
	api.BackupSource
	after func() error
}

func (s *interruptedSource) Save(ctx context.Context, w io.Writer) error {
	after := s.after
	s.after = func() error { return nil }
	return errors.Join(s.BackupSource.Save(ctx, w), after())
}

func TestBackupDuringARotationHasItsKeys(t *testing.T) {
	c, ctx := clustertest.Start(t, clustertest.Options{Masters: 1, Disk: true}), t.Context()
	ca, keys, admin := c.CA("m1"), c.Keys("m1"), c.Client()
	secret := &object.Secret{Meta: object.Meta{Kind: object.KindSecret, Namespace: object.DefaultNamespace, Name: "db"}}
	value, err := keys.Seal(secret.Ref(), "password", "hunter2")
	secret.Spec.Data = map[string]object.Sensitive{"password": value}
	var create object.Changeset
	create.Create(secret)
	if _, proposeErr := c.Propose(ctx, create); err != nil || proposeErr != nil {
		t.Fatal(err, proposeErr)
	}
	advance := func() error {
		return errors.Join(ca.Advance(ca.Stage()), keys.Advance(keys.Stage(), object.RotationRequest{}))
	}
	retire := func() error {
		_, err := admin.Rotate(ctx, object.RotateKeyring, object.RotationRequest{Target: 1})
		return err
	}
	for i, step := range []func() error{advance, advance, retire} {
		dir := t.TempDir()
		err := New(c.DataDir("m1")).collect(ctx, dir, &interruptedSource{c.Master("m1"), step})
		_, unusable := openState(dir)
		if err := errors.Join(err, unusable); err != nil {
			t.Errorf("step %d: %v", i+1, err)
		}
	}
	if held := keys.Describe().Keys; len(held) != 1 {
		t.Errorf("no key was retired: %v", held)
	}
}
