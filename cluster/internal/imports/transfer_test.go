package imports

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/internal/imagearchive"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

const builtTag = "berth.invalid/web:src-1"

// fleet is a world whose nodes verify, store and serve blobs. It runs in virtual time.
type fleet struct {
	*world
	blobs  sync.Map          // by node and digest
	faults map[string]string // by node: dead, hung, slow or damaged
}

func withFleet(t *testing.T, nodes int, test func(*testing.T, *fleet)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fleet{world: newWorld(t, make([]string, nodes)...), faults: map[string]string{}}
		f.Nodes, f.Agents, f.Now = f, f, time.Now
		test(t, f)
	})
}

func (f *fleet) Ping(ctx context.Context, node string) error {
	switch f.faults[node] {
	case "dead":
		return errors.New("connection refused")
	case "hung":
		<-ctx.Done()
	}
	return ctx.Err()
}

func (f *fleet) Store(ctx context.Context, node string, c object.ImageCopy, sent io.Reader) error {
	if f.faults[node] == "slow" {
		time.Sleep(time.Minute)
	}
	if err := f.Ping(ctx, node); err != nil {
		return err
	}
	for _, b := range c.Sent {
		content, _ := io.ReadAll(io.LimitReader(sent, int64(b.Size)))
		if digest.FromBytes(content).String() != b.Digest {
			return errors.New("a blob is damaged")
		}
		f.blobs.Store(node+b.Digest, content)
	}
	return f.world.Store(ctx, node, c, nil)
}

// OpenBlob shows the fault of a node in the middle of the blob.
func (f *fleet) OpenBlob(ctx context.Context, node string, _ object.ImageRecordSpec, blob string) (io.ReadCloser, error) {
	stored, _ := f.blobs.Load(node + blob)
	content := stored.([]byte)
	if f.faults[node] == "damaged" {
		content = bytes.ReplaceAll(content, []byte("first"), []byte("worst"))
	}
	r, w := io.Pipe()
	go func() {
		w.Write(content[:len(content)/2])
		err := f.Ping(ctx, node)
		if err == nil {
			w.Write(content[len(content)/2:])
		}
		w.CloseWithError(err)
	}()
	return r, nil
}

// build returns an image whose only layer is a text.
func (f *fleet) build(text string) *imagearchive.Archive {
	describe := func(content string) string {
		return fmt.Sprintf(`{"digest":%q,"size":%d}`, digest.FromString(content), len(content))
	}
	config := fmt.Sprintf(`{"rootfs":{"diff_ids":[%q]}}`, digest.FromString(text))
	manifest := fmt.Sprintf(`{"config":%s,"layers":[%s]}`, describe(config), describe(text))
	spec := object.ImageRecordSpec{Digest: digest.FromString(manifest).String(), Import: &object.ImageImport{Tags: []string{builtTag}, MediaType: ocispec.MediaTypeImageManifest}}
	contents := map[object.ImageBlob]string{}
	for _, content := range []string{manifest, config, text} {
		b := object.ImageBlob{Digest: digest.FromString(content).String(), Size: object.Bytes(len(content))}
		contents[b], spec.Import.Blobs = content, append(spec.Import.Blobs, b)
	}
	var file bytes.Buffer
	imagearchive.Stream(&file, spec, func(w io.Writer, b object.ImageBlob) error {
		_, err := io.WriteString(w, contents[b])
		return err
	})
	archive, err := imagearchive.Read(&file, imagearchive.Options{})
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(archive.Close)
	return archive
}

// upload imports a build, and returns its record.
func (f *fleet) upload(q Request, text string) (object.ImageRecordSpec, []object.NodeImages) {
	f.t.Helper()
	archive := f.build(text)
	results, err := f.Import(f.t.Context(), q, archive)
	r := f.State().ImageRecord(q.Namespace, "@"+archive.Images[0].Digest)
	if err != nil || r == nil {
		f.t.Fatalf("the import has failed: %v, %+v", err, results)
	}
	return r.Spec, results
}

func TestImportWaitsOnlyForNodesThatAnswer(t *testing.T) {
	for _, namespace := range []string{"", "default"} {
		for fault, holders := range map[string]int{"dead": 2, "hung": 2, "slow": 3} {
			withFleet(t, 3, func(t *testing.T, f *fleet) {
				f.faults["n2"] = fault
				began := time.Now()
				stored, results := f.upload(Request{Namespace: namespace}, "first")
				if took := time.Since(began); len(stored.Import.Nodes) != holders || fault != "slow" && took > 7*time.Second {
					t.Errorf("with a %s node, it took %s and reached %v", fault, took, stored.Import.Nodes)
				}
				if namespace == "" && len(results) != holders { // clients fail if any node has an error
					t.Errorf("with a %s node, the results are %+v", fault, results)
				}
			})
		}
	}
}

func TestFirstUploadOfABuildWins(t *testing.T) {
	withFleet(t, 1, func(t *testing.T, f *fleet) {
		f.faults["n1"] = "slow"
		q, second, refused := Request{Namespace: "default"}, f.build("second"), make(chan error)
		time.AfterFunc(time.Second, func() {
			_, err := f.Import(t.Context(), q, second)
			refused <- err
		})
		first, _ := f.upload(q, "first")
		if err := <-refused; !object.IsCode(err, object.CodeExists) {
			t.Errorf("a concurrent upload of another build: %v", err)
		}
		f.upload(q, "first")
		q.Replace = true
		replacement, _ := f.upload(q, "second")
		if old := f.State().ImageRecord("default", "@"+first.Digest); len(old.Spec.Import.Tags) > 0 || replacement.Names()[0] != builtTag {
			t.Errorf("the builds are named %v and %v", old.Spec.Names(), replacement.Names())
		}
	})
}

