package clusters

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/daemon/restic/restictest"
)

const sparseLog = `berth { stack = "log" }

volume_class "fixed" {
  enforce = true
  directory { path = %q }
}

stateful_set "log" {
  update { min_ready_time = "0s" }
  pod {
    container "main" {
      image   = "t/busybox:1"
      pull    = "never"
      command = ["/bin/busybox", "sh", "-c", "trap exit TERM; /bin/busybox sleep 9999 & wait"]
      mount "data" { path = "/data" }
    }
    volume "data" {
      size  = "64Mi"
      class = volume_class.fixed.name
    }
  }
}

secret "backup" { data = { passphrase = %q } }

backup "production" {
  volumes   = ["*"]
  read_only = %t
  secret    = secret.backup.name
  directory { path = %q }
}
`

// TestSecondClusterDrill backs up and verifies a volume whose sparse files are longer than its enforced size. Another
// cluster then restores it from a read-only mount of the store, as docs/backups.md describes.
//
//tier:drill 40s
func TestSecondClusterDrill(t *testing.T) {
	shareMachine(t)
	const passphrase, readerKey = "seven brown owls", "only the volumes"
	store := t.TempDir()
	restictest.InitStore(t, store, passphrase)
	start := func(t *testing.T, key string) *realCluster {
		config, class := t.TempDir(), t.TempDir()
		c := startReal(t, "bsc", "10.233.117.0/24", "10.128.0.0/16", "--services", "10.129.0.0/16", "--masters", "1", "--nodes", "1")
		c.debian("t/busybox:1", "busybox")
		writeFile(t, filepath.Join(config, "main.hcl"), fmt.Sprintf(sparseLog, class, key, key == readerKey, store))
		c.must(0, "-C", config, "apply", "--auto-approve")
		return c
	}
	saved := t.Run("production", func(t *testing.T) {
		c := start(t, passphrase)
		c.must(0, "exec", "log-0", "--", "/bin/busybox", "sh", "-c", "for i in 1 2 3 4 5 6 7 8; do /bin/busybox truncate -s 10M /data/$i; echo end >>/data/$i; done")
		c.must(0, "backup", "run")
		if out := c.must(0, "backup", "verify"); !strings.Contains(out.stdout, "with a trial restore of 1 volume") {
			t.Errorf("the verification says: %s%s", out.stderr, out.stdout)
		}
		if left := get[object.PersistentVolume](c, "volumes")[0].Status.Data.Snapshots; len(left) > 0 {
			t.Errorf("the trial has left %v", left)
		}
	})
	if !saved {
		return
	}
	add := exec.Command("restic", "--no-cache", "-r", store+"/volumes", "key", "add", "--user", "staging")
	add.Env, add.Stdin = []string{"RESTIC_PASSWORD=" + passphrase}, strings.NewReader(readerKey+"\n")
	for _, cmd := range []*exec.Cmd{add, exec.Command("mount", "-o", "bind,ro", store, store)} {
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", cmd, err, out)
		}
	}
	defer syscall.Unmount(store, syscall.MNT_DETACH)
	t.Run("staging", func(t *testing.T) {
		c := start(t, readerKey)
		c.must(0, "backup", "restore", "log-0-data", "--store", "production", "--auto-approve")
		c.eventually("the pod has the data", func() (string, bool) {
			out := c.run("exec", "log-0", "--", "/bin/busybox", "tail", "-c", "4", "/data/8")
			return out.stdout + out.stderr, out.stdout == "end\n"
		})
	})
}
