package clusters

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/runtimetest"
)

// The image has the files /data/file and /kept/file, and the user alice, 1234:2345.
const mountsStack = `
variable "text" { default = "first" }

config_map "conf" {
  reload      = "signal"
  data        = { "main.conf" = var.text, "conf.d/größe @+.conf" = var.text, "conf.d/${var.text}" = "", "covered" = var.text }
  binary_data = { ".hidden/logo" = base64encode("bytes") }
}

secret "tls" { data = { "site/key" = "private" } }

volume_class "fixed" {
  directory { path = "CLASS" }
  enforce = true
}

volume "old" { size = "10Mi" }

import {
  to = volume.old
  id = "n1:IMPORTED"
}

volume "assets" {
  size   = "10Mi"
  shared = true
}

stateful_set "db" {
  pod {
    grace = "1s"

    volume "conf" { config_map = config_map.conf.name }
    volume "tls" { secret = secret.tls.name }
    volume "data" {
      size  = "32Mi"
      class = volume_class.fixed.name
      owner = ":2345"
      mode  = "2775"
    }
    volume "old" {
      volume = volume.old.name
      owner  = "7:7"
    }
    volume "tmp" {
      empty_dir { memory = true }
      owner = ":3456"
      mode  = "2777"
    }

    container "db" {
      image         = "IMAGE"
      user          = "alice"
      args          = ["stubborn", "CLASS"] # the second word identifies the process
      reload_signal = "SIGWINCH"

      mount "conf" { path = "/conf" }
      mount "conf" {
        path      = "/subtree"
        directory = "conf.d"
      }
      mount "conf" {
        path = "/single"
        file = "conf.d/größe @+.conf"
      }
      mount "tls" { path = "/conf/certs" }
      mount "tls" {
        path = "/conf/covered"
        file = "site/key"
      }
      mount "tmp" {
        path      = "/conf/conf.d/run"
        directory = "run"
      }
      mount "data" {
        path       = "/data"
        directory  = "db/files"
        from_image = true
      }
      mount "data" { path = "/all" }
      mount "old" {
        path       = "/kept"
        from_image = true
      }
    }
  }
}

deployment "web" {
  replicas = 3

  pod {
    grace = "1s"

    volume "assets" { volume = volume.assets.name }
    volume "tmp" {
      empty_dir {}
    }

    container "web" {
      image = "IMAGE"

      mount "assets" {
        path       = "/data"
        from_image = true
        read_only  = true
      }
      mount "tmp" {
        path       = "/kept"
        from_image = true
      }
      mount "tmp" { path = "/data/cache" }
    }
  }
}
`

// TestMountsOfARealClusterDrill uses every form of a mount at once, then reloads the config map and restores the
// volume.
//
//tier:drill 30s
func TestMountsOfARealClusterDrill(t *testing.T) {
	shareMachine(t)
	c := startReal(t, "bmo", "10.233.52.0/24", "10.172.0.0/16", "--services", "10.173.0.0/16", "--masters", "1", "--nodes", "1")
	in := func(name string) string { return filepath.Join(filepath.Dir(c.dir), name) }
	writeFile(t, in("image.tar"), string(runtimetest.Archive(t, runtimetest.Image)))
	c.must(0, "image", "import", in("image.tar"))
	writeFile(t, in("imported/rows"), "old data")
	if err := os.Mkdir(in("class"), 0o700); err != nil {
		t.Fatal(err)
	}
	writeFile(t, in("stack/main.hcl"), strings.NewReplacer("IMAGE", runtimetest.Image, "CLASS", in("class"), "IMPORTED", in("imported")).Replace(mountsStack))
	c.must(0, "-C", in("stack"), "apply", "--auto-approve")

	run := func(code int, pod string, args ...string) string {
		t.Helper()
		return c.must(code, append([]string{"exec", pod, "--", "/program"}, args...)...).stdout
	}
	reads := func(pod string, files map[string]string) {
		t.Helper()
		for path, want := range files {
			if got := strings.TrimSpace(run(0, pod, "read", path)); got != want {
				t.Errorf("%s of %s has %q, want %q", path, pod, got, want)
			}
		}
	}
	owns := func(files map[string]string) {
		t.Helper()
		pids := processes("stubborn\x00" + in("class"))
		if len(pids) != 1 {
			t.Fatalf("db-0 has the processes %v", pids)
		}
		root := fmt.Sprintf("/proc/%d/root", pids[0])
		for path, want := range files {
			var s unix.Stat_t
			err := unix.Stat(root+path, &s)
			if got := fmt.Sprintf("%d:%d %04o", s.Uid, s.Gid, s.Mode&0o7777); got != want {
				t.Errorf("%s has %s, want %s (%v)", path, got, want, err)
			}
		}
	}
	configured := func(text string) map[string]string {
		return map[string]string{
			"/conf/main.conf": text, "/conf/conf.d/größe @+.conf": text, "/subtree/größe @+.conf": text, "/single": text, "/subtree/" + text: "",
			"/conf/.hidden/logo": "bytes", "/conf/certs/site/key": "private", "/conf/covered": "private", "/conf/conf.d/run/pid": "1",
		}
	}
	run(0, "db-0", "write", "/conf/conf.d/run/pid", "1")
	run(0, "db-0", "write", "/data/rows", "new data")
	run(1, "db-0", "write", "/conf/new", "x")
	run(1, "db-0", "read", "/kept/file")
	reads("db-0", configured("first"))
	reads("db-0", map[string]string{"/data/file": "of the image", "/all/db/files/rows": "new data", "/kept/rows": "old data"})
	owns(map[string]string{"/all": "1234:2345 2775", "/data": "0:2345 2775", "/conf/conf.d/run/pid": "1234:3456 0644", "/kept": "0:0 0755"})
	web := slices.DeleteFunc(get[object.Pod](c, "pods"), func(p object.Pod) bool { return p.Name == "db-0" })
	if len(web) != 3 {
		t.Errorf("web has %d pods", len(web))
	}
	for _, p := range web {
		reads(p.Name, map[string]string{"/data/file": "of the image", "/data/cache/file": "of the image"})
	}

	c.must(0, "-C", in("stack"), "apply", "--auto-approve", "--var", "text=second")
	c.eventually("the files are reloaded", func() (string, bool) {
		out := c.run("exec", "db-0", "--", "/program", "read", "/conf/main.conf") // it is written last
		return out.stdout + out.stderr, out.stdout == "second"
	})
	reads("db-0", configured("second"))
	run(1, "db-0", "read", "/subtree/first")

	c.must(0, "volume", "snapshot", "db-0-data", "--to", in("data.tar"), "--auto-approve")
	c.must(0, "volume", "restore", "db-0-data", "--from", in("data.tar"), "--auto-approve")
	reads("db-0", map[string]string{"/data/rows": "new data"})
	owns(map[string]string{"/all": "1234:2345 2775", "/data": "0:2345 2775", "/data/rows": "1234:2345 0644"})
}
