package api_test

import (
	"encoding/json"
	"net/http"
	"slices"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

// An administrator plans one tag for three namespaces, of which two run it already, and for a pod in the node's network.
func TestTagsStayInTheirNamespaces(t *testing.T) {
	ofShop, ofPay, onNode, inRegistry := content("a"), content("b"), content("c"), content("d")
	for _, c := range []struct {
		name, origin string
		registry     plan.RegistryAnswer
		want         []string
	}{
		{"the registry answers", object.ImagePulled, plan.RegistryAnswer{Digest: inRegistry}, slices.Repeat([]string{inRegistry}, 4)},
		{"the node runs an earlier release", "", plan.RegistryAnswer{Digest: inRegistry}, slices.Repeat([]string{inRegistry}, 4)},
		{"the registry is unreachable", object.ImagePulled, plan.RegistryAnswer{Why: "unreachable"}, []string{ofShop, ofPay, "", ""}},
		{"the registry lacks the tag", object.ImagePulled, plan.RegistryAnswer{Gone: true}, []string{ofShop, ofPay, "", ""}},
		{"the node has an import without a record", object.ImageImported, plan.RegistryAnswer{Digest: inRegistry}, []string{ofShop, ofPay, onNode, onNode}},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t, "m1")
			stored := object.NodeImages{Images: []object.Image{{Name: "docker.io/library/web:1", Digest: onNode, Origin: c.origin}}}
			w.write(readyNode("n1", w.agent("n1", func(rw http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(rw).Encode(stored) })))
			for namespace, digest := range map[string]string{"shop": ofShop, "pay": ofPay} {
				running := []object.ContainerStatus{{Name: "web", State: "running", Image: "docker.io/library/web@" + digest}}
				w.write(&object.Template{Meta: object.Meta{Kind: object.KindTemplate, Namespace: namespace, Name: "t"}, Spec: pinnedWeb("web:1", digest).Spec.Pod},
					&object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: namespace, Name: "old"}, Spec: object.PodSpec{Template: "t", Node: "n1"},
						Status: object.PodStatus{Phase: object.PodRunning, Containers: running}})
			}
			desired, want := &plan.Desired{Stack: "all"}, map[object.Ref]string{}
			for i, at := range []struct{ namespace, name string }{{"shop", "a"}, {"pay", "b"}, {"default", "c"}, {"shop", "host"}} {
				d := pinnedWeb("web:1", "")
				d.Namespace, d.Name = at.namespace, at.name
				d.Spec.Pod.Containers[0].Pull = "missing"
				d.Spec.Pod.HostNetwork = at.name == "host"
				desired.Objects = append(desired.Objects, plan.Object{Object: object.Any{Object: d}})
				want[d.Ref()] = c.want[i]
			}
			p, err := w.admin().MakePlan(t.Context(), &plan.Request{Desired: desired, Options: plan.Options{PinImages: plan.PinAuto}},
				func(plan.Question) map[string]plan.RegistryAnswer {
					return map[string]plan.RegistryAnswer{"web:1": c.registry}
				})
			if err != nil {
				t.Fatal(err)
			}
			applied, err := w.admin().Apply(t.Context(), object.ApplyRequest{Plan: *p, AllowUnplaced: true})
			if err != nil {
				t.Fatal(err)
			}
			got := map[object.Ref]string{}
			for _, change := range w.get(applied.Revision).(*object.Revision).Spec.Changes {
				got[change.Ref] = object.PinsOf(change.After.Object)["web:1"]
			}
			for ref, digest := range want {
				if got[ref] != digest {
					t.Errorf("%s is pinned to %q, want %q", ref, got[ref], digest)
				}
			}
		})
	}
}
