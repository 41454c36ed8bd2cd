package programs

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"golang.org/x/mod/modfile"

	"github.com/berthdev/berth/cmd/internal/version"
)

const module = "github.com/berthdev/berth"

func (f *Finder) fromBuild(ctx context.Context, t target) (*Program, error) {
	cache, err := cacheDir()
	if err != nil {
		return nil, noMatch(fmt.Sprintf("It cannot be built: %v.", err))
	}
	program := Program{Version: f.Version, Origin: "a build from source", Path: filepath.Join(cache, f.filePrefix()+t.arch)}
	reproducible := version.Revision(f.Version) != ""
	if _, err := os.Stat(program.Path); err == nil && reproducible {
		return withChecksum(program)
	}
	if _, err := exec.LookPath("go"); err != nil {
		return nil, noMatch("It cannot be built, because Go is not installed.")
	}
	work, err := os.MkdirTemp(cache, "build-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(work)
	tree, err := f.sourceTree(ctx, work)
	if err != nil {
		return nil, noMatch(fmt.Sprintf("It cannot be built without its source. Run make install in a clone of Berth that has this version. The cause is: %v", err))
	}

	f.report("Building Berth %s for linux/%s. This can take several minutes.", f.Version, t.arch)
	built := filepath.Join(work, "berth")
	linker := "-s -w -X " + module + "/cmd/internal/version.built=" + f.Version
	build := command(ctx, tree, "go", "build", "-trimpath", "-buildvcs=false", "-ldflags", linker, "-o", built, "./cmd/berth")
	build.Env = append(build.Env, "CGO_ENABLED=0", "GOOS=linux", "GOARCH="+t.arch, "GOAMD64=v1", "GOARM64=v8.0")
	if out, err := build.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("cannot build Berth %s for linux/%s: %w\n%s", f.Version, t.arch, err, bytes.TrimSpace(out))
	}
	if err := os.Rename(built, program.Path); err != nil {
		return nil, err
	}
	return withChecksum(program)
}

// sourceTree returns a directory with the source of the version. It prefers the checkout in which the client was built,
// which also has unpublished commits.
func (f *Finder) sourceTree(ctx context.Context, work string) (string, error) {
	checkout, rev := checkoutOf(f.executable), version.Revision(f.Version)
	if checkout != "" && rev != "" {
		tree := filepath.Join(work, "source")
		if exportRevision(ctx, checkout, rev, tree) == nil {
			return tree, nil
		}
	}
	if checkout != "" && f.Version == version.Current { // uncommitted changes, or a source archive
		return checkout, nil
	}
	if rev == "" {
		return "", errors.New("the version does not name a commit")
	}
	return downloadModule(ctx, work, rev)
}

// checkoutOf returns the directory with the source of the client's executable, or "".
func checkoutOf(executable string) string {
	if resolved, err := filepath.EvalSymlinks(executable); err == nil {
		executable = resolved
	}
	beside := filepath.Dir(executable)
	for _, dir := range []string{
		beside,               // go build
		filepath.Dir(beside), // make build
		filepath.Join(filepath.Dir(beside), "share", "berth", "source-"+version.Current), // make install
	} {
		text, err := os.ReadFile(filepath.Join(dir, "go.mod"))
		if err == nil && modfile.ModulePath(text) == module {
			return dir
		}
	}
	return ""
}

// exportRevision writes the files of a revision to a new directory. Unlike a clone, this also works if root owns the checkout.
func exportRevision(ctx context.Context, checkout, rev, tree string) error {
	if err := os.Mkdir(tree, 0o700); err != nil {
		return err
	}
	export := command(ctx, tree, "git", "--git-dir="+filepath.Join(checkout, ".git"), "--work-tree=.", "-c", "core.autocrlf=false",
		"restore", "--source="+rev, "--", ".")
	export.Env = append(export.Env, "GIT_INDEX_FILE="+tree+".index")
	return export.Run()
}

func downloadModule(ctx context.Context, work, rev string) (string, error) {
	out, err := command(ctx, work, "go", "mod", "download", "-json", module+"@"+rev).Output()
	var downloaded struct{ Dir, Error string }
	if decodeErr := json.Unmarshal(out, &downloaded); decodeErr != nil {
		return "", fmt.Errorf("go mod download: %w", errors.Join(err, decodeErr))
	}
	if downloaded.Error != "" {
		return "", errors.New(downloaded.Error)
	}
	return downloaded.Dir, err
}

func command(ctx context.Context, dir, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "GOWORK=off")
	return cmd
}