func TestFutureNamespacesShareOneLimit(t *testing.T) {
	w := newWorld(t, "a")
	large := func(name string) []object.ImageBlob {
		return []object.ImageBlob{{Digest: digest.FromString(name).String(), Size: 15 << 30}}
	}
	w.write(func(v *state.Snapshot, c *object.Changeset) {
		Record(v, c, []object.ImageRecordSpec{{Namespace: "pr-1", Digest: image, Import: &object.ImageImport{Blobs: large("a")}}})
	})
	for _, c := range []struct {
		team, layer string
		refused     bool
	}{{"pr-", "a", false}, {"pr-", "b", true}, {"other-", "b", false}} {
		q := Request{Namespace: c.team + "2", MayWrite: func(namespace string) bool { return strings.HasPrefix(namespace, c.team) }}
		if _, err := Missing(w.State(), q, large(c.layer)); (err != nil) != c.refused {
			t.Errorf("%+v: %v", c, err)
		}
	}
	for quota, want := range map[object.Bytes]int{10 << 30: 1, 16 << 30: 0} {
		ns := &object.Namespace{Meta: object.Meta{Kind: object.KindNamespace, Name: "pr-1"}}
		ns.Spec.Quota = &object.Quota{Storage: quota}
		if short := w.State().StorageShortages(state.StorageChanges{After: map[object.Ref]object.Object{ns.Ref(): ns}}); len(short) != want {
			t.Errorf("creating the namespace with a quota of %s: %v", quota.Human(), short)
		}
	}
}

func TestExportContinuesWithAnotherNode(t *testing.T) {
	for _, c := range []struct {
		faults map[string]string
		want   string
	}{
		{map[string]string{"n1": "hung", "n2": "dead"}, ""},
		{map[string]string{"n1": "hung", "n2": "dead", "n3": "dead"}, "no node can deliver"},
		{map[string]string{"n1": "damaged"}, "n1 has sent a damaged blob"},
	} {
		withFleet(t, 3, func(t *testing.T, f *fleet) {
			stored, _ := f.upload(Request{}, "first")
			f.faults = c.faults
			var file bytes.Buffer
			began := time.Now()
			err := f.Export(t.Context(), stored, &file)
			archive, unreadable := imagearchive.Read(&file, imagearchive.Options{})
			if c.want != "" {
				if !strings.Contains(fmt.Sprint(err), c.want) || unreadable == nil {
					t.Errorf("%v: got %v, and reading the archive gave %v", c.faults, err, unreadable)
				}
				return
			}
			if err := errors.Join(err, unreadable); err != nil {
				t.Fatal(err)
			}
			defer archive.Close()
			if took := time.Since(began); archive.Images[0].Digest != stored.Digest || took > 6*time.Second {
				t.Errorf("got %s after %s, want %s", archive.Images[0].Digest, took, stored.Digest)
			}
		})
	}
}

func TestLostImageIsRestoredWhenItsStoreReturns(t *testing.T) {
	for full, other := range map[string]string{"n1": "n2", "n2": "n1"} {
		withFleet(t, 2, func(t *testing.T, f *fleet) {
			stored, _ := f.upload(Request{Namespace: "default"}, "first")
			var file bytes.Buffer
			f.Export(t.Context(), stored, &file)
			f.write(func(_ *state.Snapshot, c *object.Changeset) {
				job := &object.Job{Meta: object.Meta{Kind: object.KindJob, Namespace: "default", Name: "nightly"}}
				job.Spec.Pod.Containers = []object.Container{{Name: "web", Image: builtTag}}
				job.Spec.Pod.Images = map[string]string{builtTag: stored.Digest}
				c.Create(job)
				c.Create(&object.Backup{Meta: object.Meta{Kind: object.KindBackup, Namespace: "default", Name: "all"}, Spec: object.BackupSpec{Cluster: true, Images: true}})
			})
			f.full = full
			for _, node := range []string{"n1", "n2"} {
				f.report(node, func(s *object.NodeStatus) { s.Images = nil })
			}

			back := time.Now().Add(10 * time.Minute)
			ctx, cancel := context.WithDeadline(t.Context(), back.Add(2*maxRestoreDelay))
			defer cancel()
			f.Restore(ctx, func(_ context.Context, _ *object.Backup, _ object.ImageRecordSpec, w io.Writer) error {
				if time.Now().Before(back) {
					return errors.New("the store is down")
				}
				_, err := w.Write(file.Bytes())
				return err
			})
			var events []string
			for e := range state.All[*object.Event](f.State(), object.KindEvent) {
				events = append(events, e.Spec.Message)
			}
			slices.Sort(events)
			if len(events) != 2 || !strings.HasSuffix(events[0], "the store is down") || !strings.HasSuffix(events[1], "restored on node "+other) {
				t.Errorf("the events are %q", events)
			}
			if !HasCopy(f.State(), f.State().ImageRecord("default", "@"+stored.Digest)) {
				t.Error("no node has the image")
			}
		})
	}
}
