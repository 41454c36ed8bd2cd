package backupstore

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/api"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cluster/seal"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cmd/internal/daemon/restic"
	"github.com/berthdev/berth/cmd/internal/daemon/restic/restictest"
)

const passphrase = "correct horse battery"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(restic.Describe(err), text) {
		t.Fatalf("got %v, want an error with %q", err, text)
	}
	t.Log(restic.Describe(err))
}

func volumeWith(last object.BackupCopy) *object.PersistentVolume {
	x := &object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: "shop", Name: "db"}}
	x.Status.Backup = &last
	return x
}

// leader is a master with keys, a state with the volume shop/db, and a backup that keeps only its last run.
type leader struct {
	t      *testing.T
	stores *Stores
	api.BackupStore
	dir     string // of the store
	format  byte
	objects []object.Object
}

func newLeader(t *testing.T) *leader {
	data, dir := t.TempDir(), t.TempDir()
	restictest.InitStore(t, dir, passphrase)
	keys, err := seal.Generate(filepath.Join(data, restic.KeysDir))
	must(t, err)
	ca, err := pki.NewCA(keys.Cluster())
	must(t, err)
	must(t, pki.Files{Dir: filepath.Join(data, restic.PKIDir)}.SaveCA(ca))
	b := &object.Backup{Meta: object.Meta{Kind: object.KindBackup, Namespace: "ops", Name: "nightly"},
		Spec: object.BackupSpec{Cluster: true, Volumes: []string{"*/*"}, Directory: &object.BackupDirectory{Path: dir}, Keep: object.BackupKeep{Last: 1}}}
	return &leader{t: t, stores: New(data), dir: dir, format: byte(object.Format),
		BackupStore: api.BackupStore{Backup: b, Cluster: keys.Cluster(), Secret: map[string]string{object.BackupPassphrase: passphrase + "\r\n"}}}
}

func (l *leader) Snapshot() *state.Snapshot { return state.Load(1, l.objects).Snapshot() }

// Save writes the file of berth snapshot save, in a format that the test can choose.
func (l *leader) Save(_ context.Context, w io.Writer) error {
	var file bytes.Buffer
	fmt.Fprintf(&file, "berth cluster snapshot 1\n{\"cluster\":%q,\"index\":1}\n", l.Cluster)
	noStages, err := object.Encode([]struct{}{})
	must(l.t, err)
	file.Write(append(binary.AppendUvarint([]byte{l.format}, uint64(len(noStages))), noStages...))
	must(l.t, state.Encode(&file, l.Snapshot(), object.InOrder))
	sum := sha256.Sum256(file.Bytes())
	_, err = w.Write(append(file.Bytes(), sum[:]...))
	return err
}

func (l *leader) step(step object.BackupStep) error {
	l.Backup.Status.Run = &object.BackupRun{Step: step}
	_, err := l.stores.Step(l.t.Context(), l.BackupStore, l)
	return err
}

// saveVolume does what a node and the controller do. The node's clock is wrong by an offset.
func (l *leader) saveVolume(offset time.Duration) object.BackupCopy {
	l.t.Helper()
	dir := l.t.TempDir()
	must(l.t, os.WriteFile(filepath.Join(dir, "rows"), []byte(dir), 0o600))
	saved, err := l.stores.of(l.BackupStore).volumes.Save(l.t.Context(), dir, restic.SaveOptions{Volume: volumeRef("db"), Time: time.Now().Add(offset)})
	must(l.t, err)
	saved.Store = l.dir
	l.objects = []object.Object{volumeWith(saved)}
	return saved
}

// wantCopies checks the backups of volumes in the store, and the number of states.
func (l *leader) wantCopies(states int, want ...object.BackupCopy) {
	l.t.Helper()
	all, err := l.stores.Copies(l.t.Context(), l.BackupStore, true)
	must(l.t, err)
	volumes := slices.DeleteFunc(slices.Clone(all), func(c object.BackupCopy) bool { return c.Volume.IsZero() })
	if len(all)-len(volumes) != states || !slices.EqualFunc(volumes, want, func(a, b object.BackupCopy) bool { return a.ID == b.ID }) {
		l.t.Fatalf("the store has %+v, want %d states and %+v", all, states, want)
	}
}

func TestRunsAndVerification(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	wantError(t, l.step(object.BackupVerify), "has no backups")
	l.saveVolume(0)
	wantError(t, l.step(object.BackupVerify), "has no backup of the cluster's state")
	must(t, l.step(object.BackupFinish))
	second := l.saveVolume(0)
	must(t, l.step(object.BackupFinish))
	l.wantCopies(1, second)
	must(t, l.step(object.BackupVerify))
	if left := restictest.Files(t, l.stores.scratch()); len(left) > 0 {
		t.Errorf("copies of the keys are left: %v", slices.Collect(maps.Keys(left)))
	}

	access, err := l.stores.NodeAccess(l.BackupStore)
	must(t, err)
	_, err = restic.Repository{Access: access}.List(t.Context())
	must(t, err)
	access.Repository = filepath.Join(l.dir, "cluster")
	if _, err := (restic.Repository{Access: access}).List(t.Context()); !restic.Is(err, restic.WrongPassphrase) {
		t.Errorf("the nodes' key on the cluster's state: %v", err)
	}

	// restic check does not notice that a whole snapshot is gone.
	must(t, os.Remove(filepath.Join(l.dir, "volumes", "snapshots", second.ID)))
	wantError(t, l.step(object.BackupVerify), "does not contain "+second.ID[:8]+", the last backup of volume/shop/db")
}

