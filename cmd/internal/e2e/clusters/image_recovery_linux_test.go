package clusters

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/berthdev/berth/cmd/internal/daemon/restic/restictest"
)

const imageRecoveryStack = `
berth { stack = "shop" }
variable "store" { type = string }
namespace "shop" {}
deployment "web" {
  namespace = namespace.shop.name
  pod {
    container "c" {
      image = "berth.invalid/web:src-1"
      pull  = "never"
    }
  }
}
deployment "idle" {
  namespace = namespace.shop.name
  replicas  = 0
  pod {
    container "c" {
      image = "localhost/idle:1"
      pull  = "never"
    }
  }
}
job "report" {
  namespace = namespace.shop.name
  schedule  = "0 3 29 2 *"
  pod {
    container "c" {
      image = "berth.invalid/report:src-1"
      pull  = "never"
    }
  }
}
secret "backup" { data = { passphrase = "a long passphrase" } }
backup "all" {
  cluster = true
  images  = true
  secret  = secret.backup.name
  directory { path = var.store }
}
`

// TestImageRecoveryDrill imports and backs up images while a node hangs, and then wipes all machines. The store is away
// when the recovered cluster starts.
//
//tier:drill 1m40s
func TestImageRecoveryDrill(t *testing.T) {
	if _, err := exec.LookPath("buildah"); err != nil {
		t.Skip("needs buildah")
	}
	restictest.Require(t)
	shareMachine(t)
	c := startReal(t, "bir", "10.233.163.0/24", "10.196.0.0/16", "--services", "10.197.0.0/16", "--masters", "1", "--nodes", "3")
	c.env = append(c.env, "BERTH_BACKUP_PASSPHRASE=a long passphrase", "RESTIC_PASSWORD=a long passphrase")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	whileFrozen := func(what string, pid int, do func()) {
		c.nodesReady()
		must(syscall.Kill(pid, syscall.SIGSTOP))
		defer syscall.Kill(pid, syscall.SIGCONT)
		began := time.Now()
		do()
		t.Logf("%s took %s", what, time.Since(began))
	}
	b := newBuilder(c)
	build := func(text, tag string) []byte {
		b.build(text)
		return b.save("docker-archive", tag)
	}
	web, idle, report := build("web", "berth.invalid/web:src-1"), build("idle", "localhost/idle:1"), build("report", "berth.invalid/report:src-1")

	c.pipe(web, 0, "Uploaded", "-n", "shop")
	c.pipe(b.save("docker-archive", "berth.invalid/web:src-1"), 1, "already has another build", "-n", "shop")
	whileFrozen("an import with a frozen agent", c.pid("n1"), func() { c.pipe(idle, 0, "n2: localhost/idle:1") })
	text, err := os.ReadFile(filepath.Join(c.dir, "n1", "run", "containerd.pid"))
	must(err)
	containerd, err := strconv.Atoi(strings.Fields(string(text))[0])
	must(err)
	whileFrozen("an import with a frozen containerd", containerd, func() { c.pipe(report, 0, "does not answer", "-n", "shop") })
	c.nodesReady()

	config, store := t.TempDir(), filepath.Join(t.TempDir(), "store")
	must(os.Mkdir(store, 0o700))
	writeFile(t, filepath.Join(config, "main.hcl"), imageRecoveryStack)
	c.must(0, "-C", config, "apply", "--auto-approve", "--var", "store="+store)
	whileFrozen("a backup with a frozen agent", c.pid("n1"), func() { t.Log(c.must(0, "backup", "run", "all").stdout) })
	c.nodesReady()
	c.servesFile("shop", "", "web")
	size := func() (total int) {
		for _, content := range restictest.Files(t, filepath.Join(store, "images")) {
			total += len(content)
		}
		return total
	}
	first := size()
	t.Log(c.must(0, "backup", "run", "all").stdout)
	if second := size(); second != first || first > 2*len(web) {
		t.Errorf("three images that share a layer of %d bytes took %d bytes after one run, and %d after another", len(web), first, second)
	}
	c.must(0, "backup", "verify", "all")

	t.Log("restic and Buildah read an image without Berth")
	file := filepath.Join(t.TempDir(), "web.tar")
	dump := exec.Command("sh", "-c", fmt.Sprintf("restic -r %s/images --no-lock dump --tag name=berth.invalid/web:src-1 latest /dump >%s", store, file))
	dump.Env = c.env
	must(dump.Run())
	b.run("pull", "oci-archive:"+file)

	for _, host := range []string{"m1", "n1", "n2", "n3"} {
		c.must(0, c.dev("stop", host, "--kill")...)
		must(os.RemoveAll(filepath.Join(c.dir, host)))
	}
	c.prints(0, "are restored when a node is ready", "cluster", "recover", "--from", store, "--lost-nodes", "all", "--auto-approve",
		"--no-service", "--name", "m1", "--advertise", "10.233.163.11", "--master-data", filepath.Join(c.dir, "m1"))
	must(os.Rename(store, store+"-away"))
	c.must(0, c.dev("up")...)
	c.awaitOutput("image_not_restored", "events", "-A")
	must(os.Rename(store+"-away", store))
	returned := time.Now()
	c.servesFile("shop", "", "web")
	t.Logf("the site answered %s after the store was back", time.Since(returned))
	c.awaitOutput("(?s)(image_restored.*){3}", "events", "-A")
	c.must(0, "-C", config, "plan", "--detailed-exitcode", "--var", "store="+store)
	c.must(0, "scale", "-n", "shop", "idle=1", "--auto-approve")
	c.servesFile("shop", "", "idle")
	c.must(0, "job", "run", "-n", "shop", "report", "--detach")
	c.servesFile("shop", "", "report")
}
