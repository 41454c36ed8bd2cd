package clusters

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/daemon/restic/restictest"
)

const backedUpWriter = `
variable "store" {}
variable "max_stop" {}

secret "keys" { data = { passphrase = "example" } }

backup "nightly" {
  volumes  = ["*"]
  secret   = secret.keys.name
  max_stop = var.max_stop

  directory { path = var.store }
}

stateful_set "db" {
  update { min_ready_time = "10ms" }
  pod {
    volume "data" { size = "16Mi" }
    volume "keys" { secret = secret.keys.name }

    container "web" {
      image   = "shop/web:1"
      command = ["/web", "web"]

      mount "data" { path = "/data" }
      mount "keys" { path = "/keys" }
    }
  }
}
`

// hangingRestic runs restic, but lets the last pass of a backup hang while the file "hang" is beside it.
const hangingRestic = `#!/bin/sh
case "$*" in
*"--tag early"*) ;;
*"backup --json"*) if [ -e "${0%%/*}/hang" ]; then : >"${0%%/*}/hangs"; exec /bin/sleep 600; fi ;;
esac
exec %s "$@"
`

// TestMaxStopWithoutAMasterDrill kills the only master while a backup that hangs has stopped a pod.
//
//tier:drill 20s
func TestMaxStopWithoutAMasterDrill(t *testing.T) {
	restictest.Require(t)
	needContainers(t)
	shareMachine(t)
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	program, err := exec.LookPath("restic")
	if err := errors.Join(err, os.WriteFile(in("restic"), fmt.Appendf(nil, hangingRestic, program), 0o755)); err != nil {
		t.Fatal(err)
	}
	c := startReal(t, "bms", "10.233.118.0/24", "10.164.0.0/16", "--services", "10.165.0.0/16", "--masters", "1", "--nodes", "1")
	c.image("1", "")
	restictest.InitStore(t, in("store"), "example")
	writeFile(t, in("stack/main.hcl"), backedUpWriter)
	apply := []string{"-C", in("stack"), "apply", "--auto-approve", "--var", "store=" + in("store"), "--var"}
	c.must(0, append(apply, "max_stop=8s")...)
	before := get[object.Pod](c, "pods")[0]
	c.kill("n1")
	c.env = append(c.env, "PATH="+dir+":"+os.Getenv("PATH"))
	c.must(0, c.dev("start", "n1")...)
	answers := func() (string, bool) {
		r, err := (&http.Client{Timeout: 5 * time.Second}).Get("http://" + before.Status.Address + ":8080/healthz")
		if err != nil {
			return err.Error(), false
		}
		return r.Status, r.Body.Close() == nil
	}

	writeFile(t, in("hang"), "")
	run := exec.CommandContext(t.Context(), c.bin, "backup", "run")
	run.Env = c.env
	if err := run.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { run.Wait() })
	c.eventually("the last pass hangs", func() (string, bool) {
		_, err := os.Stat(in("hangs"))
		return fmt.Sprint(err), err == nil
	})
	stopped := time.Now()
	c.kill("m1")
	c.eventually("the pod answers without a master", answers)
	t.Logf("the pod answered again after %s", time.Since(stopped))

	c.must(0, c.dev("start", "m1")...)
	c.eventually("the run has failed", func() (string, bool) {
		out := c.run("get", "backups", "--json").stdout
		return out, strings.Contains(out, `"failure"`) && strings.Contains(out, "raise max_stop")
	})
	os.Remove(in("hang"))
	c.must(0, append(apply, "max_stop=5m")...)
	c.must(0, "backup", "run")
	c.eventually("the same pod is ready after two pauses, without restarts", func() (string, bool) {
		p := get[object.Pod](c, "pods")[0]
		return fmt.Sprintf("%+v", p.Status), p.Created == before.Created && p.Status.Ready && p.Status.Containers[0].Restarts == 0 && p.Status.Containers[0].Pauses == 2
	})
}
