package platforms

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/clustertest"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/fake"
)

const root = "../../../.."

var emulatedClient = flag.String("platforms.client", "", "the arm64 program; TestArm64Drill passes it to its own arm64 build")

// unitTests are the packages whose results could depend on the architecture: they hash, encrypt, store or calculate.
var unitTests = []string{"./cluster/object", "./cluster/state", "./cluster/seal", "./cluster/pki", "./cluster/scheduler", "./cluster/autoscale",
	"./hcl/internal/funcs", "./node/ociarchive"}

// TestArm64Drill runs unit tests, and then a master and the client, as arm64 programs.
//
//tier:drill 9m alone
func TestArm64Drill(t *testing.T) {
	if *emulatedClient != "" {
		planAndApply(t, "qemu-aarch64", *emulatedClient)
		return
	}
	run(t, root, ".ci/install", "qemu-aarch64:qemu-user")
	program := filepath.Join(t.TempDir(), "berth")
	goForArm := []string{"env", "CGO_ENABLED=0", "GOARCH=arm64", "go"}
	test := slices.Concat(goForArm, []string{"test", "-vet=off", "-count=1", "-exec=qemu-aarch64"})
	run(t, root, slices.Concat(goForArm, []string{"build", "-o", program, "./cmd/berth"})...)
	t.Log(run(t, root, slices.Concat(test, []string{"-short"}, unitTests)...))
	inner := run(t, ".", slices.Concat(test, []string{"-v", "-run=TestArm64Drill", ".", "-platforms.client=" + program})...)
	if !strings.Contains(inner, "--- PASS: TestArm64Drill") {
		t.Errorf("the arm64 build has not run the test:\n%s", inner)
	}
}

// TestWindowsDrill runs the Windows client against a master on Linux.
//
//tier:drill 3m alone
func TestWindowsDrill(t *testing.T) {
	run(t, root, ".ci/install", "wine", "/usr/lib/wine/wine64:wine64", "x86_64-w64-mingw32-ld:binutils-mingw-w64-x86-64")
	program := filepath.Join(t.TempDir(), "berth.exe")
	run(t, root, "env", "CGO_ENABLED=0", "GOOS=windows", "go", "build", "-gcflags=all=-N -l -dwarf=false", "-o", program, "./cmd/berth")
	t.Setenv("WINEPREFIX", t.TempDir())
	t.Setenv("WINEDEBUG", "-all")
	t.Setenv("WINEDLLOVERRIDES", "mscoree,mshtml=") // Wine would offer to download them.
	t.Cleanup(func() { run(t, ".", "wineserver", "--wait") })
	run(t, ".", "wine", "wineboot", "--init")
	addRandomLibrary(t, filepath.Join(os.Getenv("WINEPREFIX"), "drive_c/windows/system32/bcryptprimitives.dll"))
	planAndApply(t, "wine", program)
}

// addRandomLibrary provides the random source of Go's runtime, which Wine 8.0 has only under an older name.
func addRandomLibrary(t *testing.T, path string) {
	if _, err := os.Stat(path); err == nil {
		return
	}
	dir := t.TempDir()
	check(t, os.WriteFile(filepath.Join(dir, "random.def"), []byte("EXPORTS\nProcessPrng = advapi32.SystemFunction036\n"), 0o600))
	run(t, dir, "x86_64-w64-mingw32-as", "-o", "empty.o", os.DevNull)
	run(t, dir, "x86_64-w64-mingw32-ld", "--shared", "--entry=0", "-o", path, "empty.o", "random.def")
}

const site = `berth { stack = "site" }

deployment "web" {
  replicas = %d
  update { min_ready_time = "10ms" }
  pod {
    container "web" {
      image = "web:1"
      env   = { GREETING = file("texts/greeting.txt") }
    }
  }
}
`

// planAndApply deploys and changes a configuration with a command, and counts the pods that the master then has.
func planAndApply(t *testing.T, berth ...string) {
	cluster := clustertest.Start(t, clustertest.Options{Masters: 1, NodeTimeout: time.Hour})
	cluster.AddNode(fake.Config{Name: "n1"})
	dir := t.TempDir()
	cluster.WriteIdentity(dir, "admin", object.RoleAdmin)
	login := client.Context{Addresses: cluster.Addresses(), CA: "ca.crt", Cert: "tls.pem"}
	check(t, client.File{Current: "test", Clusters: map[string]client.Context{"test": login}}.Write(filepath.Join(dir, "config")))
	check(t, os.MkdirAll(filepath.Join(dir, "My Site/texts"), 0o700))
	check(t, os.WriteFile(filepath.Join(dir, "My Site/texts/greeting.txt"), []byte("Grüß dich"), 0o600))
	command := func(arguments ...string) {
		t.Log(run(t, dir, slices.Concat(berth, []string{"--config", "config", "-C", "My Site"}, arguments)...))
	}
	for _, replicas := range []int{2, 3} {
		text := strings.ReplaceAll(fmt.Sprintf(site, replicas), "\n", "\r\n")
		check(t, os.WriteFile(filepath.Join(dir, "My Site/main.hcl"), []byte(text), 0o600))
		command("plan", "--pin-images=off", "--out", "site.plan")
		command("apply", "site.plan")
		command("plan", "--pin-images=off", "--detailed-exitcode")
		if pods := cluster.Snapshot().Count(object.KindPod); pods != replicas {
			t.Fatalf("the cluster has %d pods, want %d", pods, replicas)
		}
	}
}

func run(t *testing.T, dir string, command ...string) string {
	t.Helper()
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Dir = dir
	output, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, output)
	}
	return string(output)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
