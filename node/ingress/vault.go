package ingress

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/internal/mounts"
)

// memorySize limits the size of all secrets.
const memorySize = 16 << 20

// formerName stands for the former certificate of an ingress among the names of its secrets.
const formerName = "(former)"

// The delay before a failed request for a secret is repeated.
const (
	firstWait = time.Second
	lastWait  = 30 * time.Second
)

// vault stores the secrets of ingresses, only in memory: in the process and on a tmpfs, from which
// the next process reads them if no master is reachable. A secret is used until a newer version has
// arrived.
type vault struct {
	source Secrets
	dir    string // on tmpfs; empty: only in the process
	log    *slog.Logger
	notify func() // called when new secrets have arrived
	wake   chan struct{}

	mu     sync.Mutex
	wanted map[object.Ref]map[string]string // digests by the secret's name
	held   secrets
	late   map[object.Ref]attempt
}

type attempt struct {
	next time.Time
	wait time.Duration
}

func openVault(source Secrets, dir string, log *slog.Logger, notify func()) (*vault, error) {
	v := &vault{source: source, log: log, notify: notify, wake: make(chan struct{}, 1), wanted: map[object.Ref]map[string]string{}, held: secrets{}, late: map[object.Ref]attempt{}}
	if dir == "" {
		return v, nil
	}
	if err := inMemory(dir); err != nil {
		log.Warn("secrets of ingresses cannot be stored, and will be missing after a restart while no master is reachable", "directory", dir, "error", err)
		return v, nil
	}
	v.dir = dir
	return v, v.load()
}

// inMemory mounts a tmpfs at dir that only the owner can read and that is not swapped if the kernel
// supports that.
func inMemory(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	var at unix.Statfs_t
	if err := unix.Statfs(dir, &at); err != nil {
		return err
	}
	var self, parent unix.Stat_t
	if unix.Lstat(dir, &self) == nil && unix.Lstat(filepath.Dir(dir), &parent) == nil && self.Dev != parent.Dev && at.Type == unix.TMPFS_MAGIC {
		return nil // mounted by an earlier process
	}
	options := fmt.Sprintf("mode=0700,size=%d", memorySize)
	err := unix.Mount("tmpfs", dir, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, options+",noswap")
	if errors.Is(err, unix.EINVAL) { // before Linux 6.4
		err = unix.Mount("tmpfs", dir, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, options)
	}
	if err != nil {
		return fmt.Errorf("cannot mount a tmpfs: %w", err)
	}
	return nil
}

func (v *vault) file(ref object.Ref) string { return filepath.Join(v.dir, ref.Namespace+"@"+ref.Name) }

func (v *vault) load() error {
	entries, err := os.ReadDir(v.dir)
	if err != nil {
		return fmt.Errorf("secrets of ingresses: %w", err)
	}
	for _, e := range entries {
		namespace, name, ok := strings.Cut(e.Name(), "@")
		if !ok {
			continue
		}
		b, err := os.ReadFile(filepath.Join(v.dir, e.Name()))
		var s object.IngressSecrets
		if err == nil {
			err = json.Unmarshal(b, &s)
		}
		if err != nil {
			v.log.Warn("cannot read stored secrets of an ingress; requesting them from the masters", "ingress", namespace+"/"+name)
			continue
		}
		v.held[object.Ref{Kind: object.KindIngress, Namespace: namespace, Name: name}] = &s
	}
	return nil
}

// setWanted sets which versions are needed. Secrets of other ingresses are deleted.
func (v *vault) setWanted(list []*object.Ingress) {
	v.mu.Lock()
	wanted := make(map[object.Ref]map[string]string)
	for _, o := range list {
		if former := o.Status.Certificate.Former; former != "" {
			wanted[o.Ref()] = map[string]string{formerName: former}
			maps.Copy(wanted[o.Ref()], o.Status.Secrets)
		} else if len(o.SecretRefs()) > 0 {
			wanted[o.Ref()] = o.Status.Secrets
		}
	}
	// The pause after a failed request does not delay another version.
	maps.DeleteFunc(v.late, func(ref object.Ref, _ attempt) bool { return !maps.Equal(v.wanted[ref], wanted[ref]) })
	v.wanted = wanted
	for ref := range v.held {
		if _, ok := wanted[ref]; !ok {
			delete(v.held, ref)
			v.forget(ref)
		}
	}
	maps.DeleteFunc(v.late, func(ref object.Ref, _ attempt) bool { _, ok := wanted[ref]; return !ok })
	v.mu.Unlock()
	v.wakeUp()
}

