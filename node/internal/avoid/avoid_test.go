package avoid

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// cluster returns a view with one service, and with nodes that are named after their state.
func cluster(spec object.EndpointsSpec) *object.NetworkView {
	v := &object.NetworkView{Endpoints: []*object.Endpoints{{Spec: spec}}}
	for _, name := range []string{"cut", "dead", "good", "lost", "self", "silent"} {
		n := &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: name}}
		switch name {
		case "dead", "lost":
			n.Status.Condition = object.NodeLost
		case "self", "silent":
			n.Status.SilentSince = time.Unix(1, 0)
		}
		v.Nodes = append(v.Nodes, n)
	}
	return v
}

// pods returns an endpoint for each word of the form NODE or NODE:TRAIT.
func pods(words string) (list []object.Endpoint) {
	for word := range strings.FieldsSeq(words) {
		node, trait, _ := strings.Cut(word, ":")
		x := object.Endpoint{Pod: node, Node: node, Share: trait, Ports: map[string]int{"http": 80}, Unready: trait == "unready", Lost: trait == "lost", AllPorts: trait == "all"}
		if trait == "admin" {
			x.Ports["admin"] = 81
		}
		list = append(list, x)
	}
	return list
}

func ready(v *object.NetworkView) string {
	var names []string
	for _, x := range v.Endpoints[0].Spec.Ready {
		names = append(names, x.Pod)
	}
	return strings.Join(names, " ")
}

func TestFilter(t *testing.T) {
	for name, x := range map[string]struct {
		ready, notReady, want             string
		shares, blind, untested, stranded bool
	}{
		"others serve":              {ready: "cut good self silent", want: "good self"},
		"silent before unreachable": {ready: "cut silent", want: "silent"},
		"the last ones":             {ready: "cut dead", want: "cut dead", stranded: true},
		"the last with a port":      {ready: "good silent:admin", want: "good silent"},
		"the last with all ports":   {ready: "good silent:all", want: "good silent"},
		"the last ready one":        {ready: "cut:unready good:unready silent", want: "good silent"},
		"a canary":                  {ready: "cut:canary good:stable", shares: true, want: "good"},
		"the last with a weight":    {ready: "good:idle silent:stable", shares: true, want: "good silent"},
		"pings are filtered":        {ready: "cut self", blind: true, want: "cut self"},
		"lost, not yet marked":      {ready: "lost", want: "lost"},
		"lost":                      {notReady: "dead:lost good lost:lost removed:lost", want: "lost"},
		"returned, not yet marked":  {notReady: "good:lost", want: "good"},
		"lost and replaced":         {ready: "good", notReady: "lost:lost", want: "good"},
		"lost without path tests":   {notReady: "lost:lost self:lost", untested: true, want: "self"},
	} {
		spec := object.EndpointsSpec{Ready: pods(x.ready), NotReady: pods(x.notReady)}
		if x.shares {
			spec.Shares = []object.EndpointShare{{Name: "canary", Weight: 5}, {Name: "idle"}, {Name: "stable", Weight: 95}}
		}
		tracker, original := Tracker{Self: "self"}, cluster(spec)
		before := ready(original)
		paths := Paths{Tested: !x.untested, Blind: x.blind, Unreachable: []string{"cut", "dead"}}
		v, stranded := tracker.View(original, paths, time.Unix(1, 0))
		if ready(v) != x.want || (len(stranded) > 0) != x.stranded {
			t.Errorf("%s: got %q, want %q; stranded: %v", name, ready(v), x.want, stranded)
		}
		if got := v.Endpoints[0].Spec; len(got.Ready)+len(got.NotReady) != len(spec.Ready)+len(spec.NotReady) || ready(original) != before {
			t.Errorf("%s: an endpoint was dropped, or the original has changed", name)
		}
		again, _ := tracker.View(original, paths, time.Unix(2, 0))
		if again.Endpoints[0] != v.Endpoints[0] || before == x.want && v.Endpoints[0] != original.Endpoints[0] {
			t.Errorf("%s: an unchanged object has a new pointer", name)
		}
	}
}

func TestFlappingNodeIsHeldDown(t *testing.T) {
	tracker, original := Tracker{Self: "self"}, cluster(object.EndpointsSpec{Ready: pods("cut good")})
	for _, step := range []struct {
		second     int64
		down, want string
	}{{0, "", "cut good"}, {1, "cut", "good"}, {21, "", "good"}, {29, "cut", "good"}, {49, "", "good"}, {78, "", "good"}, {79, "", "cut good"},
		{80, "cut", "good"}, {81, "good", "cut"}} {
		down := strings.Fields(step.down)
		v, _ := tracker.View(original, Paths{Unreachable: down, Dead: down}, time.Unix(step.second, 0))
		if ready(v) != step.want || !slices.Equal(v.Abandoned, slices.Sorted(slices.Values(append(down, "dead", "lost")))) {
			t.Errorf("%+v: got %q, and %v are abandoned", step, ready(v), v.Abandoned)
		}
	}
}
