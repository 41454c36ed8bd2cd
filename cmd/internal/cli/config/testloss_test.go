package config

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/planview"
	"github.com/berthdev/berth/hcl"
	"github.com/berthdev/berth/planner"
)

// applied returns a test cluster that runs a configuration. Semicolons and braces end its lines.
func applied(t testing.TB, machines int, config string) *testCluster {
	dir := t.TempDir()
	lines := strings.NewReplacer("; ", "\n", "{ ", "{\n", " }", "\n}")
	test := fmt.Sprintf(`node "m" { count = %d; ingress = true }; given {}; run "x" {}`, machines)
	os.WriteFile(filepath.Join(dir, "main.hcl"), []byte(lines.Replace(`berth { stack = "s" }; `+config)), 0o600)
	os.WriteFile(filepath.Join(dir, "x"+hcl.TestSuffix), []byte(lines.Replace(test)), 0o600)
	r := testRunner{ctx: t.Context(), options: hcl.Options{Now: time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)}}
	files, diags := hcl.ReadTests(dir, r.options)
	if !diags.HasErrors() {
		diags = r.prepare(files[0])
	}
	if diags.HasErrors() {
		t.Fatal(diags)
	}
	return r.cluster
}

// lossOf plans the loss of some machines, or of each.
func lossOf(t testing.TB, w *testCluster, c planner.LossCluster, nodes ...string) *object.Plan {
	p := &object.Plan{Operation: &object.Operation{Name: object.OperationNodeLoss, On: nodeRefs(nodes), Loss: &object.LossOptions{}}}
	if err := w.planner().AddLoss(t.Context().Err, p, c); err != nil {
		t.Fatal(err)
	}
	return p
}

// served declares a workload with a service of the same name.
func served(kind, name, spec, pod, container string) string {
	return fmt.Sprintf(`%s %[2]q { %s; pod { labels = { app = %[2]q }; %[4]s; container "c" { image = "app:1"; %s } } }
		service %[2]q { selector = { app = %[2]q }; port "p" { port = 80 } }
		`, kind, name, spec, pod, container)
}

