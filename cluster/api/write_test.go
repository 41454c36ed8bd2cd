package api_test

import (
	"testing"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
)

// berth delete waits until the pod in the answer is gone, and a member's successor has the same name.
func TestAnswerToAWriteIsNoSuccessor(t *testing.T) {
	w := newWorld(t, "m1")
	settings := func() object.Object {
		return &object.ConfigMap{Meta: object.Meta{Kind: object.KindConfigMap, Namespace: "default", Name: "settings"}}
	}
	ref := settings().Ref()
	w.write(settings())
	original, _ := w.shared.store.Snapshot().Get(ref)

	w.shared.mu.Lock()
	w.shared.after = func() error {
		written, _ := w.shared.store.Snapshot().Get(ref)
		var deletion, creation object.Changeset
		deletion.Delete(written)
		creation.Create(settings())
		for _, c := range []object.Changeset{deletion, creation} {
			w.shared.index++
			if _, err := w.shared.store.Apply(w.shared.index, c); err != nil {
				return err
			}
		}
		return nil
	}
	w.shared.mu.Unlock()

	got, err := client.Update(t.Context(), w.admin(), ref, func(c *object.ConfigMap) error {
		c.Labels = map[string]string{"changed": "true"}
		return nil
	})
	if err != nil || got.Created != original.Head().Created {
		t.Errorf("the write returns %+v, %v", got, err)
	}
}
