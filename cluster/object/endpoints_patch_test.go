package object_test

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/berthdev/berth/cluster/object"
)

func drawEndpoints(t *rapid.T, version uint64) *object.Endpoints {
	e := &object.Endpoints{Meta: object.Meta{Kind: object.KindEndpoints, Namespace: "default", Name: "web", Version: version}}
	lists := []*[]object.Endpoint{new([]object.Endpoint), &e.Spec.Ready, &e.Spec.NotReady, &e.Spec.Leaving}
	for i := range 8 {
		list := lists[rapid.IntRange(0, 3).Draw(t, "list")]
		*list = append(*list, object.Endpoint{
			Pod: fmt.Sprint("web-", i), Node: "n1", Address: rapid.SampledFrom([]string{"10.0.0.1", "10.0.0.2"}).Draw(t, "address"),
			Ports: map[string]int{"http": rapid.IntRange(80, 81).Draw(t, "port")}, Unready: rapid.Bool().Draw(t, "unready"),
		})
	}
	e.Spec.LastRemoval = rapid.Uint64Range(0, 1).Draw(t, "last removal")
	if rapid.Bool().Draw(t, "canary") {
		e.Spec.Shares = []object.EndpointShare{{Name: "stable", Weight: 100}}
	}
	return e
}

func TestEndpointsPatchGivesTheNextVersion(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		before, after := drawEndpoints(t, 1), drawEndpoints(t, 2)
		text, err := json.Marshal(object.DiffEndpoints(before, after))
		var p *object.EndpointsPatch
		if err != nil || json.Unmarshal(text, &p) != nil || p == nil {
			t.Fatalf("no patch: %s, %v", text, err)
		}
		if got := p.Apply(before); !reflect.DeepEqual(got, after) {
			t.Fatalf("%s gives\n%+v, want\n%+v", text, got, after)
		}
		if p.Apply(after) != nil || p.Apply(nil) != nil {
			t.Fatal("the patch applies to another version")
		}
		lacks := slices.ContainsFunc(before.Spec.Ready, func(e object.Endpoint) bool {
			return !slices.ContainsFunc(after.Spec.Ready, func(x object.Endpoint) bool { return x.Pod == e.Pod && x.Address == e.Address })
		})
		if got := after.Spec.Lacks(&before.Spec); got != lacks {
			t.Fatalf("Lacks returns %t", got)
		}
	})
}

func TestEndpointsWithoutAPatch(t *testing.T) {
	before := &object.Endpoints{Meta: object.Meta{Version: 1}}
	for name, change := range map[string]func(*object.Endpoints){
		"other labels":     func(e *object.Endpoints) { e.Labels = map[string]string{"a": "b"} },
		"the same version": func(e *object.Endpoints) { e.Version = 1 },
		"another order":    func(e *object.Endpoints) { e.Spec.Ready = []object.Endpoint{{Pod: "b"}, {Pod: "a"}} },
		"a pod without ports": func(e *object.Endpoints) {
			e.Spec.Ready = []object.Endpoint{{Pod: "a", Ports: map[string]int{"http": 80}}, {Pod: "b"}}
		},
	} {
		after := &object.Endpoints{Meta: object.Meta{Version: 2}}
		if change(after); object.DiffEndpoints(before, after) != nil {
			t.Errorf("%s: a patch cannot express this", name)
		}
	}
}