func (v *vault) forget(ref object.Ref) {
	if v.dir == "" {
		return
	}
	if err := os.Remove(v.file(ref)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		v.log.Warn("cannot delete the secrets of a deleted ingress", "ingress", ref.String(), "error", err)
	}
}

// wakeUp makes run check for missing secrets.
func (v *vault) wakeUp() {
	select {
	case v.wake <- struct{}{}:
	default:
	}
}

// secrets returns a new map with the current secrets.
func (v *vault) secrets() secrets {
	v.mu.Lock()
	defer v.mu.Unlock()
	return maps.Clone(v.held)
}

// stale returns the ingresses whose secrets are to be fetched now, and when to check again at the
// latest.
func (v *vault) stale(now time.Time) (due []object.Ref, next time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for ref, digests := range v.wanted {
		if current(v.held[ref], digests) {
			delete(v.late, ref)
			continue
		}
		if a := v.late[ref]; a.next.After(now) {
			if next.IsZero() || a.next.Before(next) {
				next = a.next
			}
			continue
		}
		due = append(due, ref)
	}
	return due, next
}

func current(s *object.IngressSecrets, digests map[string]string) bool {
	if s == nil {
		return len(digests) == 0
	}
	held := make(map[string]string, len(digests))
	for name, secret := range s.Secrets {
		held[name] = secret.Digest
	}
	if s.Former.Digest != "" {
		held[formerName] = s.Former.Digest
	}
	return maps.Equal(held, digests)
}

// run fetches missing secrets until ctx ends.
func (v *vault) run(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-v.wake:
		case <-timer.C:
		}
		due, _ := v.stale(time.Now())
		came := false
		for _, ref := range due {
			came = v.fetch(ctx, ref) || came
		}
		if came {
			v.notify()
		}
		if _, next := v.stale(time.Now()); !next.IsZero() {
			timer.Reset(time.Until(next))
		}
	}
}

// fetch gets the secrets of one ingress and reports whether they have changed. If their versions
// differ from those in the view, they are requested again later.
func (v *vault) fetch(ctx context.Context, ref object.Ref) bool {
	var got object.IngressSecrets
	err := errors.New("there are no masters to ask")
	if v.source != nil {
		ask, cancel := context.WithTimeout(ctx, 15*time.Second)
		defer cancel()
		got, err = v.source.IngressSecrets(ask, ref.Namespace, ref.Name)
	}
	if err != nil && ctx.Err() == nil {
		v.log.Warn("cannot get the secrets of an ingress", "ingress", ref.String(), "error", err)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	digests, ok := v.wanted[ref]
	if !ok {
		return false
	}
	if err != nil || !current(&got, digests) {
		a := v.late[ref]
		a.wait = min(max(firstWait, 2*a.wait), lastWait)
		a.next = time.Now().Add(a.wait + rand.N(a.wait/4))
		v.late[ref] = a
	}
	if err != nil || v.held[ref] != nil && equalSecrets(v.held[ref], &got) {
		return false
	}
	v.held[ref] = &got
	if v.dir != "" {
		if err := write(v.file(ref), got); err != nil {
			v.log.Warn("cannot store the secrets of an ingress for a restart", "ingress", ref.String(), "error", err)
		}
	}
	return true
}

func equalSecrets(a, b *object.IngressSecrets) bool {
	return a.Former.Digest == b.Former.Digest && maps.EqualFunc(a.Secrets, b.Secrets, func(x, y object.PlainSecret) bool { return x.Digest == y.Digest && maps.Equal(x.Data, y.Data) })
}

func write(file string, s object.IngressSecrets) error {
	var b bytes.Buffer
	if err := json.NewEncoder(&b).Encode(s); err != nil {
		return err
	}
	return durable.Swap(file, file+".new", b.Bytes(), 0o600, nil)
}

// purge unmounts the tmpfs with all secrets.
func (v *vault) purge() error { return purgeMemory(v.dir) }

// purgeMemory removes what inMemory has created, also in an earlier process.
func purgeMemory(dir string) error {
	if dir == "" {
		return nil
	}
	if err := mounts.Unmount(dir); err != nil {
		return err
	}
	return os.RemoveAll(dir)
}
