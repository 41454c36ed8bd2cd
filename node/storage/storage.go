package storage

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// Storage manages the data of the persistent volumes of a node. Its methods can be called
// concurrently.
type Storage struct {
	own      string // the node's default directory for volumes
	mounts   string
	patience time.Duration
	driver   func(*object.VolumeSource) driver

	inUse sync.Map // has the IDs of the volumes that are in use; see SetInUse

	mu      sync.Mutex
	works   int
	held    map[string]*hold       // by ID of the volume
	silent  map[string]*silence    // by server
	sizes   map[string]snapshotted // of snapshots, by path
	used    map[string]volumeUse   // by ID, as measured last
	tasks   map[string]chan struct{}
	streams map[string]*stream              // by ID
	probes  map[string]*object.VolumeSource // the exports of classes that Room keeps mounted

	rounds   map[string][]*round  // the last two of each volume that a move reads, by ID
	received map[string]*received // by the ID of the copy
}

// hold is a volume that is used on this node. While it is busy, one call attaches or detaches it.
type hold struct {
	source  object.VolumeSource
	users   map[string]bool
	mounted bool
	filled  fs.FileInfo   // see observeFiles
	free    chan struct{} // closed when it is not busy any more; nil if it is not
}

// Open returns a Storage that stores volumes in own and mounts them below mounts. Both directories
// are created when they are needed. mounts must not be removed while something is mounted there.
func Open(own, mounts string) (*Storage, error) {
	own, err := filepath.Abs(own)
	if err != nil {
		return nil, err
	}
	if mounts, err = filepath.Abs(mounts); err != nil {
		return nil, err
	}
	if real, err := filepath.EvalSymlinks(filepath.Dir(mounts)); err == nil {
		mounts = filepath.Join(real, filepath.Base(mounts)) // in the form that the kernel lists
	}
	s := &Storage{own: own, mounts: mounts, patience: patience, held: map[string]*hold{}, silent: map[string]*silence{},
		sizes: map[string]snapshotted{}, used: map[string]volumeUse{}, tasks: map[string]chan struct{}{}, streams: map[string]*stream{}, probes: map[string]*object.VolumeSource{},
		rounds: map[string][]*round{}, received: map[string]*received{}}
	local := directories{own}
	s.driver = func(v *object.VolumeSource) driver {
		switch {
		case v.NFS != nil:
			return nfs{mounts}
		case v.Enforced && !v.Imported && !v.Remote:
			return loopFiles{local, mounts}
		}
		return local
	}
	return s, nil
}

// check returns an error if the ID or directory of a source is not valid.
func check(v *object.VolumeSource) error {
	if v.ID == "" || strings.HasPrefix(v.ID, ".") || strings.ContainsAny(v.ID, "/\x00") || len(v.ID) > 200 {
		return object.Errorf(object.CodeInvalid, object.Ref{}, "%q is not a valid ID of a volume", v.ID)
	}
	if v.Path != "" && !filepath.IsAbs(v.Path) || v.Imported && filepath.Clean("/"+v.Path) == "/" {
		return object.Errorf(object.CodeInvalid, object.Ref{}, "%q is not a valid directory of a volume", v.Path)
	}
	return nil
}

// Attach makes the data of a volume available to a pod and returns its directory. The directory of
// a new volume is empty; if data that existed before is missing, that is an error.
func (s *Storage) Attach(ctx context.Context, pod string, v *object.PodVolume) (string, error) {
	if err := check(&v.Source); err != nil {
		return "", err
	}
	seen, err := s.seenBefore(&v.Source)
	if err != nil {
		return "", fmt.Errorf("volume %s: %w", v.Volume, err)
	}
	if v.Refill && !seen {
		return "", fmt.Errorf("volume %s: its data is being restored from a backup; berth volume list shows the progress", v.Volume)
	}
	s.use(pod, &v.Source) // before the check, so that a move which hands the data over sees the pod
	if err := s.checkCurrent(&v.Source); err != nil {
		return "", fmt.Errorf("volume %s: %w", v.Volume, err)
	}
	dir, err := runApart(ctx, s, &v.Source, func(ctx context.Context, _ stepFunc) (string, error) {
		p, err := s.attach(ctx, &v.Source, v.Size, !v.InUse && !seen)
		if v.InUse && !seen && !v.Source.Remote { // the node has lost its marks, so an empty directory proves nothing
			s.markContent(&v.Source, p, alwaysFilled)
		}
		if err != nil {
			return "", err
		}
		if err := s.checkContent(&v.Source, p); err != nil {
			return "", err
		}
		return p.data, s.markSeen(&v.Source)
	})
	if err != nil {
		return "", fmt.Errorf("volume %s: %w", v.Volume, err)
	}
	return dir, nil
}

