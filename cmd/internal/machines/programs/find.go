package programs

import (
	"context"
	"debug/elf"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"

	"golang.org/x/mod/semver"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/version"
)

// Finder finds the programs of one version. It is safe for concurrent use.
type Finder struct {
	Dir       string // of the configuration and its lock file
	Source    string // a URL, or a directory that may be relative to Dir; optional
	Downloads string // as version.Downloads; optional
	Version   string
	Progress  func(message string) // called before a download or build; optional

	mu         sync.Mutex
	executable string // of the client
	results    map[target]result
}

type target struct {
	arch     string
	packager Packager
}

type result struct {
	program *Program
	err     error
}

// noMatch says why a source does not have the program. Any other error ends the search.
type noMatch string

func (n noMatch) Error() string { return string(n) }

// Find returns the program for Linux on an architecture. If packager is set, it prefers such a package to an executable.
func (f *Finder) Find(ctx context.Context, arch string, packager Packager) (*Program, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.results == nil {
		f.results = map[target]result{}
	}
	t := target{arch, packager}
	r, known := f.results[t]
	if !known {
		r.program, r.err = f.search(ctx, t)
		f.results[t] = r
	}
	return r.program, r.err
}

func (f *Finder) search(ctx context.Context, t target) (*Program, error) {
	if !semver.IsValid("v" + f.Version) {
		return nil, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("%q is not a version of Berth", f.Version),
			Hint: "Write it as berth version prints it. This client has the version " + version.Current + "."}
	}
	if f.executable == "" {
		var err error
		if f.executable, err = os.Executable(); err != nil {
			return nil, err
		}
	}
	var hint strings.Builder
	for _, source := range f.lookups(t) {
		program, err := source(ctx, t)
		reason, skipped := errors.AsType[noMatch](err)
		if !skipped {
			return program, err
		}
		fmt.Fprintf(&hint, "- %s\n", reason)
	}
	hint.WriteString("In the machines block, correct version, or set programs to a directory or URL with the output of make release.")
	return nil, &object.Error{Code: object.CodeNotFound, Message: fmt.Sprintf("cannot find Berth %s for linux/%s", f.Version, t.arch), Hint: hint.String()}
}

type lookup func(context.Context, target) (*Program, error)

// lookups returns the sources of a program, best first.
func (f *Finder) lookups(t target) []lookup {
	mayBePublished := f.Downloads != "" && version.IsNumber(f.Version)
	switch {
	case f.Source != "" || !mayBePublished:
		return []lookup{f.fromSource, f.fromClient, f.fromBuild}
	case t.packager != "":
		return []lookup{f.fromDownloads, f.fromClient, f.fromBuild}
	}
	return []lookup{f.fromClient, f.fromDownloads, f.fromBuild} // The client needs no network.
}

func (f *Finder) fromClient(_ context.Context, t target) (*Program, error) {
	samePlatform := runtime.GOOS == "linux" && runtime.GOARCH == t.arch
	if !samePlatform || f.Version != version.Current {
		return nil, noMatch(fmt.Sprintf("This client is Berth %s for %s/%s.", version.Current, runtime.GOOS, runtime.GOARCH))
	}
	file, err := elf.Open(f.executable)
	if err != nil {
		return nil, fmt.Errorf("cannot read this client's executable: %w", err)
	}
	defer file.Close()
	needsLoader := slices.ContainsFunc(file.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP })
	if needsLoader {
		return nil, noMatch("This client is dynamically linked, so it may not run on other machines. Build it with CGO_ENABLED=0.")
	}
	return withChecksum(Program{Version: f.Version, Origin: "this client", Path: f.executable})
}

func (f *Finder) report(format string, args ...any) {
	if f.Progress != nil {
		f.Progress(fmt.Sprintf(format, args...))
	}
}

// cacheDir creates and returns the directory for downloads and builds.
func cacheDir() (string, error) {
	base, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("cannot find a cache directory for programs: %w", err)
	}
	dir := filepath.Join(base, "berth", "programs")
	return dir, os.MkdirAll(dir, 0o700)
}
