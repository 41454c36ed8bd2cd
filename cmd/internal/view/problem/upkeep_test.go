package problem

import (
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func TestUpkeepProblemsHaveCommands(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Now()
	c := Cluster{Now: now, Usage: []object.NodeUsage{{Node: "a"}, {Node: "b", RebootNeeded: now.Add(-6 * day)}, {Node: "c", RebootNeeded: now.Add(-8 * day)}}}
	c.Status.ExpiringTokens = []object.ExpiringToken{{ID: "0123456789", Role: object.RoleUser, Name: "ci", Namespace: "shop", Created: now.Add(-25 * day), Expires: now.Add(5 * day)}}
	var got []string
	for _, p := range Find(&c) {
		got = append(got, SubjectOf(p.Key)+": "+p.Ways[0].Command)
	}
	want := []string{"node/c: berth -C machines apply --reboot needed", "token/0123456789: berth token create --role user --uses 0 --ttl 720h --name ci -n shop"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
