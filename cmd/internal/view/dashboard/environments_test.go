package dashboard

import (
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestHealthOfStacks(t *testing.T) {
	for name, x := range map[string]struct {
		change                   func(*shop)
		workload, ingress, stack string
	}{
		"all pods serve":             {func(*shop) {}, "healthy", "healthy", "healthy"},
		"a pod restarts":             {func(s *shop) { s.web.Status.Ready-- }, "degraded", "healthy", "degraded"},
		"a crash loop":               {func(s *shop) { s.fail(1, object.ReasonCrashLoop, "") }, "failing", "healthy", "failing"},
		"stable without ready pods":  {func(s *shop) { s.web.Status.Ready, s.service.Spec.Ready = 0, nil }, "failing", "failing", "failing"},
		"ready pods without traffic": {func(s *shop) { s.service.Spec.Ready = nil }, "failing", "failing", "failing"},
		"scaled to zero":             {func(s *shop) { s.web.Spec.Replicas, s.service.Spec.Ready = 0, nil }, "idle", "failing", "failing"},
		"no ingress node":            {func(s *shop) { s.nodes[0].Labels = nil }, "healthy", "failing", "failing"},
		"a rollout":                  {func(s *shop) { s.web.Status.Phase = object.RolloutProgressing }, "rolling out", "healthy", "rolling out"},
	} {
		s := newShop()
		s.Objects = append(s.Objects, &object.Ingress{Meta: meta(object.KindIngress, "www"), Spec: object.IngressSpec{Paths: []object.IngressPath{{Path: "/", Service: "web"}}}})
		s.nodes[0].Labels = map[string]string{object.LabelIngress: "true"}
		x.change(s)
		cards := s.Cards()
		c := cards["stack/shop"].(stackCard)
		if len(c.Rows) != 2 || c.Rows[0].State != x.workload || c.Rows[1].State != x.ingress || c.State != x.stack {
			t.Errorf("%s: %+v", name, c)
		}
		if head := cards["head"].(headCard); (head.Health == healthFailing) != (x.stack == "failing") {
			t.Errorf("%s: the headline is %q", name, head.Title)
		}
		if got := s.Select(Selection{Filter: "www"})["environment/"].(environmentCard).State; got != x.stack {
			t.Errorf("%s: a filter makes the environment %s", name, got)
		}
	}
}

func TestDestroyedStackIsNotListed(t *testing.T) {
	s := dashboardOf(1, 1)
	s.Objects = append(s.Objects, &object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Name: "kept", Stack: "old"}},
		&object.Stack{Meta: object.Meta{Kind: object.KindStack, Name: "old"}, Spec: object.StackSpec{Revision: 2, Environment: "pr-1"}, Status: object.StackStatus{Destroyed: 2}})
	if cards := s.Cards(); cards["stack/old"] != nil || cards["environment/pr-1"] != nil {
		t.Errorf("the page has %+v in %+v", cards["stack/old"], cards["environment/pr-1"])
	}
}

func TestPodsOfSeveralNamespacesAreQualified(t *testing.T) {
	s := newShop()
	s.pods[0].Namespace = "preview"
	if c := s.Cards()["pod/preview/web-2-0"].(podCard); c.Label != "preview/web-2-0" {
		t.Errorf("%+v", c)
	}
}

func TestSimulatedClusterHasNoUsageProblem(t *testing.T) {
	s := dashboardOf(1, 1)
	s.Status.Simulated, s.Usage.Nodes = true, []object.NodeUsage{{Node: "n1"}}
	cards := s.Cards()
	if head, usage := cards["head"].(headCard), cards["usage"].(usageCard); !strings.Contains(head.Text, "simulated") || usage.Problem != "" {
		t.Errorf("%+v, %+v", head, usage)
	}
}
