package programs

import (
	"context"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl"
	"github.com/berthdev/berth/hcl/modules"
)

const (
	checksumsFile    = "checksums.txt"
	maxChecksumsSize = 1 << 20
	hashPrefix       = "sha256:"
)

// checksumLine matches a line of the output of sha256sum.
var checksumLine = regexp.MustCompile(`(?m)^([0-9a-f]{64}) [ *](?:\./)?(\S+)\r?$`)

// filePrefix returns what the names of the version's files for Linux begin with.
func (f *Finder) filePrefix() string { return "berth_" + f.Version + "_linux_" }

func (f *Finder) fromSource(ctx context.Context, t target) (*Program, error) {
	if f.Source == "" {
		return nil, noMatch("The machines block does not set programs.")
	}
	from, err := parseSource(f.Dir, f.Source)
	if err != nil {
		return nil, err
	}
	return f.fromRelease(ctx, from, t)
}

func (f *Finder) fromDownloads(ctx context.Context, t target) (*Program, error) {
	from, err := parseSource(f.Dir, f.Downloads+"/v"+f.Version)
	if err != nil {
		return nil, err
	}
	from.optional = true
	return f.fromRelease(ctx, from, t)
}

// Published returns the URL and the SHA-256 sum of a version's archive for Linux on amd64, or nothing if downloads is empty.
func Published(ctx context.Context, downloads, version string) (url, sum string, _ error) {
	if downloads == "" {
		return "", "", nil
	}
	from, err := parseSource("", downloads+"/v"+version)
	if err != nil {
		return "", "", err
	}
	listed, err := readChecksums(ctx, from)
	if err != nil {
		return "", "", err
	}
	file := (&Finder{Version: version}).filePrefix() + "amd64.tar.gz"
	pin := findPin(listed, file)
	if pin == nil {
		return "", "", fmt.Errorf("%s does not list %s", from.describe(checksumsFile), file)
	}
	return from.describe(file), strings.TrimPrefix(pin.Hash, hashPrefix), nil
}

func (f *Finder) fromRelease(ctx context.Context, from source, t target) (*Program, error) {
	base := f.filePrefix() + t.arch
	if t.packager != "" {
		pin, err := f.pin(ctx, from, base+"."+string(t.packager))
		if err != nil {
			return nil, err
		}
		if pin != nil {
			return f.load(ctx, from, *pin, Program{Packager: t.packager})
		}
	}
	pin, err := f.pin(ctx, from, base+".tar.gz")
	if err != nil {
		return nil, err
	}
	if pin == nil {
		return nil, noMatch(fmt.Sprintf("%s does not list %s.tar.gz.", from.describe(checksumsFile), base))
	}
	return f.load(ctx, from, *pin, Program{member: base + "/berth"})
}

// load completes a program with a pinned file.
func (f *Finder) load(ctx context.Context, from source, pin hcl.LockedProgram, p Program) (_ *Program, err error) {
	p.Version, p.Origin = f.Version, from.describe(pin.File)
	if p.Path, err = f.fetch(ctx, from, pin); err != nil {
		return nil, err
	}
	return withChecksum(p)
}

// pin returns the lock file's entry for a file, or nil if the source does not have that file. It pins all files of the
// version at once, so that a machine with another architecture later gets the same release.
func (f *Finder) pin(ctx context.Context, from source, file string) (*hcl.LockedProgram, error) {
	lock, diags := hcl.ReadLock(f.Dir)
	if diags.HasErrors() {
		return nil, &object.Error{Code: object.CodeInvalid, Message: "cannot read " + hcl.LockFile, Hint: diags[0].Detail}
	}
	if pin := findPin(lock.Programs, file); pin != nil {
		return pin, nil
	}
	listed, err := readChecksums(ctx, from)
	if err != nil {
		return nil, err
	}
	pin := findPin(listed, file)
	if pin == nil {
		return nil, nil
	}
	var pins []hcl.LockedProgram
	for _, p := range slices.Concat(lock.Programs, listed) {
		if strings.HasPrefix(p.File, f.filePrefix()) && findPin(pins, p.File) == nil {
			pins = append(pins, p)
		}
	}
	lock.Programs = pins
	if err := modules.WriteLock(f.Dir, lock); err != nil {
		return nil, fmt.Errorf("cannot pin the checksums of Berth %s: %w", f.Version, err)
	}
	f.report("Pinned the checksums of Berth %s. Commit %s with the configuration.", f.Version, hcl.LockFile)
	return pin, nil
}

func findPin(pins []hcl.LockedProgram, file string) *hcl.LockedProgram {
	if i := slices.IndexFunc(pins, func(p hcl.LockedProgram) bool { return p.File == file }); i >= 0 {
		return &pins[i]
	}
	return nil
}

func readChecksums(ctx context.Context, from source) ([]hcl.LockedProgram, error) {
	content, err := from.open(ctx, checksumsFile)
	if err != nil {
		return nil, err
	}
	defer content.Close()
	text, err := io.ReadAll(io.LimitReader(content, maxChecksumsSize))
	if err != nil {
		return nil, from.unreadable(checksumsFile, err.Error())
	}
	var listed []hcl.LockedProgram
	for _, line := range checksumLine.FindAllStringSubmatch(string(text), -1) {
		listed = append(listed, hcl.LockedProgram{File: line[2], Hash: hashPrefix + line[1]})
	}
	if len(listed) == 0 {
		return nil, from.unreadable(checksumsFile, "it is not the output of sha256sum")
	}
	return listed, nil
}
