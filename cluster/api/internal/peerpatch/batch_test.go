package peerpatch

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

// Watches share changes and their lines, but each combines them differently.
func TestBatchesOfSharedChanges(t *testing.T) {
	change := func(index uint64, policy, before, after string) []*Change {
		rules := object.Ref{Kind: object.KindPolicyRules, Namespace: "default", Name: policy}
		return []*Change{newChange(index, rules, changeID{0, before, after}, nil)}
	}
	a, b, back, again := change(1, "a", "x", "y"), change(2, "b", "x", "y"), change(3, "a", "y", "x"), change(4, "a", "x", "y")
	for _, c := range []struct {
		added [][]*Change
		want  []string
	}{
		{[][]*Change{a, b}, []string{"1 x [a b]"}},
		{[][]*Change{a}, []string{"1 x [a]"}},
		{[][]*Change{b, back}, []string{"2 x [b]", "3 y [a]"}},
		{[][]*Change{a, b, back, again}, []string{"1 x [a b]", "3 y [a]", "4 x [a]"}},
	} {
		var batch Batch
		for _, changes := range c.added {
			batch.Add(changes)
		}
		var got []string
		for _, line := range batch.Take() {
			var e object.WatchEvent
			if err := json.Unmarshal(line, &e); err != nil {
				t.Fatal(err)
			}
			got = append(got, fmt.Sprintf("%d %s %v", e.Index, e.Peers.Base, e.Peers.Policies["default"]))
		}
		if !slices.Equal(got, c.want) || !batch.Empty() {
			t.Errorf("got the lines %q, want %q and an empty batch", got, c.want)
		}
	}
}
