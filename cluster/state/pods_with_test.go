package state

import (
	"fmt"
	"slices"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

// Each pod has the remainders of its number as labels, so the pods of any two labels alternate.
func TestPodsWithIntersectsLabels(t *testing.T) {
	s, c := New(), object.Changeset{Author: "test"}
	for i := range 300 {
		labels := map[string]string{"a": fmt.Sprint(i % 2), "b": fmt.Sprint(i % 3), "c": fmt.Sprint(i % 50)}
		c.Create(&object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "default", Name: fmt.Sprint("p", i), Labels: labels}})
	}
	if _, err := s.Apply(1, c); err != nil {
		t.Fatal(err)
	}
	v := s.Snapshot()
	for _, labels := range []map[string]string{{"a": "1"}, {"a": "0", "b": "2"}, {"a": "1", "b": "0", "c": "7"}, {"a": "0", "c": "7"}, {"a": "0", "d": ""}} {
		want := slices.DeleteFunc(slices.Collect(All[*object.Pod](v, object.KindPod)), func(p *object.Pod) bool { return !object.HasLabels(p.Labels, labels) })
		if got := slices.Collect(v.PodsWith("default", labels)); !slices.Equal(got, want) {
			t.Errorf("%v selects %v, want %v", labels, sortedRefs(slices.Values(got)), sortedRefs(slices.Values(want)))
		}
	}
}
