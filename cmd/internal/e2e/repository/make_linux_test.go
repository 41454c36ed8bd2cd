package repository

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/berthdev/berth/cmd/internal/e2e"
)

// smallClone is a git repository with the build files of this one, and a program that prints its version.
type smallClone struct {
	t     *testing.T
	dir   string
	tools string // a directory with the programs that the Makefile needs, except go
}

const printsVersion = `package main

import "github.com/berthdev/berth/cmd/internal/version"

func main() { println(version.Built()) }
`

func newSmallClone(t *testing.T, cloneFlags ...string) *smallClone {
	t.Helper()
	c := &smallClone{t: t, dir: t.TempDir(), tools: t.TempDir()}
	for _, name := range strings.Fields("awk chown env expr getconf git id ls make mkdir sed sh tr") {
		path, err := exec.LookPath(name)
		if err != nil {
			t.Skip(name + " is not installed")
		}
		c.check(os.Symlink(path, filepath.Join(c.tools, name)))
	}
	files := map[string]string{
		"go.mod":                            "module github.com/berthdev/berth\n\ngo 1.26.6\n",
		"cmd/berth/main.go":                 printsVersion,
		"cmd/internal/version/version.go":   "package version\n\nvar built string\n\nfunc Built() string { return built }\n",
		"cmd/internal/version/releases.txt": "",
	}
	for _, name := range []string{"Makefile", ".ci/find-go", ".gitattributes"} {
		text, err := os.ReadFile(filepath.Join(e2e.Root, name))
		c.check(err)
		files[name] = string(text)
	}
	for name, text := range files {
		c.write(filepath.Join(c.dir, name), text)
	}
	c.git("init", "--quiet")
	c.git("add", ".")
	c.git("-c", "user.name=dev", "-c", "user.email=dev@shop.example", "commit", "--quiet", "--message", "start")
	clone := filepath.Join(t.TempDir(), "clone")
	c.git(slices.Concat([]string{"clone", "--quiet"}, cloneFlags, []string{".", clone})...)
	c.dir = clone
	return c
}

func (c *smallClone) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *smallClone) write(path, text string) {
	c.t.Helper()
	c.check(os.MkdirAll(filepath.Dir(path), 0o755))
	c.check(os.WriteFile(path, []byte(text), 0o755))
}

func (c *smallClone) git(args ...string) string {
	c.t.Helper()
	out, err := exec.Command("git", append([]string{"-C", c.dir}, args...)...).CombinedOutput()
	if err != nil {
		c.t.Fatalf("git %s: %v\n%s", args, err, out)
	}
	return strings.TrimSpace(string(out))
}

// run runs a script in the clone, without the settings of git and Go that the tests have.
func (c *smallClone) run(path, script string) (string, error) {
	cmd := exec.Command("sh", "-c", script)
	cmd.Dir = c.dir
	cmd.Env = []string{"PATH=" + path, "TOOLS=" + c.tools, "HOME=" + os.Getenv("HOME"), "GOCACHE=" + os.Getenv("GOCACHE"), "GIT_CONFIG_GLOBAL=" + os.DevNull}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// builds expects that a script builds a program that knows its commit.
func (c *smallClone) builds(path, script string) {
	c.t.Helper()
	out, err := c.run(path, script+" >&2 && echo version: && bin/berth")
	_, version, _ := strings.Cut(out, "version:")
	if err != nil || !strings.Contains(version, c.git("rev-parse", "HEAD")) {
		c.t.Fatalf("%s: %v\n%s", script, err, out)
	}
}

func goRoot(t *testing.T) string {
	t.Helper()
	out, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(out))
}

func TestMakeFindsGoAfterSudo(t *testing.T) {
	t.Parallel()
	c := newSmallClone(t)
	const oldGo = "#!/bin/sh\n[ \"$2\" = GOVERSION ] && echo go1.19.8\n"
	c.write(filepath.Join(c.tools, "go"), oldGo)

	out, err := c.run(c.tools, "make build GO_HOME=/nowhere")
	if err == nil || strings.Count(out, "\n") != 1 || !strings.Contains(out, "needs Go 1.26.6 or newer") {
		t.Errorf("without a usable Go, want one line with the version, got the error %v and:\n%s", err, out)
	}

	c.builds(c.tools, "make build GO_HOME="+goRoot(t))
	c.check(os.Remove(filepath.Join(c.dir, "bin/berth")))
	// Like sudo, the script keeps the user's PATH, and gives its child another one.
	c.builds(goRoot(t)+"/bin:"+c.tools, "env PATH=$TOOLS SUDO_USER=dev make build GO_HOME=/nowhere")
}

func TestMakeBuildsACloneOfGitForWindows(t *testing.T) {
	t.Parallel()
	c := newSmallClone(t, "--config", "core.autocrlf=true")
	c.builds(goRoot(t)+"/bin:"+c.tools, "make build")
}

func TestRootBuildsTheCloneOfAnotherUser(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("changing the owner of files needs root")
	}
	const owner = 54321
	c := newSmallClone(t)
	c.check(filepath.WalkDir(c.dir, func(path string, _ os.DirEntry, _ error) error { return os.Lchown(path, owner, owner) }))

	c.builds(goRoot(t)+"/bin:"+c.tools, "make build")
	info, err := os.Stat(filepath.Join(c.dir, "bin"))
	c.check(err)
	if uid := info.Sys().(*syscall.Stat_t).Uid; uid != owner {
		t.Errorf("bin belongs to the user %d, so the owner of the clone cannot build", uid)
	}
}
