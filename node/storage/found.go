package storage

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/berthdev/berth/cluster/object"
)

// Found returns the volumes whose data this node has or has used: those in its own directory, those in the
// directories of classes, and those on network storage that its pods have mounted. Other data on network
// storage may belong to another cluster.
func (s *Storage) Found(classes []*object.VolumeClass) []object.FoundVolume {
	found, _ := s.Scan(classes) // callers that need a complete list use Scan
	return found
}

// Scan is like Found. If a directory or mark cannot be read, it returns an error together with the rest.
func (s *Storage) Scan(classes []*object.VolumeClass) ([]object.FoundVolume, error) {
	found := map[string]object.FoundVolume{}
	errs := []error{addDirectory(found, s.own, "")}
	for _, c := range classes {
		if d := c.Spec.Directory; d != nil && !d.SharedByNodes {
			errs = append(errs, addDirectory(found, d.Path, d.Path))
		}
	}
	unfinished, unfinishedErr := s.marked(partialDirectory)
	known, knownErr := s.marked(knownDirectory)
	_, movedErr := s.marked(handedDirectory) // without these marks, an outdated copy would look current
	errs = append(errs, unfinishedErr, knownErr, movedErr)
	marked := slices.Concat(unfinished, known)
	for _, v := range marked {
		if _, seen := found[v.ID]; v.Remote {
			found[v.ID] = object.FoundVolume{}
		} else if !seen && v.Path != "" {
			errs = append(errs, addDirectory(found, v.Path, v.Path)) // its class is not known any more
		}
	}
	for _, v := range marked { // only marks have the origin of data that has moved
		if x, ok := found[v.ID]; ok {
			incomplete, err := s.isPartial(&v)
			errs = append(errs, err)
			x.Source, x.Partial = v, incomplete
			found[v.ID] = x
		}
	}
	sorted := slices.SortedFunc(maps.Values(found), func(a, b object.FoundVolume) int { return strings.Compare(a.Source.ID, b.Source.ID) })
	return sorted, errors.Join(errs...)
}

// Moved returns the data that this node has handed over to another place, as it was at that time.
func (s *Storage) Moved() []object.VolumeSource {
	moved, _ := s.marked(handedDirectory) // Scan returns the error
	return moved
}

// Exists reports whether data that Found has returned is still there. A mark says only that this node has
// used data on network storage, which another node may have moved or purged since.
func (s *Storage) Exists(ctx context.Context, v *object.VolumeSource) (bool, error) {
	if !v.Remote {
		return true, nil
	}
	if err := check(v); err != nil {
		return false, err
	}
	return runApart(ctx, s, v, func(ctx context.Context, _ stepFunc) (bool, error) {
		d, ok := s.driver(v).(nfs)
		if !ok { // the mark stays, because the storage may only be unmounted
			p, _ := s.driver(v).attached(v)
			return exists(p.data)
		}
		user := s.worker()
		s.use(user, v)
		h, err := s.beginBusy(ctx, v, true)
		if err != nil {
			return false, errors.Join(err, s.Release(user))
		}
		there, err := s.existsOnExport(ctx, d, v)
		return there, errors.Join(err, s.endBusy(h), s.Release(user))
	})
}

// existsOnExport mounts an export and looks for a volume. It removes the marks of one that was purged, so
// that the export is not mounted for it again.
func (s *Storage) existsOnExport(ctx context.Context, d nfs, v *object.VolumeSource) (bool, error) {
	p, err := d.place(v)
	if err == nil {
		err = d.mount(ctx, v.NFS, d.point(v))
	}
	if err != nil {
		return false, err
	}
	if there, err := exists(p.data); there || err != nil {
		return there, err
	}
	if restoring, err := exists(p.snapshots); restoring || err != nil {
		return false, err
	}
	return false, errors.Join(s.removeMark(knownDirectory, v), s.removeMark(partialDirectory, v))
}

// marked returns the sources in a directory of marks, except those of imported directories.
func (s *Storage) marked(directory string) (out []object.VolumeSource, unread error) {
	marks, err := os.ReadDir(filepath.Join(s.own, directory))
	unread = unlessAbsent(err)
	for _, e := range marks {
		var v object.VolumeSource
		text, err := os.ReadFile(filepath.Join(s.own, directory, e.Name()))
		unread = errors.Join(unread, unlessAbsent(err))
		if err == nil && json.Unmarshal(text, &v) == nil && v.ID == e.Name() && !v.Imported { // earlier releases left the file empty
			out = append(out, v)
		}
	}
	return out, unread
}

// unlessAbsent returns an error unless it says that a file does not exist.
func unlessAbsent(err error) error {
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil
	}
	return err
}

// addDirectory adds the volumes in a directory. path is what their sources say.
func addDirectory(found map[string]object.FoundVolume, dir, path string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		id, enforced := strings.CutSuffix(e.Name(), ".ext4")
		x := object.FoundVolume{Source: object.VolumeSource{ID: id, Path: path, Enforced: enforced}}
		if _, ok := x.Source.FirstRef(); !ok || enforced == e.IsDir() {
			continue
		}
		if is, err := e.Info(); err == nil && enforced {
			x.Size = object.Bytes(is.Size())
		}
		found[id] = x
	}
	return unlessAbsent(err)
}

// CheckCurrent returns the error that a pod would get because a move has not completed the data, or has
// taken it elsewhere.
func (s *Storage) CheckCurrent(v *object.VolumeSource) error {
	if err := check(v); err != nil {
		return err
	}
	return s.checkCurrent(v)
}