// Attached returns the directory that Attach returned, also after a restart of the process; false
// if Attach has to be called again. It does not access the storage, which may not answer.
func (s *Storage) Attached(pod string, v *object.PodVolume) (string, bool) {
	if check(&v.Source) != nil || s.checkCurrent(&v.Source) != nil {
		return "", false
	}
	p, ok := s.driver(&v.Source).attached(&v.Source)
	if ok {
		s.use(pod, &v.Source)
		s.mu.Lock()
		s.held[v.Source.ID].mounted = true
		s.mu.Unlock()
	}
	return p.data, ok
}

// Release notes that all containers of a pod have ended, and unmounts volumes that no other pod
// uses. It does not wait for storage that does not answer.
func (s *Storage) Release(pod string) error {
	s.mu.Lock()
	var idle []*hold
	for id, h := range s.held {
		if !h.users[pod] {
			continue
		}
		delete(h.users, pod)
		switch {
		case h.free != nil || len(h.users) > 0: // the call that is busy with it detaches it
		case h.mounted:
			h.free = make(chan struct{})
			idle = append(idle, h)
		default:
			delete(s.held, id)
		}
	}
	s.mu.Unlock()
	var errs []error
	for _, h := range idle {
		errs = append(errs, s.endBusy(h))
	}
	return errors.Join(errs...)
}

// Retain releases the volumes of all pods that are not listed, and unmounts unused mounts of an
// earlier process. Volumes listed by their IDs stay mounted.
func (s *Storage) Retain(pods, volumes []string) error {
	keep := map[string]bool{}
	for _, p := range pods {
		keep[p] = true
	}
	gone := map[string]bool{}
	s.mu.Lock()
	for _, h := range s.held {
		for user := range h.users {
			if !keep[user] && !strings.HasPrefix(user, ownWork) {
				gone[user] = true
			}
		}
	}
	s.mu.Unlock()
	var errs []error
	for user := range gone {
		errs = append(errs, s.Release(user))
	}
	points, err := os.ReadDir(s.mounts)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		errs = append(errs, err)
	}
	for _, e := range points {
		s.mu.Lock()
		_, used := s.held[strings.TrimSuffix(e.Name(), backupSuffix)]
		s.mu.Unlock()
		if !used && !slices.Contains(volumes, e.Name()) {
			errs = append(errs, unmount(filepath.Join(s.mounts, e.Name())))
		}
	}
	return errors.Join(errs...)
}

// Close unmounts everything. The data stays.
func (s *Storage) Close() error {
	s.mu.Lock()
	var users []string
	for _, h := range s.held {
		for user := range h.users {
			users = append(users, user)
		}
	}
	clear(s.probes)
	s.mu.Unlock()
	var errs []error
	for _, user := range users {
		errs = append(errs, s.Release(user))
	}
	return errors.Join(append(errs, s.Retain(nil, nil))...)
}

// ownWork is the prefix for users that are not pods but operations of this package.
const ownWork = "work "

// use notes that a pod uses a volume, before it is attached.
func (s *Storage) use(user string, v *object.VolumeSource) {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.held[v.ID]
	if h == nil {
		h = &hold{source: *v, users: map[string]bool{}}
		s.held[v.ID] = h
	}
	h.users[user] = true
}

// attach attaches a volume that has a user.
func (s *Storage) attach(ctx context.Context, v *object.VolumeSource, size object.Bytes, create bool) (place, error) {
	h, err := s.beginBusy(ctx, v, true)
	if err != nil {
		return place{}, err
	}
	p, err := s.driver(v).attach(ctx, v, size, create)
	return p, errors.Join(err, s.endBusy(h))
}

