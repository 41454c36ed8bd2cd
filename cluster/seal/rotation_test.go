package seal

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func TestMergeBringsNoRetiredKeyBack(t *testing.T) {
	k, err := Generate(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	first, digest := k.Describe(), k.Digest("value")
	var earlier [][]byte
	for range 3 {
		exported, err := k.Export()
		if err := errors.Join(err, k.Advance(k.Stage(), object.RotationRequest{PublicKey: true})); err != nil {
			t.Fatal(err)
		}
		earlier = append(earlier, exported)
	}
	want := k.Stage()
	last, err := k.Export()
	if err != nil {
		t.Fatal(err)
	}
	for i, exported := range earlier {
		behind, err := Import("", exported)
		if err := errors.Join(err, k.Merge(exported), behind.Merge(last)); err != nil || k.Stage() != want || behind.Stage() != want {
			t.Errorf("with the keyring from before step %d: %v, %v, %v", i+1, k.Stage(), behind.Stage(), err)
		}
	}
	if k, err = Open(k.dir); err != nil {
		t.Fatal(err)
	}
	now := k.Describe()
	if !slices.Equal(now.Keys, []string{now.Primary}) || now.Primary == first.Primary || now.PublicKey == first.PublicKey || len(now.OldPublicKeys) > 0 {
		t.Errorf("%+v has become %+v", first, now)
	}
	if k.Digest("value") != digest {
		t.Error("digests have changed")
	}
}

func TestRetiredKeyServesOnlyRequestsInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, err := Generate("")
		if err != nil {
			t.Fatal(err)
		}
		secret := &object.Secret{Meta: object.Meta{Kind: object.KindSecret, Namespace: "shop", Name: "db"}}
		value, err := k.Seal(secret.Ref(), "password", "hunter2")
		secret.Spec.Data = map[string]object.Sensitive{"password": value}
		for range 3 {
			err = errors.Join(err, k.Advance(k.Stage(), object.RotationRequest{}))
		}
		if err != nil {
			t.Fatal(err)
		}
		write := func() (keys []string, err error) {
			var c object.Changeset
			c.Create(secret)
			done, err := k.Admit(&c)
			if err == nil {
				done()
			}
			return KeysOf(c.Changes[0].Object.Object), err
		}
		if keys, err := write(); err != nil || !slices.Equal(keys, []string{k.Primary()}) {
			t.Errorf("a write that began before the rotation has the keys %v: %v", keys, err)
		}
		if err := k.CheckSaved(secret); !object.IsCode(err, object.CodeInvalid) {
			t.Errorf("a snapshot from before the rotation: %v", err)
		}
		saved := time.Now()
		time.Sleep(lingerTime + time.Second)
		if !k.Outdates(saved, time.Now()) || k.Outdates(time.Now(), time.Now()) || k.Outdates(saved.Add(-time.Hour), saved.Add(-time.Minute)) {
			t.Error("only a snapshot from before the retirement is outdated, and only once the clock has passed it")
		}
		_, readErr := k.Reveal(secret.Ref(), "password", value)
		if _, err := write(); !object.IsCode(err, object.CodeConflict) || !object.IsCode(readErr, object.CodeInvalid) {
			t.Errorf("the key is still in memory: %v, %v", err, readErr)
		}
	})
}