func TestLossVerdicts(t *testing.T) {
	const (
		volume  = `volume "data" { size = "1Gi" }`
		mount   = `mount "data" { path = "/data" }`
		lease   = `stop_when_cut_off = "60s"; grace = "5s"`
		three   = "replicas = 3; replicated = true"
		probe   = `primary { takeover = "25s"; tcp { port = 80 } }`
		primary = `service "primary" { selector = { app = "db" }; role = "primary"; port "p" { port = 80 } }; `
		replica = `service "replica" { selector = { app = "db" }; role = "replica"; port "p" { port = 80 } }; `
	)
	web := func(env string) string { return served("deployment", "web", "replicas = 3", "", "env = { "+env+" }") }
	set := func(name, spec, container string) string {
		return served("stateful_set", name, spec, volume, mount+"; "+container)
	}
	single := served("deployment", "web", "", "", "")
	replicated := set("db", three, probe+`; env = { E = "etcd-0.etcd:80,etcd-1.etcd:80" }`) + primary + replica
	oneMaster := planner.LossCluster{Masters: []planner.LossMaster{{Name: "a", Nodes: []string{"m-1"}}}}
	degraded := planner.LossCluster{Masters: []planner.LossMaster{{Name: "a", Nodes: []string{"m-1"}}, {Name: "b"}, {Name: "c", Down: true}}}
	for name, x := range map[string]struct {
		config     string
		cluster    planner.LossCluster
		down, lose []string
		want       string // the worst verdict of service.web
	}{
		"replicas":          {config: web(""), want: "unaffected"},
		"one pod":           {config: single, want: "back after 3.s: deployment.web starts"},
		"standalone pod":    {config: `pod "p" { labels = { a = "p" }; container "c" { image = "app:1" } }; service "web" { selector = { a = "p" }; port "p" { port = 80 } }`, want: "needs a person: pod.p does not move"},
		"daemon set":        {config: served("daemon_set", "web", "", `constraint { attribute = "node"; value = "m-1" }`, ""), want: "needs a person"},
		"node timeout":      {config: single, cluster: planner.LossCluster{NodeTimeout: 2 * time.Minute}, want: "back after 2m.s"},
		"mass silence":      {config: single, lose: []string{"m-1", "m-2"}, want: "back after 5m.s"},
		"master down":       {config: single, cluster: degraded, want: "needs a person: .*majority of the masters"},
		"no lease":          {config: served("stateful_set", "web", "", "", ""), want: "needs a person: .*might still run"},
		"lease":             {config: served("stateful_set", "web", "", lease, ""), want: "back after 1m1.s: .*lease"},
		"lease, no masters": {config: served("deployment", "web", "replicas = 3", lease, ""), cluster: oneMaster, want: "needs a person"},
		"preempted": {
			config: `namespace "default" { max_priority = 1 }; ` +
				served("deployment", "web", "", `constraint { attribute = "node"; value = "m-3" }`, "resources { cpu = 3 }") +
				served("deployment", "urgent", "replicas = 2; depends_on = [deployment.web]", "priority = 1; preempt = true", "resources { cpu = 3 }"),
			lose: []string{"m-1"}, want: "needs a person: deployment.web is preempted",
		},

		"reference":      {config: set("db", "", "") + web("X = service.db.name"), want: "needs a person: stateful_set.db has its data"},
		"host setting":   {config: set("db", "", "") + web(`DB_HOST = "db"`), want: "needs a person"},
		"config map":     {config: set("db", "", "") + `config_map "c" { data = { f = "pass db.default:80" } }; ` + served("deployment", "web", "replicas = 3", "", `env_from { config_map = "c" }`), want: "needs a person"},
		"same word":      {config: set("db", "", "") + web(`USER = "db"; URL = "db://db:1@db.example/db"`), want: "unaffected"},
		"cycle":          {config: set("db", "", `env = { U = "http://web" }`) + web(`U = "db:80"`), want: "needs a person"},
		"already down":   {config: set("db", "", "") + web(`U = "db:80"`), down: []string{"m-1"}, want: "already down"},
		"one member":     {config: set("db", "replicas = 2", "") + web(`U = "db-0.db"`), want: "needs a person"},
		"undeclared set": {config: set("db", three, "") + web(`U = "db-0.db,db-1.db"`), want: "depends on a program"},
		"budget":         {config: set("db", three+"; disruption_budget { max_unavailable = 1 }", "") + web(`U = "db:80"`), want: "unaffected"},

		"takeover":             {config: replicated + set("etcd", three, "") + web(`U = "primary:80"`), want: "back after 25s"},
		"readers":              {config: replicated + set("etcd", three, "") + web(`U = "replica:80"`), want: "unaffected"},
		"takeover, no masters": {config: replicated + web(`U = "primary:80"`), cluster: oneMaster, want: "needs a person: no service follows"},
		"single coordinator":   {config: replicated + set("etcd", "", "") + web(`U = "primary:80"`), want: "needs a person: stateful_set.etcd"},
		"member down":          {config: replicated + web(`U = "primary:80"`), down: []string{"m-3"}, want: "needs a person: .*no majority, with 1 of 3"},
		"last replica":         {config: set("db", "replicas = 2", probe) + replica + web(`U = "replica:80"`), want: "needs a person: .*no replica"},
	} {
		t.Run(name, func(t *testing.T) {
			w := applied(t, 3, x.config)
			if len(x.down) > 0 {
				w.apply(lossOf(t, w, x.cluster, x.down...))
			}
			verdicts := lossOf(t, w, x.cluster, x.lose...).Loss.Verdicts
			v := verdicts[slices.IndexFunc(verdicts, func(v object.LossVerdict) bool { return v.Ref.Name == "web" })]
			if got := v.Summary() + ": " + cmp.Or(v.Cause, "no cause"); !regexp.MustCompile("^" + x.want).MatchString(got) {
				t.Errorf("got %q, want %q", got, x.want)
			}
		})
	}
}

