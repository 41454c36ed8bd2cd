package repository

import (
	"debug/elf"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/berthdev/berth/cmd/internal/e2e"
)

// TestPackage: `make package` writes a package that has what a machine needs, and a binary that
// knows the package's version.
//
//tier:long
func TestPackage(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the package")
	}
	if _, err := exec.LookPath("dpkg-deb"); err != nil {
		t.Skip("dpkg-deb is missing")
	}
	t.Parallel()
	output := func(name string, args ...string) string {
		t.Helper()
		cmd := exec.Command(name, args...)
		cmd.Dir = e2e.Root
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
		}
		return string(out)
	}
	output("make", "package")
	packages, _ := filepath.Glob(filepath.Join(e2e.Root, "dist/*.deb"))
	archives, _ := filepath.Glob(filepath.Join(e2e.Root, "dist/*.tar.gz"))
	if len(packages) != 1 || len(archives) != 1 {
		t.Fatalf("dist has the packages %v and the archives %v", packages, archives)
	}
	made, err := filepath.Abs(packages[0])
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	output("dpkg-deb", "--raw-extract", made, dir)
	for _, file := range []string{
		"lib/systemd/system/berth-master.service", "lib/systemd/system/berth-node.service", "usr/share/man/man1/berth.1.gz", "usr/share/doc/berth/copyright",
		"usr/share/bash-completion/completions/berth", "usr/share/zsh/vendor-completions/_berth", "usr/share/fish/vendor_completions.d/berth.fish",
		"usr/share/doc/berth/docs/language.md", "usr/share/doc/berth/examples/hello/main.hcl", "DEBIAN/postinst", "DEBIAN/prerm", "DEBIAN/postrm",
		"usr/share/doc/berth/examples/prometheus/alerts.yml", "usr/share/doc/berth/examples/prometheus/dashboard.json",
	} {
		if _, err := os.Stat(filepath.Join(dir, file)); err != nil {
			t.Error(err)
		}
	}
	if settings, _ := os.ReadFile(filepath.Join(dir, "DEBIAN/conffiles")); strings.TrimSpace(string(settings)) != "/etc/needrestart/conf.d/berth.conf" {
		t.Errorf("the configuration files of the package are %q, want the exemption from needrestart", settings)
	}
	if depends := strings.TrimSpace(output("dpkg-deb", "--field", made, "Depends")); depends != "restic (>= 0.14), rsync" {
		t.Errorf("the package depends on %q; what only nodes need must be recommended", depends)
	}
	program := filepath.Join(dir, "usr/bin/berth")
	f, err := elf.Open(program)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if f.Section(".interp") != nil || f.Section(".debug_info") != nil {
		t.Error("the binary is linked to libraries of the system, or not stripped")
	}
	var is struct{ Berth string }
	if err := json.Unmarshal([]byte(output(program, "version", "--json")), &is); err != nil {
		t.Fatal(err)
	}
	// A release comes after its previews, which Debian marks with a tilde.
	if got, want := strings.TrimSpace(output("dpkg-deb", "--field", made, "Version")), strings.Replace(is.Berth, "-", "~", 1); got != want {
		t.Errorf("the package has version %s, and its binary %s", got, want)
	}
	if list := output("tar", "-tzf", "dist/"+filepath.Base(archives[0])); !regexp.MustCompile(`(?m)^berth_[^/]+/berth$`).MatchString(list) {
		t.Errorf("the archive has no program:\n%s", list)
	}
}
