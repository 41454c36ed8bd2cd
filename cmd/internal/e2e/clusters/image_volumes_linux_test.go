package clusters

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/berthdev/berth/node/runtime/runtimetest"
)

// The image declares the volumes /kept, which has a file, and /made/by/node.
const imageVolumesStack = `
config_map "conf" { data = { "edited" = "first", "d/own" = "initial", "single" = "initial" } }

stateful_set "app" {
  update { min_ready_time = "100ms" }

  pod {
    volume "state" { size = "16Mi" }
    volume "conf" { config_map = config_map.conf.name }
    volume "tmp" {
      empty_dir { memory = true }
    }
    volume "host" {
      host_path = "HOST"
      create    = true
    }

    container "app" {
      image         = "IMAGE"
      args          = ["stubborn"]
      stop_signal   = "SIGKILL"
      user          = "alice"
      image_volumes = "state"

      mount "state" {
        path        = "/conf"
        directory   = "conf"
        from_volume = "conf"
      }
      mount "state" {
        path        = "/kept/one"
        file        = "files/single"
        from_volume = "conf"
      }
      mount "tmp" {
        path    = "/scratch"
        no_exec = true
      }
      mount "host" { path = "/host" }
    }
  }
}
`

//tier:drill 10s
func TestImageVolumesAndCopiesDrill(t *testing.T) {
	shareMachine(t)
	c := startReal(t, "biv", "10.233.152.0/24", "10.72.0.0/16", "--services", "10.73.0.0/16", "--masters", "1", "--nodes", "1")
	in := func(name string) string { return filepath.Join(filepath.Dir(c.dir), name) }
	writeFile(t, in("image.tar"), string(runtimetest.Archive(t, runtimetest.Image)))
	c.must(0, "image", "import", in("image.tar"))
	configure := func(edits ...string) {
		writeFile(t, in("stack/main.hcl"), strings.NewReplacer(append(edits, "IMAGE", runtimetest.Image, "HOST", in("host/new"))...).Replace(imageVolumesStack))
	}
	run := func(args ...string) string {
		t.Helper()
		return strings.TrimSpace(c.must(0, append([]string{"exec", "app-0", "--", "/program"}, args...)...).stdout)
	}
	reads := func(want string, paths ...string) {
		t.Helper()
		for _, path := range paths {
			if got := run("read", path); got != want {
				t.Errorf("%s has %q, want %q", path, got, want)
			}
		}
	}

	configure()
	if out := c.must(0, "-C", in("stack"), "apply", "--auto-approve"); strings.Contains(out.stderr, "Image volume") || strings.Contains(out.stderr, "Unused") {
		t.Errorf("the apply warns:\n%s", out.stderr)
	}
	reads("of the image", "/kept/file")
	reads("initial", "/conf/d/own", "/kept/one")
	if mounts := run("read", "/proc/mounts"); !regexp.MustCompile(`/scratch tmpfs \S*noexec`).MatchString(mounts) {
		t.Errorf("/scratch lacks noexec:\n%s", mounts)
	}
	if _, err := os.Stat(in("host/new")); err != nil {
		t.Error(err)
	}
	written := []string{"/made/by/node/rows", "/conf/d/own", "/conf/d/new", "/kept/one"}
	for _, path := range written {
		run("write", path, "written")
	}

	configure(`"first"`, `"second"`)
	c.must(0, "-C", in("stack"), "apply", "--auto-approve")
	reads("second", "/conf/edited")
	reads("written", written...)

	c.must(0, "volume", "snapshot", "app-0-state", "--to", in("data.tar"), "--auto-approve")
	c.must(0, "volume", "restore", "app-0-state", "--from", in("data.tar"), "--auto-approve")
	reads("written", written...)

	for _, edit := range []struct{ old, new, want string }{
		{`image_volumes = "state"`, `image_volumes = "tmp"`, "at the VOLUME paths of"},
		{`"/scratch"`, `"/made/by/node"`, "Volume would start empty"},
		{`"/conf"`, `"/made/by/node"`, `in the directory "image-volumes/made-by-node"`},
		{`"/conf"`, `"/made"`, `directory = "image-volumes/made-by-node"`},
		{`image_volumes = "state"`, ``, "Image volume has no mount"},
		{`image_volumes = "state"`, `image_volumes = "host"`, "Volume that cannot be filled"},
		{`from_volume = "conf"`, `from_volume = "tmp"`, "Volume that cannot be copied"},
		{`directory   = "conf"`, ``, "Not for a whole volume"},
		{`files/single`, `files/missing`, `no key "missing"`},
	} {
		configure(edit.old, edit.new)
		out := c.run("-C", in("stack"), "plan")
		if text := out.stdout + out.stderr; !strings.Contains(strings.Join(strings.Fields(text), " "), edit.want) {
			t.Errorf("the plan with %q instead of %q lacks %q:\n%s", edit.new, edit.old, edit.want, text)
		}
	}
}
