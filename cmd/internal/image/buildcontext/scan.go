package buildcontext

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"sync"

	"github.com/berthdev/berth/cluster/parallel"
)

// kind is the type of an entry, as the hash has it.
type kind byte

const (
	directory  kind = 'd'
	plainFile  kind = 'f'
	executable kind = 'x'
	link       kind = 'l'
)

// entry is a file, directory or symbolic link of a context.
type entry struct {
	path   string // relative, with slashes
	kind   kind
	info   fs.FileInfo
	target string            // of a link
	sum    [sha256.Size]byte // of the content or the target
	err    error             // why it cannot be read, which matters only if it stays in the source

	implied          bool // a directory that is ignored, and is listed only for the sake of its contents
	own              bool // its name or content shows that it belongs to Berth
	requested        bool // a ! line names it
	hasBerthBlock    bool
	hasMachinesBlock bool
	crlfShebang      bool
}

func (e *entry) isFile() bool { return e.kind == plainFile || e.kind == executable }

// omitted reports whether the entry is known to be in no source, whatever the configuration.
func (e *entry) omitted() bool { return e.own && !e.requested }

// tree is a context without what its ignore file excludes. It still has Berth's own files.
type tree struct {
	dir     string
	rules   *ignoreRules
	limits  limits
	entries []*entry
	modules map[string][]string // see modulesOf

	portable bool // see portableLine
}

// scan lists a context, checks the limits, and then hashes its files.
func scan(dir string, rules *ignoreRules, limits limits) (*tree, error) {
	t := &tree{dir: dir, rules: rules, limits: limits, modules: map[string][]string{}}
	if err := t.list(&entry{path: "."}, rules, noRule); err != nil {
		return nil, err
	}
	if err := t.checkSize(); err != nil {
		return nil, err
	}
	if runtime.GOOS == "windows" {
		t.takeModesFromGit()
	}
	t.portable = isPortable(dir)
	if t.portable {
		t.takeKindsFromGit(context.Background())
	}
	err := parallel.Each(len(t.entries), func(i int) error {
		if e := t.entries[i]; e.isFile() && !e.omitted() {
			e.err = e.hash(dir)
		}
		return nil
	})
	t.omitMachines()
	return t, err
}

// list adds the contents of a directory. inherited is the rule that has decided about the directory.
func (t *tree) list(dir *entry, rules *ignoreRules, inherited int) error {
	children, err := os.ReadDir(filepath.Join(t.dir, dir.path))
	if err != nil && !dir.implied {
		return t.unreadable(dir.path, err)
	}
	for _, child := range children {
		if err := t.add(path.Join(dir.path, child.Name()), child, rules, inherited); err != nil {
			return err
		}
	}
	return nil
}

func (t *tree) add(name string, found fs.DirEntry, rules *ignoreRules, inherited int) error {
	if base := found.Name(); base == ".git" || base == ".berth" {
		rules, inherited = rules.within(base), noRule
	}
	decided := rules.decide(name, inherited)
	excluded := rules.excludes(decided)
	if excluded && !(found.IsDir() && rules.mayIncludeBelow(name, decided)) {
		return nil
	}
	e, err := t.describe(name, found)
	switch {
	case errors.Is(err, fs.ErrNotExist): // a temporary file of another process
		return nil
	case err != nil:
		return t.unreadable(name, err)
	case e == nil:
		return nil
	}
	e.implied = excluded
	t.entries = append(t.entries, e)
	if len(t.entries) > t.limits.files {
		return t.tooManyFiles()
	}
	if e.kind == directory {
		return t.list(e, rules, decided)
	}
	return nil
}

// describe returns the entry for a path. It returns nil for sockets, named pipes and devices, which no clone has.
func (t *tree) describe(name string, found fs.DirEntry) (*entry, error) {
	info, err := found.Info()
	if err != nil {
		return nil, err
	}
	e := &entry{path: name, kind: plainFile, info: info}
	switch mode := info.Mode(); {
	case mode.IsDir():
		e.kind = directory
		return e, nil
	case mode&fs.ModeSymlink != 0:
		target, err := os.Readlink(filepath.Join(t.dir, name))
		if err != nil {
			return nil, err
		}
		e.kind = link
		e.target = filepath.ToSlash(target)
		e.sum = sha256.Sum256([]byte(e.target))
	case mode&(fs.ModeSocket|fs.ModeNamedPipe|fs.ModeDevice) != 0:
		return nil, nil
	case mode&0o100 != 0: // git also looks only at the owner's bit
		e.kind = executable
	}
	e.requested = t.rules.names(name)
	e.own = hasOwnName(info.Name()) || t.isSavedImages(e)
	return e, nil
}

func (t *tree) unreadable(name string, err error) error {
	return refusal("Make it readable, or add it to "+t.rules.file+".", "cannot read %q in the build context %s: %v", name, t.dir, cause(err))
}

type buffer [128 << 10]byte

var buffers = sync.Pool{New: func() any { return new(buffer) }}

// hash reads a file up to the size that it had in the listing, so that a growing log cannot delay a plan.
func (e *entry) hash(dir string) error {
	f, err := open(filepath.Join(dir, e.path))
	if err != nil {
		return err
	}
	defer f.Close()
	buf := buffers.Get().(*buffer)
	defer buffers.Put(buf)

	content := io.LimitReader(f, e.info.Size())
	n, err := io.ReadFull(content, buf[:])
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return err
	}
	e.inspect(buf[:n])
	h := sha256.New()
	h.Write(buf[:n])
	_, err = io.CopyBuffer(h, content, buf[:])
	h.Sum(e.sum[:0])
	return err
}

// inspect records what the start of a file shows.
func (e *entry) inspect(start []byte) {
	if bytes.HasPrefix(start, []byte("#!")) && !bytes.HasPrefix(start, []byte("#![")) { // the latter is Rust
		line, _, _ := bytes.Cut(start, []byte("\n"))
		e.crlfShebang = bytes.HasSuffix(line, []byte("\r"))
	}
	e.own = e.own || isOwnOutput(start) || isPolicy(e.path, start)
	e.hasBerthBlock = isHCL(e.info.Name()) && berthBlock.Match(start)
	e.hasMachinesBlock = isHCL(e.info.Name()) && machinesBlock.Match(start)
}
