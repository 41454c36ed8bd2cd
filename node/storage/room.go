package storage

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
)

// volumeUse is the space that a volume uses on the disk of a directory.
type volumeUse struct {
	base  string
	bytes object.Bytes
}

// Measure returns the size of a volume's data, when it was last written to, and its snapshots.
func (s *Storage) Measure(ctx context.Context, v *object.VolumeSource) (object.VolumeData, error) {
	if err := check(v); err != nil {
		return object.VolumeData{}, err
	}
	return runApart(ctx, s, v, func(ctx context.Context, step stepFunc) (object.VolumeData, error) {
		user := s.worker()
		s.use(user, v)
		data, err := s.measure(ctx, v, step)
		return data, errors.Join(err, s.Release(user))
	})
}

func (s *Storage) measure(ctx context.Context, v *object.VolumeSource, step stepFunc) (data object.VolumeData, err error) {
	d := s.driver(v)
	if v.NFS != nil { // a file with its own file system is measured without mounting it
		var missing *missingError
		if _, err := s.attach(ctx, v, 0, false); err != nil && !errors.As(err, &missing) {
			return data, err
		}
	}
	p, mounted := d.attached(v)
	if err := p.finishRestore(); err != nil {
		return data, err
	}
	u, err := d.measure(ctx, v, step)
	if err != nil {
		return data, err
	}
	seen, err := s.seenBefore(v)
	if err != nil {
		return data, err
	}
	absent := u.written.IsZero()
	if files, ok := d.(loopFiles); ok && absent {
		p.data = files.file(v) // messages name the file instead of its mount point
	}
	if absent && seen {
		return data, &missingError{p.data}
	}
	if absent || mounted {
		if err := s.checkContent(v, p); err != nil {
			return data, err
		}
	}
	if data.Snapshots, err = s.snapshotsIn(p, step); err != nil {
		return data, err
	}
	if u.size > 0 && time.Since(u.written) < changingTime { // the files in a file system of its own were not examined
		u.changing = u.used
	}
	data.Live, data.Size, data.Changing = copiesAllAtOnce(p.data, u), u.size, u.changing
	data.InodePercent = u.inodePercent
	data.Used, data.Written, data.Measured = u.used, u.written.UTC(), time.Now().UTC().Round(0)
	s.mu.Lock()
	s.used[v.ID] = volumeUse{v.Path, max(u.used, u.onDisk)}
	s.mu.Unlock()
	return data, nil
}

// Room returns how much data volumes may have here altogether, by class: the free space plus what
// volumes of this node use. For a class on network storage it is only the free space. trouble says
// why other classes cannot be used here.
func (s *Storage) Room(classes []*object.VolumeClass) (room map[string]object.Bytes, trouble map[string]string) {
	room, trouble = map[string]object.Bytes{}, map[string]string{}
	specs := specsOf(classes)
	s.forgetProbes(specs)
	for _, name := range slices.Sorted(maps.Keys(specs)) {
		spec := specs[name]
		free, err := s.freeSpace(&spec)
		if err != nil {
			trouble[name] = err.Error()
			continue
		}
		room[name] = free
	}
	return room, trouble
}

// specsOf returns the classes by name, including the default class.
func specsOf(classes []*object.VolumeClass) map[string]object.VolumeClassSpec {
	specs := map[string]object.VolumeClassSpec{object.DefaultClass: {}}
	for _, c := range classes {
		specs[c.Name] = c.Spec
	}
	return specs
}

// freeSpace returns the free space for a class.
func (s *Storage) freeSpace(c *object.VolumeClassSpec) (object.Bytes, error) {
	v := &object.VolumeSource{Remote: c.Everywhere(), NFS: c.NFS}
	if c.Directory != nil {
		v.Path = c.Directory.Path
	}
	if c.Enforce && !v.Remote {
		for _, program := range []string{"mkfs.ext4", "resize2fs"} {
			if _, err := exec.LookPath(program); err != nil {
				return 0, errors.New(program + " is not installed on this node, which needs it to enforce the size of a volume; install e2fsprogs")
			}
		}
	}
	free, err := runApart(context.Background(), s, v, func(ctx context.Context, _ stepFunc) (object.Bytes, error) {
		dir := v.Path
		if v.NFS != nil {
			v.ID = probeOf(v.NFS)
			s.mu.Lock()
			s.probes[v.ID] = v
			s.mu.Unlock()
			s.use(ownWork+v.ID, v) // it stays mounted for the next call
			var missing *missingError
			if _, err := s.attach(ctx, v, 0, false); err != nil && !errors.As(err, &missing) {
				return 0, err
			}
			dir = nfs{s.mounts}.point(v)
		} else {
			var err error
			if dir, err = (directories{s.own}).base(dir); err != nil {
				return 0, err
			}
		}
		var is unix.Statfs_t
		if err := unix.Statfs(dir, &is); err != nil {
			return 0, &fs.PathError{Op: "statfs", Path: dir, Err: err}
		}
		return object.Bytes(int64(is.Bavail) * is.Bsize), nil
	})
	if err != nil || v.Remote {
		return free, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, u := range s.used {
		if u.base == v.Path {
			free += u.bytes
		}
	}
	return free, nil
}

// probeOf returns the name of the mount for measuring the free space of an export.
func probeOf(n *object.NFSStorage) string { return "class." + object.Digest(n) }

// forgetProbes unmounts the exports of removed classes.
func (s *Storage) forgetProbes(classes map[string]object.VolumeClassSpec) {
	used := map[string]bool{}
	for _, c := range classes {
		if c.NFS != nil {
			used[probeOf(c.NFS)] = true
		}
	}
	s.mu.Lock()
	var gone []string
	for id := range s.probes {
		if !used[id] {
			gone = append(gone, id)
			delete(s.probes, id)
		}
	}
	s.mu.Unlock()
	for _, id := range gone {
		_ = s.Release(ownWork + id) // Retain unmounts what is left after an error
	}
}

// changed returns when the inode of a file was last changed: its name, mode or content.
func changed(is os.FileInfo) time.Time {
	if st, ok := is.Sys().(*syscall.Stat_t); ok {
		return time.Unix(st.Ctim.Unix()).UTC()
	}
	return is.ModTime().UTC()
}
