package state

import (
	"maps"
	"reflect"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestOnlyEqualLabelsShareMemory(t *testing.T) {
	var c object.Changeset
	apps := []string{"web", "web", "db"}
	for i, app := range apps {
		c.Create(&object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "default", Name: object.MemberName("a", i), Labels: map[string]string{"app": app}}})
	}
	events, err := New().Apply(1, c)
	if err != nil {
		t.Fatal(err)
	}
	distinct := map[uintptr]bool{}
	for i, e := range events {
		labels := e.After.Head().Labels
		if distinct[reflect.ValueOf(labels).Pointer()] = true; !maps.Equal(labels, map[string]string{"app": apps[i]}) {
			t.Errorf("%s has the labels %v, want app=%s", e.Ref, labels, apps[i])
		}
	}
	if len(distinct) != 2 {
		t.Errorf("the pods have %d maps, want 2", len(distinct))
	}
}
