package api_test

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cluster/plan"
)

// postJSON sends a request for a plan as curl would, and returns the answer.
func (w *world) postJSON(body string) (int, string) {
	w.t.Helper()
	transport := &http.Transport{TLSClientConfig: w.identity("admin", "admin").ClientTLS(pki.RoleMaster, "")}
	defer transport.CloseIdleConnections()
	r, err := http.NewRequestWithContext(w.t.Context(), http.MethodPost, "https://"+w.addrs[0]+"/v1/plans", strings.NewReader(body))
	if err != nil {
		w.t.Fatal(err)
	}
	r.Header.Set(object.FormatHeader, "2")
	answer, err := (&http.Client{Transport: transport}).Do(r)
	if err != nil {
		w.t.Fatal(err)
	}
	defer answer.Body.Close()
	b, err := io.ReadAll(answer.Body)
	if err != nil {
		w.t.Fatal(err)
	}
	return answer.StatusCode, string(b)
}

// A plan that was asked for in JSON, with what a configuration would leave out left out, is the one
// that the client makes, and can be applied.
func TestPlansByJSON(t *testing.T) {
	w := newWorld(t, "m1")
	status, body := w.postJSON(`{"desired": {"stack": "shop", "objects": [
		{"object": {"meta": {"kind": "config_map", "namespace": "shop", "name": "settings"}, "spec": {"data": {"a": "b"}}}},
		{"object": {"meta": {"kind": "secret", "namespace": "shop", "name": "db"}, "spec": {"data": {"password": "hunter2"}}}}]}}`)
	var p object.Plan
	if err := json.Unmarshal([]byte(body), &p); status != http.StatusOK || err != nil || len(p.Changes) != 2 || p.Seal == "" {
		t.Fatalf("%d %v %s", status, err, body)
	}
	if strings.Contains(body, "hunter2") {
		t.Error("the plan has a secret's value")
	}
	settings := &object.ConfigMap{Meta: object.Meta{Kind: object.KindConfigMap, Namespace: "shop", Name: "settings"}, Spec: object.ConfigMapSpec{Data: map[string]string{"a": "b"}}}
	object.SetDefaults(&settings.Spec)
	own, err := w.admin().MakePlan(t.Context(), &plan.Request{Desired: &plan.Desired{Stack: "shop", Objects: []plan.Object{{Object: plan.Declare(settings, "shop", "", nil)}}}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	a, _ := json.Marshal(own.Changes[0])
	if b, _ := json.Marshal(p.Changes[0]); !bytes.Equal(a, b) {
		t.Errorf("by the client\n%s\nby JSON\n%s", a, b)
	}
	values := map[string]string{p.Changes[1].After.Object.(*object.Secret).Spec.Data["password"].Digest: "hunter2"}
	if _, err := w.admin().Apply(t.Context(), object.ApplyRequest{Plan: p, Secrets: values}); err != nil {
		t.Error(err)
	}
}

// Requests that ask for no plan are refused with what is wrong.
func TestPlansThatCannotBeAskedFor(t *testing.T) {
	w := newWorld(t, "m1")
	w.write(configMap("shop", "other", nil), configMap("shop", "settings", nil))
	for body, want := range map[string]string{
		`{}`: "has 0 of desired",
		`{"desired": {"stack": "a"}, "operation": {"name": "drain", "on": []}}`: "has 2 of desired",
		`nonsense`:                                "Invalid type",
		`{"desired": {"stack": "Not a name"}}`:    "is not a name",
		`{"desired": {"stack": "a", "novel": 1}}`: "Unknown field",
		`{"options": {"pin_images": "yes"}, "desired": {"stack": "a"}}`:                                                                                                                                         "pin_images cannot be",
		`{"desired": {"stack": "a", "objects": [{"object": null}]}}`:                                                                                                                                            "is null",
		`{"desired": {"stack": "a", "objects": [{"object": {"meta": {"kind": "revision", "name": "x"}}}]}}`:                                                                                                     "cannot be declared",
		`{"desired": {"stack": "a", "objects": [{"object": {"meta": {"kind": "config_map", "namespace": "a", "name": "No such name"}}}]}}`:                                                                      "name",
		`{"desired": {"stack": "a", "cause": "banana", "target": -5, "on_failure": "explode", "data": "maybe"}}`:                                                                                                `on_failure cannot be \"explode\": it is revert or pause; desired.data cannot be \"maybe\"`,
		`{"desired": {"stack": "a", "objects": [{"-": {"meta": {"kind": "config_map"}}, "object": {"meta": {"kind": "config_map", "namespace": "a", "name": "b"}}}]}}`:                                          "Unknown field",
		`{"desired": {"stack": "a", "objects": [{"object": {"meta": {"kind": "config_map", "namespace": "a", "name": "b", "stack": "c"}}}]}}`:                                                                   "for the stack c in a request for the stack a",
		`{"desired": {"stack": "a", "objects": [{"object": {"meta": {"kind": "config_map", "namespace": "a", "name": "b", "stack": "a", "owner": {"kind": "deployment", "namespace": "a", "name": "web"}}}}]}}`: "whose controller makes it",
		`{"desired": {"stack": "a", "imports": [{"ref": {"kind": "config_map", "namespace": "a", "name": "b"}, "volume": {"meta": {"kind": "volume", "name": "v"}, "spec": {"source": {"path": "/data"}}}}]}}`:  "is only for volumes",
		`{"restore": {"snapshot": {}, "stacks": []}}`:                   "nothing to restore",
		`{"ownership": {"stack": "a", "cause": "mv", "destroy": true}}`: "nothing else that changes a stack",
		`{"ownership": {"stack": "a", "cause": "mv", "moves": [{"from": {"kind": "config_map", "namespace": "shop", "name": "settings"}, "to": {"kind": "config_map", "namespace": "a", "name": "settings"}}]}}`: "kind and namespace of an object cannot change",
		`{"ownership": {"stack": "a", "cause": "mv", "moves": [{"from": {"kind": "config_map", "namespace": "shop", "name": "settings"}, "to": {"kind": "config_map", "namespace": "shop", "name": "new"}}]}}`:   "declares no config_map.settings",
		`{"desired": {"stack": "a", "reads": [{"ref": {"kind": "config_map", "namespace": "shop", "name": "settings"}, "version": 7}]}}`:                                                                         "since the configuration was read",
		`{"revision": {"stack": "a", "number": 7}}`:                                "has no revision 7",
		`{"operation": {"name": "dance", "on": [{"kind": "node", "name": "n1"}]}}`: "does not exist",
	} {
		if status, answer := w.postJSON(body); status < 400 || status >= 500 || !strings.Contains(answer, want) {
			t.Errorf("%s: %d %s, want %q", body, status, answer, want)
		}
	}
}

// An object without a stack is declared for that of the request, which stays as it was.
func TestPlansDeclareObjects(t *testing.T) {
	w := newWorld(t, "m1")
	settings := configMap("shop", "settings", nil)
	p, err := w.admin().MakePlan(t.Context(), &plan.Request{Desired: &plan.Desired{Stack: "shop", Objects: []plan.Object{{Object: settings}}}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.admin().Apply(t.Context(), object.ApplyRequest{Plan: *p}); err != nil {
		t.Error(err)
	}
	if planned := p.Changes[0].After.Head().Stack; settings.Stack != "" || planned != "shop" {
		t.Errorf("planned for %q, and the caller's object is of %q", planned, settings.Stack)
	}
}

// Outputs come from objects of all teams, so kim does not see them, and her plans keep them.
func TestPlansKeepHiddenOutputs(t *testing.T) {
	w, ctx := twoTeams(t), t.Context()
	stack := &object.Stack{Meta: object.Meta{Kind: object.KindStack, Name: "both"}, Spec: object.StackSpec{Outputs: map[string]object.Output{"address": {Value: "okapi"}}}}
	mine, other := configMap("shop", "settings", nil), configMap("pay", "settings", nil)
	mine.Stack, other.Stack = "both", "both"
	w.write(stack, mine, other)
	to := mine.Ref()
	to.Name = "renamed"
	kim := w.as("kim", "user")
	p, err := kim.MakePlan(ctx, &plan.Request{Ownership: &plan.Desired{Stack: "both", Cause: "mv", Moves: []plan.Move{{From: mine.Ref(), To: to}}}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if b, err := json.Marshal(p); err != nil || foreign(string(b)) {
		t.Errorf("%v %s", err, b)
	}
	if _, err := kim.Apply(ctx, object.ApplyRequest{Plan: *p}); err != nil {
		t.Fatal(err)
	}
	if now := w.get(stack.Ref()).(*object.Stack).Spec; now.Revision != 1 || now.Outputs["address"].Value != "okapi" {
		t.Errorf("the stack is %+v", now)
	}
}

// The images of a workload are named to those who may read it.
func TestPlansNameNoHiddenImages(t *testing.T) {
	w := twoTeams(t)
	for _, name := range []string{"zebra", "missing"} {
		r := &plan.Request{Options: plan.Options{PinImages: plan.PinAuto}, Operation: &object.Operation{Name: object.OperationRestart, On: []object.Ref{{Kind: object.KindDeployment, Namespace: "pay", Name: name}}}}
		_, err := w.as("kim", "user").MakePlan(t.Context(), r, func(q plan.Question) map[string]plan.RegistryAnswer {
			t.Errorf("%s: asked for %v", name, q)
			return nil
		})
		if !object.IsCode(err, object.CodeForbidden) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
