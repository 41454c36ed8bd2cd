package clusters

import (
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// TestJobsOfProgramsDrill runs PostgreSQL, its migration and its dump, and node-exporter on every
// node: a release waits for its migration, one whose migration fails is put back whole, and
// the nightly dump runs by hand. Seven pods of busybox share a piece of work.
//
//tier:drill 40s
func TestJobsOfProgramsDrill(t *testing.T) {
	if _, err := exec.LookPath("apt-cache"); err != nil {
		t.Skip("the images are made of Debian's packages")
	}
	shareMachine(t)
	c := startReal(t, "bj", "10.233.11.0/24", "10.244.0.0/16", "--services", "10.245.0.0/16", "--masters", "1", "--nodes", "2")
	c.debian("shop/postgres:1", "-user", "999:999", "-signal", "SIGINT", "postgresql")
	c.debian("t/exporter:1", "prometheus-node-exporter")
	dir, err := filepath.Abs("testdata/workloads")
	if err != nil {
		t.Fatal(err)
	}

	database := func(code int, vars ...string) output {
		t.Helper()
		args := []string{"-C", filepath.Join(dir, "database"), "apply", "-auto-approve", "-var", "postgres=shop/postgres:1"}
		for _, v := range vars {
			args = append(args, "-var", v)
		}
		return c.must(code, args...)
	}
	desks := func() string {
		var names []string
		for _, p := range get[object.Pod](c, "pods") {
			if strings.HasPrefix(p.Name, "desk-") && p.Status.Ready {
				names = append(names, p.Name)
			}
		}
		return strings.Join(names, " ")
	}
	database(0)
	before := desks()
	if before == "" {
		t.Fatal("nothing waited for the migration")
	}
	out := database(cli.ExitFailed, "release=2", "migration=ALTER TABLE barrels ADD COLUMN port text")
	if text := out.stdout + out.stderr; !strings.Contains(text, `relation "barrels" does not exist`) || !strings.Contains(text, "All changes were reverted by revision") {
		t.Errorf("apply does not say what the migration said:\n%s", text)
	}
	if after := desks(); after != before {
		t.Errorf("the release whose migration failed has touched the pods: %s, then %s", before, after)
	}
	database(0, "release=2", "migration=ALTER TABLE crates ADD COLUMN port text")
	if dump := c.must(0, "job", "run", "dump"); !strings.Contains(dump.stdout, "port text") {
		t.Errorf("the dump lacks what the migration has added:\n%s\n%s", dump.stdout, dump.stderr)
	}

	c.must(0, "-C", filepath.Join(dir, "metrics"), "apply", "-auto-approve", "-var", "image=t/exporter:1", "-var", `command=["/usr/bin/prometheus-node-exporter"]`)

	c.debian("t/busybox:1", "busybox")
	c.must(0, "-C", filepath.Join(dir, "pieces"), "apply", "-auto-approve", "-var", "image=t/busybox:1", "-var", `shell=["/bin/busybox","sh"]`)
	if logs := c.must(0, "logs", "job/draw"); strings.Count(logs.stdout, "drawing the") != 7 || !strings.Contains(logs.stdout, "the yellow sea") {
		t.Errorf("not each sea was drawn once:\n%s", logs.stdout)
	}

	client := http.Client{Timeout: 30 * time.Second}
	for _, n := range get[object.Node](c, "nodes") {
		address, _, _ := strings.Cut(n.Status.Address, ":")
		r, err := client.Get("http://" + address + ":9100/metrics")
		if err != nil {
			t.Errorf("node-exporter does not use the network of %s: %v", n.Name, err)
			continue
		}
		r.Body.Close()
		if r.StatusCode != http.StatusOK {
			t.Errorf("node-exporter of %s: %s", n.Name, r.Status)
		}
	}
}
