package modules

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/textfile"
	"github.com/berthdev/berth/hcl"
)

// Directory is where fetched modules are stored, relative to the configuration. It can be removed
// at any time; modules in the lock file are fetched again.
const Directory = ".berth/modules"

// Mode says how to handle sources that the lock file does not pin.
type Mode int

// The modes.
const (
	Locked  Mode = iota // return an error
	Init                // fetch and pin them
	Upgrade             // fetch and pin the current state of every source
	Kept                // like Locked, and never fetch: modules that are not on this machine are an error
)

// Store has the modules of one configuration. It is not safe for concurrent use.
type Store struct {
	// Told is called before a module is fetched; optional.
	Told func(source string)
	// Cluster returns a resource type as the cluster has it. Nil: there is no cluster to ask.
	Cluster func(name string) (*object.ResourceType, error)
	// Shipped has the modules for sources with ShippedPrefix; optional. The directory NAME has the newest version of
	// each, and NAME@1, NAME@2 and so on have all earlier ones.
	Shipped fs.FS
	// Outdated is called if the lock file pins such an earlier version; optional.
	Outdated func(source string, newest int)

	ctx    context.Context
	dir    string // of the configuration
	mode   Mode
	pinned map[string]hcl.Locked // nil until the lock file was read
	roots  map[string]string     // by package: verified in this run
	types  map[string]string     // hashes of pinned resource types, by name
	used   hcl.Lock
}

// New returns the store of the configuration in a directory. It reads nothing yet, since most
// configurations have no remote modules.
func New(ctx context.Context, dir string, mode Mode) *Store {
	return &Store{ctx: ctx, dir: dir, mode: mode, roots: map[string]string{}}
}

// Find is hcl.Options.Modules.
func (s *Store) Find(source string) (_ hcl.Fetched, err error) {
	if strings.HasPrefix(source, ShippedPrefix) {
		if s.roots[source] == "" {
			s.roots[source], err = s.findShipped(source)
		}
		return hcl.Fetched{Root: s.roots[source], Dir: s.roots[source], Trusted: true}, err
	}
	parsed, err := Parse(source)
	if err != nil {
		return hcl.Fetched{}, err
	}
	name := parsed.Package()
	root, ok := s.roots[name]
	if !ok {
		if root, err = s.find(name, parsed); err != nil {
			return hcl.Fetched{}, err
		}
		s.roots[name] = root
	}
	return hcl.Fetched{Root: root, Dir: filepath.Join(root, filepath.FromSlash(parsed.Dir))}, nil
}

func (s *Store) find(name string, source Source) (string, error) {
	if err := s.read(); err != nil {
		return "", err
	}
	lock, pinned := s.pinned[name]
	if s.mode == Upgrade {
		pinned = false
	}
	switch {
	case !pinned && (s.mode == Locked || s.mode == Kept):
		return "", &object.Error{Code: object.CodeNotFound, Message: "the module " + name + " is not in " + hcl.LockFile, Hint: "Fetch and pin it with: berth init"}
	case !pinned:
		lock = hcl.Locked{Source: name, Ref: source.Ref}
	default:
		root, err := s.place(lock.Hash)
		if err != nil {
			return "", err
		}
		if _, err := os.Stat(root); err == nil {
			if err := s.unchanged(root, lock); err != nil {
				return "", err
			}
			s.used.Modules = append(s.used.Modules, lock)
			return root, nil
		} else if !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
	}
	if s.mode == Kept {
		return "", &object.Error{Code: object.CodeNotFound, Message: "the module " + name + " is not on this machine", Hint: "Fetch it with: berth init"}
	}
	root, lock, err := s.fetch(source, lock)
	if err != nil {
		return "", err
	}
	s.used.Modules = append(s.used.Modules, lock)
	return root, nil
}

// unchanged returns an error if fetched files do not match the lock file.
func (s *Store) unchanged(root string, lock hcl.Locked) error {
	hash, err := hashOf(root)
	if err != nil || hash == lock.Hash {
		return err
	}
	return &object.Error{
		Code:    object.CodeConflict,
		Message: fmt.Sprintf("the files of %s in %s were changed: their hash is %s, and %s pins %s", lock.Source, root, hash, hcl.LockFile, lock.Hash),
		Hint:    "Remove that directory to fetch the pinned ones again. Make changes in the module's repository and fetch them with: berth init --upgrade",
	}
}