// beginBusy waits until no other call is busy with a volume that has a user, and marks it as busy: a
// volume must not be repaired or resized while it is being mounted. mounts means that the call may
// mount it.
func (s *Storage) beginBusy(ctx context.Context, v *object.VolumeSource, mounts bool) (*hold, error) {
	for {
		s.mu.Lock()
		h := s.held[v.ID]
		if h == nil { // its only user was released meanwhile
			s.mu.Unlock()
			return nil, context.Canceled
		}
		free := h.free
		if free == nil {
			h.free, h.mounted = make(chan struct{}), h.mounted || mounts
			s.mu.Unlock()
			return h, nil
		}
		s.mu.Unlock()
		select {
		case <-free:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// endBusy ends the busy state of a volume. If it has no users any more, it is detached first.
func (s *Storage) endBusy(h *hold) error {
	for {
		s.mu.Lock()
		if len(h.users) > 0 || !h.mounted {
			if len(h.users) == 0 {
				delete(s.held, h.source.ID)
			}
			close(h.free)
			h.free = nil
			s.mu.Unlock()
			return nil
		}
		h.mounted = false
		s.mu.Unlock()
		if err := s.detach(&h.source); err != nil {
			s.mu.Lock()
			delete(s.held, h.source.ID) // Retain tries again
			close(h.free)
			h.free = nil
			s.mu.Unlock()
			return err
		}
	}
}

// detachTime is how long to wait for the end of a mount. The mount point is free immediately, but
// the kernel writes outstanding data to the server first.
const detachTime = 5 * time.Second

func (s *Storage) detach(v *object.VolumeSource) error {
	if serverOf(v) == "" {
		return s.driver(v).detach(v)
	}
	done := make(chan error, 1)
	go func() { done <- s.driver(v).detach(v) }()
	t := time.NewTimer(min(detachTime, s.patience))
	defer t.Stop()
	select {
	case err := <-done:
		return err
	case <-t.C:
		return nil
	}
}

// with calls f with the location of a volume, which stays attached meanwhile. If the data is
// missing, it is created if create is set.
func with[T any](ctx context.Context, s *Storage, v *object.VolumeSource, create bool, f func(ctx context.Context, p place, step stepFunc) (T, error)) (T, error) {
	if err := check(v); err != nil {
		var none T
		return none, err
	}
	return runApart(ctx, s, v, func(ctx context.Context, step stepFunc) (T, error) {
		user := s.worker()
		s.use(user, v)
		var none T
		p, err := s.attach(ctx, v, 0, create)
		var missing *missingError
		if errors.As(err, &missing) && !create { // its snapshots may exist
			err = nil
		}
		if err == nil {
			none, err = f(ctx, p, step)
		}
		return none, errors.Join(err, s.Release(user))
	})
}

// worker returns the name of a new user that is not a pod.
func (s *Storage) worker() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.works++
	return ownWork + strconv.Itoa(s.works)
}

// knownPath returns the path of a file which marks that this node has used the volume before. If
// its data is missing later, for example because a disk is not mounted, the volume does not start
// empty.
func (s *Storage) knownPath(v *object.VolumeSource) string {
	return filepath.Join(s.own, knownDirectory, v.ID)
}

const knownDirectory = ".known"

func (s *Storage) seenBefore(v *object.VolumeSource) (bool, error) { return exists(s.knownPath(v)) }

func (s *Storage) markSeen(v *object.VolumeSource) error {
	text, _ := os.ReadFile(s.knownPath(v)) // a mark that is missing or unreadable is written again
	if was, err := object.ParseVolumeSource(string(text)); err == nil && was.Version().Compare(v.Version()) >= 0 {
		return nil
	}
	err := s.writeMark(knownDirectory, v)
	if seen, _ := s.seenBefore(v); seen { // a full disk must not keep pods from their data
		return nil
	}
	return err
}

// Grow extends a volume whose size is enforced, also while it is being written to.
func (s *Storage) Grow(ctx context.Context, v *object.VolumeSource, size object.Bytes) error {
	if err := check(v); err != nil {
		return err
	}
	_, err := runApart(ctx, s, v, func(ctx context.Context, _ stepFunc) (struct{}, error) {
		user := s.worker()
		s.use(user, v)
		h, err := s.beginBusy(ctx, v, false)
		if err == nil {
			err = errors.Join(s.driver(v).grow(ctx, v, size), s.endBusy(h))
		}
		return struct{}{}, errors.Join(err, s.Release(user))
	})
	return err
}
