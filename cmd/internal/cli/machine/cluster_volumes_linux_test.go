package machine

import (
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/clustertest"
	"github.com/berthdev/berth/cluster/object"
)

func TestJoinNamesTheVolumesOfItsNode(t *testing.T) {
	c := clustertest.Start(t, clustertest.Options{Masters: 1})
	var create object.Changeset
	for name, node := range map[string]string{"orders": "n1", "photos": "n2"} {
		create.Create(&object.PersistentVolume{
			Meta:   object.Meta{Kind: object.KindVolume, Namespace: "default", Name: name},
			Spec:   object.PersistentVolumeSpec{Size: 1 << 20, Node: node},
			Status: object.PersistentVolumeStatus{InUse: time.Now()},
		})
	}
	if _, err := c.Propose(t.Context(), create); err != nil {
		t.Fatal(err)
	}
	printed := func(node string) string {
		var out strings.Builder
		printExpectedVolumes(t.Context(), &out, c.ClientOf(c.Identity(node, object.RoleNode)), node)
		return out.String()
	}
	if text := printed("n1"); !strings.Contains(text, "volume/default/orders") || strings.Contains(text, "photos") {
		t.Errorf("a returning node prints:\n%s", text)
	}
	if text := printed("n3"); text != "" {
		t.Errorf("a new node prints:\n%s", text)
	}
}
