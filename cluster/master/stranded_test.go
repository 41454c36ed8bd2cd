package master

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestLostNodeShowsThatItsCertificateHasExpired(t *testing.T) {
	now := time.Now()
	for want, expiries := range map[string][]time.Duration{
		"has an expired certificate; join it again":          {-time.Minute},
		"probably has an expired certificate; join it again": nil,
		"silent": {time.Hour, -time.Minute},
	} {
		node := &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "n1", Version: 1, StatusVersion: 1, CreatedAt: now.AddDate(-1, 0, 0)},
			Status: object.NodeStatus{Condition: object.NodeLost, Message: "silent"}}
		objects := []object.Object{node}
		for i, left := range expiries {
			objects = append(objects, &object.Certificate{Meta: object.Meta{Kind: object.KindCertificate, Name: strconv.Itoa(i)},
				Spec: object.CertificateSpec{Holder: "n1", Role: object.RoleNode, Expires: now.Add(left)}})
		}
		store := state.Load(1, objects)
		for _, cs := range explainStranded(store.Snapshot(), 0, now) {
			if _, err := store.Apply(2, cs); err != nil {
				t.Fatal(err)
			}
		}
		if got, _ := state.Find[*object.Node](store.Snapshot(), node.Ref()); !strings.HasPrefix(got.Status.Message, want) {
			t.Errorf("the message is %q, want %q", got.Status.Message, want)
		}
		if len(explainStranded(store.Snapshot(), 0, now)) > 0 {
			t.Errorf("the message %q is written again", want)
		}
	}
}
