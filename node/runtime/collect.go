package runtime

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/containerd/containerd/v2/core/images"
	"github.com/containerd/containerd/v2/core/snapshots"
	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/node/internal/logfile"
	"github.com/berthdev/berth/node/runtime/container"
)

// CollectPolicy configures the garbage collection.
type CollectPolicy struct {
	// If the disk is fuller than DiskPercent, images are removed that no container uses and that
	// have not been used for UnusedFor, the longest unused first. 0 removes all such images.
	DiskPercent int
	UnusedFor   time.Duration
	// Logs of pods without containers are removed LogsFor after their last line. RemovePod removes
	// its pod's logs itself.
	LogsFor time.Duration
	// Wanted is what has to stay although no container uses it. Optional.
	Wanted Wanted
}

// Wanted says what the cluster still needs on a node.
type Wanted interface {
	// Pods returns the pods whose logs stay.
	Pods() []container.Pod
	// NeededImages returns the references of the images that workloads name, with digests where they are
	// pinned. These images stay if they were imported, or are copies that the masters have placed.
	NeededImages(ctx context.Context) ([]string, error)
}

// Collected says what was removed.
type Collected struct {
	Images    []string
	Snapshots int // of containers that were not completely created
	Logs      int // number of pods whose logs were removed
}

// leftoverAge is the age from which a snapshot without a container counts as left over.
const leftoverAge = 10 * time.Minute

// Collect removes images, snapshots and logs that are not needed any more. It can be called at any
// time.
func (r *Runtime) Collect(ctx context.Context, p CollectPolicy) (Collected, error) {
	ctx = r.ns(ctx)
	var out Collected
	var err error
	if out.Snapshots, err = r.collectSnapshots(ctx, leftoverAge); err != nil {
		return out, r.unavailable(err)
	}
	if out.Images, err = r.collectImages(ctx, p); err != nil {
		return out, r.unavailable(err)
	}
	out.Logs, err = r.collectLogs(p)
	return out, err
}

// collectSnapshots removes our snapshots of at least that age that have no container.
func (r *Runtime) collectSnapshots(ctx context.Context, age time.Duration) (n int, err error) {
	sn := r.client.SnapshotService(r.snapshotter)
	var names []string
	err = sn.Walk(ctx, func(_ context.Context, info snapshots.Info) error {
		if info.Kind == snapshots.KindActive && info.Labels[gcRoot] != "" && time.Since(info.Created) >= age {
			names = append(names, info.Name)
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	for _, name := range names {
		if _, err := r.client.ContainerService().Get(ctx, name); !errdefs.IsNotFound(err) {
			continue
		}
		if err := sn.Remove(ctx, name); err != nil && !errdefs.IsNotFound(err) {
			return n, err
		}
		n++
	}
	return n, nil
}

func (r *Runtime) collectImages(ctx context.Context, p CollectPolicy) (removed []string, err error) {
	full := func() bool {
		used, err := diskPercent(r.imageDisk)
		return err == nil && used >= p.DiskPercent
	}
	if !full() {
		return nil, nil
	}
	list, err := r.client.ImageService().List(ctx)
	if err != nil {
		return nil, err
	}
	needed, err := r.neededImages(ctx)
	if err != nil {
		return nil, err
	}
	if p.Wanted != nil {
		refs, err := p.Wanted.NeededImages(ctx)
		keepIrreplaceable(needed, list, refs, err != nil)
	}
	r.mu.Lock()
	last := map[string]time.Time{}
	for _, img := range list {
		last[img.Name] = usedAt(img)
		if use := r.used[img.Name]; use.seen.After(last[img.Name]) {
			last[img.Name] = use.seen
		}
	}
	r.mu.Unlock()
	slices.SortFunc(list, func(a, b images.Image) int { return last[a.Name].Compare(last[b.Name]) })
	for _, img := range list {
		key := img.Target.Digest.String()
		if needed[key] || time.Since(last[img.Name]) < p.UnusedFor {
			continue
		}
		if !full() {
			break
		}
		if err := r.client.ImageService().Delete(ctx, img.Name, images.SynchronousDelete()); err != nil && !errdefs.IsNotFound(err) {
			return removed, err
		}
		r.mu.Lock()
		delete(r.configs, key)
		delete(r.used, img.Name)
		r.mu.Unlock()
		removed = append(removed, img.Name)
	}
	return removed, nil
}

// keepIrreplaceable adds the digests of images that were imported or are kept copies to needed: of those that refs
// name, or of all if that is unknown.
func keepIrreplaceable(needed map[string]bool, list []images.Image, refs []string, unknown bool) {
	named, pulled := map[string]bool{}, map[string]bool{}
	for _, ref := range refs {
		if _, digest, ok := strings.Cut(ref, "@"); ok {
			named[digest] = true
		} else if name, err := NormalizeImage(ref); err == nil {
			named[name] = true
		}
	}
	for _, img := range list {
		if img.Labels[labelPulled] != "" {
			pulled[img.Target.Digest.String()] = true
		}
	}
	for _, img := range list {
		if digest := img.Target.Digest.String(); (!pulled[digest] || img.Labels[labelImported] != "") && (unknown || named[digest] || named[img.Name]) {
			needed[digest] = true
		}
	}
}

// neededImages returns the digests of the images that containers were created from, including
// containers of other nodes that share this containerd.
func (r *Runtime) neededImages(ctx context.Context) (map[string]bool, error) {
	list, err := r.client.ContainerService().List(ctx)
	if err != nil {
		return nil, err
	}
	needed := map[string]bool{}
	for _, c := range list {
		if _, digest, ok := strings.Cut(c.Labels[labelImage], "@"); ok {
			needed[digest] = true
		}
	}
	return needed, nil
}

// collectLogs removes the logs of pods that were not removed by RemovePod.
func (r *Runtime) collectLogs(policy CollectPolicy) (n int, err error) {
	entries, err := os.ReadDir(r.logs.dir)
	if err != nil {
		return 0, err
	}
	live := map[string]bool{logfile.Replaced: true}
	if policy.Wanted != nil {
		for _, p := range policy.Wanted.Pods() {
			live[filepath.Base(r.logs.podDir(p))] = true
		}
	}
	r.mu.Lock()
	for _, m := range r.monitors {
		live[filepath.Base(r.logs.podDir(m.status.Pod))] = true
	}
	for p := range r.pods { // a container is being started
		live[filepath.Base(r.logs.podDir(p))] = true
	}
	r.mu.Unlock()
	var errs []error
	for _, e := range entries {
		if live[e.Name()] || time.Since(newest(filepath.Join(r.logs.dir, e.Name()))) < policy.LogsFor {
			continue
		}
		errs = append(errs, r.logs.discard(filepath.Join(r.logs.dir, e.Name())))
		n++
	}
	return n, errors.Join(errs...)
}

// newest returns the latest modification time below a directory.
func newest(dir string) (t time.Time) {
	_ = filepath.WalkDir(dir, func(_ string, d os.DirEntry, err error) error {
		if err != nil {
			return nil
		}
		if info, err := d.Info(); err == nil && info.ModTime().After(t) {
			t = info.ModTime()
		}
		return nil
	})
	return t
}

// diskPercent returns how full the file system is, calculated as df does.
func diskPercent(path string) (int, error) {
	var s unix.Statfs_t
	if err := unix.Statfs(path, &s); err != nil {
		return 0, fmt.Errorf("disk of %s: %w", path, err)
	}
	used := s.Blocks - s.Bfree
	if used+s.Bavail == 0 {
		return 0, nil
	}
	return int((used*100 + used + s.Bavail - 1) / (used + s.Bavail)), nil
}