// fetch fetches a module: the pinned commit, or the current one if the hash is empty.
func (s *Store) fetch(source Source, lock hcl.Locked) (string, hcl.Locked, error) {
	failed := func(err error) (string, hcl.Locked, error) {
		var problem *object.Error
		if errors.As(err, &problem) {
			return "", lock, &object.Error{Code: problem.Code, Message: "the module " + lock.Source + " cannot be fetched: " + problem.Message, Hint: problem.Hint}
		}
		return "", lock, fmt.Errorf("the module %s cannot be fetched: %w", lock.Source, err)
	}
	if s.Told != nil {
		s.Told(lock.Source)
	}
	home, err := s.home()
	if err != nil {
		return failed(err)
	}
	work, err := os.MkdirTemp(home, ".fetch-*")
	if err != nil {
		return failed(err)
	}
	defer os.RemoveAll(work)
	r := repository{filepath.Join(work, "tree")}
	commit, err := r.fetch(s.ctx, source, lock.Commit)
	if err != nil {
		return failed(err)
	}
	if err := r.checkout(s.ctx, commit); err != nil {
		return failed(err)
	}
	hash, err := hashOf(r.dir)
	if err != nil {
		return failed(err)
	}
	if lock.Hash != "" && hash != lock.Hash {
		return "", lock, &object.Error{
			Code:    object.CodeConflict,
			Message: fmt.Sprintf("the module %s differs from the lock file: commit %s has the hash %s, and %s pins %s", lock.Source, commit, hash, hcl.LockFile, lock.Hash),
			Hint:    "The repository or the lock file was tampered with. Check both; to pin the current state run: berth init --upgrade",
		}
	}
	lock.Commit, lock.Hash = commit, hash
	root, err := s.place(hash)
	if err != nil {
		return failed(err)
	}
	if _, err := os.Stat(root); err == nil { // fetched for another source with the same files, or by another process
		if err := s.unchanged(root, lock); err != nil {
			return "", lock, err
		}
		return root, lock, nil
	}
	if err := os.Rename(r.dir, root); err != nil {
		if s.unchanged(root, lock) == nil {
			return root, lock, nil // another process was faster
		}
		return failed(err)
	}
	return root, lock, nil
}

// home creates and returns the directory where all that is fetched is kept.
func (s *Store) home() (string, error) {
	home := filepath.Join(s.dir, filepath.FromSlash(Directory))
	if err := os.MkdirAll(home, 0o755); err != nil {
		return "", err
	}
	// Otherwise plans would always report uncommitted changes.
	return home, os.WriteFile(filepath.Join(home, ".gitignore"), []byte("*\n"), 0o644)
}

// place returns the directory for files with a hash.
func (s *Store) place(hash string) (string, error) {
	text, ok := strings.CutPrefix(hash, "h1:")
	sum, err := base64.StdEncoding.DecodeString(text)
	if !ok || err != nil || len(sum) != 32 {
		return "", &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("%q in %s is not a hash of the form h1:…", hash, hcl.LockFile), Hint: "Restore the file from version control, or create it again: berth init --upgrade"}
	}
	return filepath.Join(s.dir, filepath.FromSlash(Directory), hex.EncodeToString(sum[:12])), nil
}

// read reads the lock file on its first call.
func (s *Store) read() error {
	if s.pinned != nil {
		return nil
	}
	locked, diags := hcl.ReadLock(s.dir)
	if diags.HasErrors() && s.mode != Upgrade {
		d := diags[0]
		if d.Range != nil {
			return fmt.Errorf("%s:%d: %s", d.Range.File, d.Range.Start.Line, d.Detail)
		}
		return errors.New(d.Detail)
	}
	s.pinned, s.types = make(map[string]hcl.Locked, len(locked.Modules)), make(map[string]string, len(locked.Types))
	if s.mode != Upgrade { // after an upgrade, the next plan that needs a program pins it again
		s.used.Programs = locked.Programs
	}
	for _, l := range locked.Types {
		s.types[l.Name] = l.Hash
	}
	for _, l := range locked.Modules {
		l.Source = withoutCredentials(l.Source) // older releases wrote them
		s.pinned[l.Source] = l
	}
	return nil
}

// Change says how Save has changed the pin of a source or resource type.
type Change struct {
	Source   string // of a resource type: its address
	Was, Now string // commits, versions, or hashes of resource types; empty: not pinned
}

// Save writes a lock file with exactly the modules and resource types found in this run, and returns
// the changes, sorted by source. An unchanged file is not written.
func (s *Store) Save() ([]Change, error) {
	if err := s.read(); err != nil {
		return nil, err
	}
	var out []Change
	left := make(map[string]hcl.Locked, len(s.pinned))
	for k, v := range s.pinned {
		left[k] = v
	}
	for _, l := range s.used.Modules {
		if was := left[l.Source]; was != l {
			out = append(out, Change{l.Source, was.Commit + was.Version, l.Commit + l.Version})
		}
		delete(left, l.Source)
	}
	for name, l := range left {
		out = append(out, Change{Source: name, Was: l.Commit + l.Version})
	}
	out = append(out, s.changedTypes()...)
	slices.SortFunc(out, func(a, b Change) int { return strings.Compare(a.Source, b.Source) })
	return out, WriteLock(s.dir, s.used)
}

// WriteLock replaces the lock file of a directory if it has changed, and removes it if it pins nothing.
func WriteLock(dir string, lock hcl.Lock) error {
	file := filepath.Join(dir, hcl.LockFile)
	if len(lock.Modules)+len(lock.Types)+len(lock.Programs) == 0 {
		if err := os.Remove(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	text := hcl.FormatLock(lock)
	if before, err := os.ReadFile(file); err == nil {
		if text = textfile.Encode(text, before); bytes.Equal(before, text) {
			return nil
		}
	}
	return durable.Write(file, 0o644, func(w io.Writer) error { _, err := w.Write(text); return err })
}