func TestLossOfTheMachineThatIsTheEntrance(t *testing.T) {
	const site = `network "cluster" { entrance = ["192.0.2.1", "2001:db8::1", "a.example"] }
		ingress "site" { host = "shop.example"; path "/" { service = service.web.name } }; `
	w := applied(t, 3, site+served("deployment", "web", "replicas = 3", "", ""))
	for address, want := range map[string]object.LossOutcome{
		"192.0.2.1:7410":     object.LossNeedsPerson,
		"[2001:db8::1]:7410": object.LossNeedsPerson,
		"a.example:7410":     object.LossNeedsPerson,
		"192.0.2.11:7410":    object.LossBack,
	} {
		n, _ := state.Find[*object.Node](w.store.Snapshot(), object.Ref{Kind: object.KindNode, Name: "m-1"})
		status := n.Status
		status.Address = address
		var c object.Changeset
		c.SetStatus(n, &status)
		if _, err := w.store.Apply(w.store.Snapshot().Index()+1, c); err != nil {
			t.Fatal(err)
		}
		if v := lossOf(t, w, planner.LossCluster{}).Loss.Verdicts[0]; v.Outcome != want {
			t.Errorf("with a node at %s: got %+v, want %s", address, v, want)
		}
	}
}

func TestLossOfTheLastCopyOfAnImage(t *testing.T) {
	digest := "sha256:" + strings.Repeat("a", 64)
	w := applied(t, 3, strings.Replace(served("deployment", "web", "", "", ""), "app:1", "app@"+digest, 1))
	ref := object.ImageRecordOf("", digest)
	var c object.Changeset
	c.Create(&object.ImageRecord{Meta: object.Meta{Kind: ref.Kind, Name: ref.Name}, Spec: object.ImageRecordSpec{Digest: digest, Import: &object.ImageImport{}}})
	if _, err := w.store.Apply(w.store.Snapshot().Index()+1, c); err != nil {
		t.Fatal(err)
	}
	for holder, want := range map[string]string{"m-1": "cannot get the image", "m-3": "starts on another node"} {
		hasCopy := func(_ *state.Snapshot, _ *object.ImageRecord, except ...string) bool {
			return !slices.Contains(except, holder)
		}
		if v := lossOf(t, w, planner.LossCluster{HasCopy: hasCopy}).Loss.Verdicts[0]; !strings.Contains(v.Cause, want) {
			t.Errorf("with the image on %s: got %+v, want %q", holder, v, want)
		}
	}
}

// BenchmarkNodeLoss plans and prints the loss of each machine. Each machine brings a site of 30 pods.
func BenchmarkNodeLoss(b *testing.B) {
	for _, machines := range []int{3, 100} {
		b.Run(fmt.Sprint("machines=", machines), func(b *testing.B) {
			config := `network "cluster" { entrance = ["192.0.2.80"] }; `
			for i := range machines {
				web, api, db := fmt.Sprint("web", i), fmt.Sprint("api", i), fmt.Sprint("db", i)
				config += served("deployment", web, "replicas = 26", "", `env = { U = "`+api+`:80" }`) +
					served("deployment", api, "", "", `env = { U = "`+db+`:80" }`) +
					served("stateful_set", db, "replicas = 3; replicated = true", `volume "d" { size = "1Gi" }`, `mount "d" { path = "/d" }; primary { tcp { port = 80 } }`) +
					fmt.Sprintf(`ingress %q { host = "%[1]s.example"; path "/" { service = %[1]q } }; `, web)
			}
			w := applied(b, machines, config)
			for b.Loop() {
				var out strings.Builder
				planview.Print(&out, lossOf(b, w, planner.LossCluster{}), display.Options{})
				if want := fmt.Sprintf("%d back within", 4*machines); !strings.Contains(out.String(), want) {
					b.Fatalf("want %q:\n%s", want, &out)
				}
			}
		})
	}
}
