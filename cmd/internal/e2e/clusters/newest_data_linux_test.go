package clusters

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/berthdev/berth/cmd/internal/daemon/restic/restictest"
)

const newestDataStack = `berth { stack = "notes" }

variable "sets" {
  type    = set(string)
  default = ["hourly", "moved"]
}

stateful_set "notes" {
  for_each = var.sets
  name     = each.key
  pod {
    container "main" {
      image   = "t/busybox:1"
      pull    = "never"
      command = ["/bin/busybox", "sh", "-c", "trap exit TERM; /bin/busybox sleep 9999 & wait"]
      readiness {
        period  = "1s"
        timeout = "10s"
        exec { command = ["/bin/busybox", "true"] }
      }
      mount "data" { path = "/data" }
    }
    volume "data" { size = "16Mi" }
  }
}

secret "backup" { data = { passphrase = %q } }

backup "nightly" {
  cluster = true
  volumes = ["*"]
  secret  = secret.backup.name
  directory { path = %q }
}

backup "hourly" {
  volumes = ["hourly-*", "later-*"]
  secret  = secret.backup.name
  directory { path = %q }
}
`

// TestRecoveryWithAFailingStoreDrill recovers last night's state after the loss of the master and a node. Since then, one
// volume has had a backup in another store, one has moved to the surviving node, and one has been created. That store
// fails between the plan of the recovery and its approval.
//
//tier:drill 1m20s
func TestRecoveryWithAFailingStoreDrill(t *testing.T) {
	shareMachine(t)
	needContainers(t)
	const passphrase = "seven brown owls"
	config, nightly, hourly := t.TempDir(), t.TempDir(), t.TempDir()
	restictest.InitStore(t, nightly, passphrase)
	restictest.InitStore(t, hourly, passphrase)
	c := startReal(t, "bnd", "10.233.127.0/24", "10.126.0.0/16", "--services", "10.127.0.0/16", "--masters", "1", "--nodes", "2")
	c.env = append(c.env, "BERTH_BACKUP_PASSPHRASE="+passphrase)
	c.debian("t/busybox:1", "busybox")
	writeFile(t, filepath.Join(config, "main.hcl"), fmt.Sprintf(newestDataStack, passphrase, nightly, hourly))
	run := func(script, want string, pods ...string) {
		t.Helper()
		for _, pod := range pods {
			c.eventually(pod+" prints "+want, func() (string, bool) {
				out := c.run("exec", pod, "--", "/bin/busybox", "sh", "-c", script+"; /bin/busybox cat /data/v")
				return out.stdout + out.stderr + c.run("volume", "list").stdout, out.stdout == want+"\n"
			})
		}
	}
	rename := func(from, to string) {
		t.Helper()
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
	}
	applyAll := []string{"-C", config, "apply", "--auto-approve", "--var", `sets=["hourly", "moved", "later"]`}

	c.must(0, "node", "cordon", "n2")
	c.must(0, "-C", config, "apply", "--auto-approve")
	c.must(0, "node", "uncordon", "n2")
	run("echo night >/data/v", "night", "hourly-0", "moved-0")
	c.must(0, "backup", "run", "nightly")

	t.Log("a volume that has moved since a snapshot gets its data back")
	c.must(0, "snapshot", "save", filepath.Join(config, "before.snap"))
	c.must(0, "volume", "move", "moved-0-data", "--to", "n2", "--auto-approve")
	run("echo noon >/data/v", "noon", "moved-0")
	c.must(0, "snapshot", "restore", filepath.Join(config, "before.snap"), "--auto-approve")
	run(":", "noon", "moved-0")

	c.must(0, "node", "cordon", "n2")
	c.must(0, applyAll...)
	run("echo evening >/data/v", "evening", "hourly-0", "moved-0", "later-0")
	c.must(0, "backup", "run", "hourly")
	before, _ := c.pod("moved-0")

	t.Log("the master and n1 are lost, and the hourly store is not mounted")
	c.must(0, c.dev("stop", "n1", "--kill")...)
	c.must(0, c.dev("stop", "m1", "--kill")...)
	rename(filepath.Join(c.dir, "m1"), filepath.Join(c.dir, "lost"))
	recovery := []string{"cluster", "recover", "--from", nightly, "--lost-nodes", "n1", "--no-service",
		"--master-data", filepath.Join(c.dir, "m1"), "--name", "m1", "--advertise", "10.233.127.11"}
	c.prints(1, "volume.hourly-0-data in "+hourly, recovery...)
	rename(hourly, hourly+"-away")
	c.prints(0, hourly+" cannot be read", append(recovery, "--auto-approve")...)
	c.must(0, c.dev("start", "m1")...)
	c.eventually("the volume waits for the store", func() (string, bool) {
		out := c.run("why", "volume/hourly-0-data").stdout
		return out, says(out, "the store of backup/default/hourly may have newer data")
	})
	run(":", "evening", "moved-0")
	if after, err := c.pod("moved-0"); err != nil || !after.Status.Started.Equal(before.Status.Started) {
		t.Errorf("the pod with current data was started again at %s: %v", after.Status.Started, err)
	}
	c.prints(1, "later-0-data: would start empty", applyAll...)
	rename(hourly+"-away", hourly)
	run(":", "evening", "hourly-0")
	c.must(0, applyAll...)
	run(":", "evening", "later-0")
}
