package view

import (
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestOnlyFoundDataWithItsOwnNameAwaitsADeclaration(t *testing.T) {
	for name, want := range map[string]string{
		"db":              "declare a volume with this name",
		"db-found-24ac28": "berth backup restore -n shop db --from db-found-24ac28",
	} {
		x := &object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: "shop", Name: name},
			Spec: object.PersistentVolumeSpec{Found: true, Source: object.VolumeSource{ID: "shop.db.0123456789"}}}
		if advice := FoundAdvice(x)[0]; !strings.Contains(advice, want) {
			t.Errorf("the advice for %s is %q", name, advice)
		}
		if state := volumeUse(x, nil); strings.Contains(state, "next declaration") != (name == "db") {
			t.Errorf("the state of %s is %q", name, state)
		}
	}
}
