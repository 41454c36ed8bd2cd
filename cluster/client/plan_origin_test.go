package client

import (
	"bytes"
	"io"
	"net/http"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/parallel"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cluster/plan"
)

// Masters of format 2 refuse the fields that describe the origin of a configuration.
func TestMakePlanWithMastersThatKnowNoOrigin(t *testing.T) {
	c := newCluster(t, "ours")
	answer, err := object.EncodePlan(&object.Plan{Stack: "app"}, parallel.Each)
	if err != nil {
		t.Fatal(err)
	}
	addr := c.serve(c.identity("m1", pki.RoleMaster).ServerTLS(), func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if bytes.Contains(body, []byte(`"origin"`)) || bytes.Contains(body, []byte(`"default_name"`)) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusBadRequest)
			_, _ = io.WriteString(w, `{"error":{"code":"invalid","message":"json: unknown field \"origin\""}}`)
			return
		}
		w.Header().Set("Content-Type", object.PlanMediaType)
		_, _ = w.Write(answer)
	})
	k, err := New(Config{Name: "live", Addrs: []string{addr}, TLS: c.identity("admin", string(object.RoleAdmin)).ClientTLS(pki.RoleMaster, "")})
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	source := object.Source{Directory: "/r/app", DefaultName: true}
	origin := &plan.Origin{Source: source}
	for name, r := range map[string]*plan.Request{
		"desired":   {Desired: &plan.Desired{Stack: "app", Source: source, Origin: origin}},
		"ownership": {Ownership: &plan.Desired{Stack: "app", Origin: origin}},
		"revision":  {Revision: &plan.Revision{Stack: "app", Origin: origin}},
	} {
		p, err := k.MakePlan(t.Context(), r, nil)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if want := (object.ClusterContext{Name: "live", Address: addr}); p.Context != want {
			t.Errorf("%s: the context is %v, want %v", name, p.Context, want)
		}
		if !r.DropOrigin() {
			t.Errorf("%s: the caller's request was changed", name)
		}
	}
}