func TestForeignStoreIsLeftAlone(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	l.saveVolume(0)
	before, own := restictest.Files(t, l.dir), l.BackupStore
	for text, store := range map[string]api.BackupStore{
		"has backups of cluster":       {Backup: own.Backup, Cluster: "another", Secret: own.Secret},
		"the passphrase does not open": {Backup: own.Backup, Cluster: own.Cluster, Secret: map[string]string{object.BackupPassphrase: "changed later"}},
	} {
		l.BackupStore = store
		for _, step := range []object.BackupStep{object.BackupOpen, object.BackupFinish, object.BackupVerify} {
			wantError(t, l.step(step), text)
		}
	}
	if !maps.Equal(before, restictest.Files(t, l.dir)) {
		t.Error("the store has changed")
	}
}

func TestShareThatIsNotMounted(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	l.Backup.Spec.Directory.Path, l.Backup.Status.Good = t.TempDir(), time.Now()
	wantError(t, l.step(object.BackupOpen), "Check that it is mounted")
	if made := restictest.Files(t, l.Backup.Spec.Store()); len(made) > 0 {
		t.Errorf("%d files were written to the mount point", len(made))
	}
}

func TestStateThatDoesNotOpenReplacesNothing(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	first := l.saveVolume(0)
	must(t, l.step(object.BackupFinish))
	second := l.saveVolume(0)
	l.format++
	wantError(t, l.step(object.BackupFinish), "cannot be opened")
	l.wantCopies(2, first, second)
	wantError(t, l.step(object.BackupVerify), "If a newer release made it, upgrade the masters")
}

func TestDamagedStoreLosesNoBackup(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	l.Backup.Spec.Cluster = false
	packs := filepath.Join(l.dir, "volumes", "data")
	first := l.saveVolume(0)
	intact := restictest.Files(t, packs)
	second := l.saveVolume(0)
	for file := range restictest.Files(t, packs) {
		if intact[file] == "" {
			must(t, os.Remove(file))
		}
	}
	wantError(t, l.step(object.BackupFinish), "is damaged")
	l.wantCopies(0, first, second)
}

// The leader has cached the directories of a backup before their file in the store was damaged.
func TestCacheHidesNoDamageFromTheRetention(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	l.Backup.Spec.Cluster = false
	packs := filepath.Join(l.dir, "volumes", "data")
	first := l.saveVolume(0)
	intact := restictest.Files(t, packs)
	second := l.saveVolume(0)
	must(t, l.stores.of(l.BackupStore).volumes.Check(t.Context(), false))
	for file, content := range restictest.Files(t, packs) {
		if intact[file] == "" {
			must(t, os.Remove(file)) // it is read-only
			must(t, os.WriteFile(file, make([]byte, len(content)), 0o600))
		}
	}
	err := l.step(object.BackupFinish)
	l.wantCopies(0, first, second)
	wantError(t, err, "is damaged")
}

// If the state cannot be saved, the retention makes room, but keeps what the previous state needs.
func TestFullStoreKeepsWhatTheNewestStateNames(t *testing.T) {
	l := newLeader(t)
	named := l.saveVolume(time.Hour) // so its time does not show that it is older than the state
	must(t, l.step(object.BackupFinish))
	l.saveVolume(time.Hour)
	newest := l.saveVolume(time.Hour)

	program, err := exec.LookPath("restic")
	must(t, err)
	bin := t.TempDir()
	script := `#!/bin/sh
case " $* " in *" backup "*) echo "Fatal: unable to save snapshot: no space left on device" >&2; exit 1;; esac
exec '` + program + `' "$@"`
	must(t, os.WriteFile(filepath.Join(bin, "restic"), []byte(script), 0o700)) //nolint:gosec // it is a program
	t.Setenv("PATH", bin)
	wantError(t, l.step(object.BackupFinish), "is full")
	l.wantCopies(1, named, newest)
}

func TestReaderNeedsNoPassphraseOfTheState(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	forNodes, err := l.stores.NodeAccess(l.BackupStore)
	must(t, err)
	restictest.Init(t, forNodes.Repository, "only volumes") // this adds a key
	saved := l.saveVolume(0)
	must(t, l.step(object.BackupFinish))
	before := restictest.Files(t, l.dir)

	l.Cluster, l.Backup.Spec.Cluster, l.Backup.Spec.ReadOnly = "staging", false, true
	for secret, want := range map[string]string{"only volumes": "only volumes", passphrase: forNodes.Password} {
		l.Secret[object.BackupPassphrase] = secret
		l.wantCopies(0, saved)
		access, err := l.stores.NodeAccess(l.BackupStore)
		if must(t, err); access.Password != want || !access.ReadOnly {
			t.Errorf("with the secret %q, nodes get %+v", secret, access)
		}
		must(t, restic.Repository{Access: access}.Fetch(t.Context(), saved.ID, saved.Volume, filepath.Join(t.TempDir(), "restored"), nil))
	}
	if !maps.Equal(before, restictest.Files(t, l.dir)) {
		t.Error("the store has changed")
	}
	l.Backup.Spec.Directory.Path = t.TempDir()
	_, err = l.stores.Copies(t.Context(), l.BackupStore, false)
	wantError(t, err, "there is no repository")
}

func TestLockPostponesTheRetention(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	l.Backup.Spec.Cluster = false
	first, second := l.saveVolume(0), l.saveVolume(0)
	lock := restictest.Lock(t, filepath.Join(l.dir, "volumes"), "a reader's machine", 1, time.Now())
	if err := l.step(object.BackupFinish); !restic.Is(err, api.BackupRetentionPostponed) {
		t.Errorf("with a lock, the step returned %v", err)
	}
	l.wantCopies(0, first, second)
	must(t, os.Remove(lock))
	must(t, l.step(object.BackupFinish))
	l.wantCopies(0, second)
}
