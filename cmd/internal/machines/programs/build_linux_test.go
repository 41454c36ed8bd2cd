package programs

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/berthdev/berth/cmd/internal/version"
)

func run(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s %v: %v\n%s", name, args, err, out)
	}
	return strings.TrimSpace(string(out))
}

// TestBuild builds a tiny module with Berth's name. It uses this machine's architecture, whose runtime is already compiled.
//
//tier:long
func TestBuild(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs the compiler")
	}
	t.Setenv("GOCACHE", run(t, "", "go", "env", "GOCACHE"))
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("GOPROXY", "off")
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	checkout := t.TempDir()
	write(t, checkout+"/go.mod", "module "+module+"\n")
	write(t, checkout+"/cmd/internal/version/version.go", "package version\nvar built string\nfunc Print() { println(built) }")
	write(t, checkout+"/cmd/berth/main.go", "package main\nimport \""+module+"/cmd/internal/version\"\nfunc main() { version.Print() }")
	run(t, checkout, "git", "init")
	run(t, checkout, "git", "add", ".")
	run(t, checkout, "git", "-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "maintenance.auto=false", "commit", "-m", "first")
	committed := "0.3.0-dev.1+" + run(t, checkout, "git", "rev-parse", "--short", "HEAD")
	write(t, checkout+"/cmd/berth/main.go", "an uncommitted change")
	client := filepath.Join(checkout, "bin", "berth")

	built, err := (&Finder{Version: committed, executable: client}).Find(t.Context(), runtime.GOARCH, "")
	if err != nil {
		t.Fatal(err)
	}
	expect(t, run(t, "", built.Path), committed)
	expect(t, outcome(t, &Finder{Version: "9.0.0", executable: client}, runtime.GOARCH, ""), "without its source")

	installed := install(t, checkout)
	if err := os.RemoveAll(checkout); err != nil {
		t.Fatal(err)
	}
	for _, v := range []string{version.Current, strings.Replace(committed, "dev.1", "dev.2", 1)} {
		rebuilt, err := (&Finder{Version: v, executable: installed}).fromBuild(t.Context(), target{arch: runtime.GOARCH})
		if err != nil {
			t.Fatalf("without the clone, the installed program cannot build %s: %v", v, err)
		}
		expect(t, run(t, "", rebuilt.Path), v)
	}

	t.Setenv("PATH", "")
	for source, f := range map[string]*Finder{"the cache": {Version: committed}, "a static client": {Version: version.Current, executable: built.Path}} {
		if p, err := f.Find(t.Context(), runtime.GOARCH, ""); err != nil || p.SHA256 != built.SHA256 {
			t.Errorf("from %s: %v, %v", source, p, err)
		}
	}
	expect(t, outcome(t, &Finder{Version: version.Current, executable: "/usr/bin/env"}, runtime.GOARCH, ""), "dynamically linked")
}

// install runs the script of make install twice, with a stand-in for the program, and returns the installed path.
func install(t *testing.T, checkout string) string {
	run(t, checkout, "git", "restore", ".")
	run(t, checkout, "touch", "go.sum", "cluster", "examples", "hcl", "node", "planner")
	write(t, checkout+"/bin/berth", "#!/bin/sh\necho "+version.Current)
	run(t, checkout, "chmod", "+x", "bin/berth")
	script, err := os.ReadFile("../../../berth/package/install.sh")
	if err != nil {
		t.Fatal(err)
	}
	prefix := filepath.Join(t.TempDir(), "my programs")
	for range 2 {
		expect(t, run(t, checkout, "bash", "-c", string(script), "install.sh", "bin/berth", prefix), "export PATH=")
	}
	return filepath.Join(prefix, "bin", "berth")
}
