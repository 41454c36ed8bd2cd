package dashboard

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

// twoTeams has the stack shop in the namespace shop, well, and market in the namespace of
// that name, whose only pod fails on n3.
func twoTeams() *Dashboard {
	s := dashboardOf(3, 2)
	d := &object.Deployment{Meta: object.Meta{Kind: object.KindDeployment, Namespace: "market", Name: "search", Stack: "market"}, Spec: object.DeploymentSpec{Replicas: 1}}
	set := &object.ReplicaSet{Meta: object.Meta{Kind: object.KindReplicaSet, Namespace: "market", Name: "search-1", Stack: "market", Owner: d.Ref()}}
	p := &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "market", Name: "search-1-0", Stack: "market", Owner: set.Ref()}, Spec: object.PodSpec{Node: "n3"},
		Status: object.PodStatus{Phase: object.PodRunning, Reason: object.ReasonCrashLoop}}
	web := &object.Service{Meta: meta(object.KindService, "front")}
	ends := &object.Endpoints{Meta: meta(object.KindEndpoints, "front"), Spec: object.EndpointsSpec{Ready: []object.Endpoint{{Pod: "web-2-0"}}}}
	r := &object.Revision{Meta: object.Meta{Kind: object.KindRevision, Name: "market-1"}, Status: object.RevisionStatus{Phase: object.RevisionRunning},
		Spec: object.RevisionSpec{Stack: "market", Number: 1, Waves: 1, Time: s.Now, Changes: []object.RevisionChange{{Op: object.OpCreate, Ref: d.Ref(), Wave: 1}}}}
	s.Objects = append(s.Objects, d, set, p, web, ends, r)
	return s
}

// A selection concerns the whole page, and says what is wrong elsewhere.
func TestSelection(t *testing.T) {
	tests := []struct {
		name      string
		selection Selection
		title     string
		elsewhere string
		want      []string // cards of objects
	}{
		{"all", Selection{}, "1 thing wrong", "", []string{"node/n1", "node/n2", "node/n3", "pod/market/search-1-0", "pod/shop/web-2-0", "pod/shop/web-2-1", "problem/deployment/market/search", "rollout/market", "service/shop/front"}},
		{"a namespace", Selection{Namespaces: []string{"shop"}}, "Nothing is wrong in shop", "1 problem elsewhere", []string{"node/n1", "node/n2", "pod/shop/web-2-0", "pod/shop/web-2-1", "service/shop/front"}},
		{"two of them", Selection{Namespaces: []string{"shop", "market"}}, "1 thing wrong in shop and market", "", []string{"node/n1", "node/n2", "node/n3", "pod/market/search-1-0", "pod/shop/web-2-0", "pod/shop/web-2-1", "problem/deployment/market/search", "rollout/market", "service/shop/front"}},
		{"a stack by a part of its name", Selection{Filter: "Mark"}, "1 thing wrong in “mark”", "", []string{"node/n3", "pod/market/search-1-0", "problem/deployment/market/search", "rollout/market"}},
		{"a node", Selection{Filter: "n2"}, "Nothing is wrong in “n2”", "1 problem elsewhere", []string{"node/n2", "pod/shop/web-2-1"}},
		{"a workload, with its service", Selection{Filter: "web"}, "Nothing is wrong in “web”", "1 problem elsewhere", []string{"node/n1", "node/n2", "pod/shop/web-2-0", "pod/shop/web-2-1", "service/shop/front"}},
		{"nothing", Selection{Filter: "nosuch"}, "Nothing is wrong in “nosuch”", "1 problem elsewhere", nil},
	}
	for _, x := range tests {
		t.Run(x.name, func(t *testing.T) {
			cards := twoTeams().Select(x.selection)
			head := cards["head"].(headCard)
			if head.Title != x.title || head.Elsewhere != x.elsewhere {
				t.Errorf("%+v", head)
			}
			var got []string
			for name := range cards {
				if strings.Contains(name, "/") && !strings.HasPrefix(name, "stack/") && name != "environment/" {
					got = append(got, name)
				}
			}
			slices.Sort(got)
			if !slices.Equal(got, x.want) {
				t.Errorf("%q\nwant %q", got, x.want)
			}
			if _, hint := cards["next"]; hint != (len(x.want) == 0) {
				t.Errorf("next: %+v", cards["next"])
			}
			if c := cards["choice"].(choiceCard); !slices.Equal(c.Namespaces, []string{"market", "shop"}) {
				t.Errorf("%q can be chosen", c.Namespaces)
			}
		})
	}
}

// An empty cluster says what comes first; one that is not known yet says nothing of the kind.
func TestNextStep(t *testing.T) {
	now := dashboardOf(1, 0)
	for _, x := range []struct {
		name, title string
		dashboard   *Dashboard
	}{
		{"no nodes", "No node has joined yet", &Dashboard{Heard: now.Now, Now: now.Now}},
		{"no pods", "No pod runs yet", now},
		{"a login that expired before the first data", "", &Dashboard{Heard: now.Now, Now: now.Now, Waiting: true, Fault: errors.New("expired")}},
	} {
		c, _ := x.dashboard.Cards()["next"].(nextCard)
		if c.Title != x.title {
			t.Errorf("%s: %+v", x.name, c)
		}
	}
}
