package lostpods

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestEachLossIsReportedOnce(t *testing.T) {
	const endpoint, unlisted, elsewhere = "10.0.2.2", "10.0.2.3", "10.0.1.2"
	var tracker Tracker
	for _, step := range []struct {
		name, node       string
		abandoned, ready bool
		want             []string
	}{
		{name: "healthy", node: "n2", ready: true},
		{name: "unready", node: "n2"},
		{name: "abandoned with the last endpoint", node: "n2", abandoned: true, ready: true, want: []string{unlisted}},
		{name: "replaced", node: "n2", abandoned: true, want: []string{endpoint}},
		{name: "unchanged", node: "n2", abandoned: true},
		{name: "returned", node: "n2", ready: true},
		{name: "removed before its endpoint", ready: true, want: []string{unlisted}},
		{name: "removed", want: []string{endpoint}},
		{name: "joined again", node: "n2"},
		{name: "range taken over", node: "n3"},
	} {
		var v object.NetworkView
		if step.node != "" {
			v.Nodes = []*object.Node{{Meta: object.Meta{Name: step.node}, Spec: object.NodeSpec{PodRange: "10.0.2.0/24"}}}
		}
		if step.abandoned {
			v.Abandoned = []string{"n2"}
		}
		if step.ready {
			v.Endpoints = []*object.Endpoints{{Spec: object.EndpointsSpec{Ready: []object.Endpoint{{Node: "n2", Address: endpoint}}}}}
		}
		loss, found := tracker.Update(&v)
		got := slices.DeleteFunc([]string{endpoint, unlisted, elsewhere}, func(a string) bool { return !loss.Has(netip.MustParseAddr(a)) })
		if !slices.Equal(got, step.want) || found != (len(got) > 0) {
			t.Errorf("%s: got %v and %t, want %v", step.name, got, found, step.want)
		}
	}
}
