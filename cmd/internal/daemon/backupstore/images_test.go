package backupstore

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/daemon/restic/restictest"
)

func imageNamed(letter string) object.ImageRecordSpec {
	digest := "sha256:" + strings.Repeat(letter, 64)
	return object.ImageRecordSpec{Digest: digest, Import: &object.ImageImport{Repository: letter, Blobs: []object.ImageBlob{{Digest: digest, Size: 1}}}}
}

// runImages replaces the state by deployments without pods, and an unused image.
func (l *leader) runImages(letters ...string) {
	l.objects = []object.Object{object.NewImageRecord(imageNamed("f"), time.Now())}
	for _, letter := range letters {
		d := &object.Deployment{Meta: object.Meta{Kind: object.KindDeployment, Namespace: "shop", Name: letter}}
		d.Spec.Pod.Containers = []object.Container{{Name: "main", Image: imageNamed(letter).Names()[0]}}
		l.objects = append(l.objects, d, object.NewImageRecord(imageNamed(letter), time.Now()))
	}
}

func TestImagesStayAsLongAsTheirStates(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	restictest.Init(t, filepath.Join(l.dir, "images"), passphrase)
	l.Backup.Spec.Images, l.Backup.Spec.Keep.Last = true, 2
	var read []string
	l.WriteImage = func(_ context.Context, image object.ImageRecordSpec, w io.Writer) error {
		name := image.Import.Repository
		read = append(read, name)
		_, err := io.WriteString(w, "archive of "+name)
		if name == "0" {
			return &object.Error{Code: object.CodeNotFound, Message: "its node is lost"}
		}
		return err
	}

	l.runImages("0", "a", "b")
	wantError(t, l.step(object.BackupFinish), "the state was saved, but not 1 of its 3 images: its node is lost")
	wantError(t, l.step(object.BackupVerify), "does not contain the image 0@")
	l.runImages("b")
	must(t, l.step(object.BackupFinish))
	l.runImages()
	must(t, l.step(object.BackupFinish))
	if !slices.Equal(read, []string{"0", "a", "b"}) {
		t.Errorf("three runs have read the images %v", read)
	}
	for letter, want := range map[string]string{"a": "", "b": "archive of b"} {
		var got strings.Builder
		if err := l.stores.ReadImage(t.Context(), l.BackupStore, imageNamed(letter), &got); got.String() != want || (err != nil) != (want == "") {
			t.Errorf("the store has %q of the image %s (%v), want %q", got.String(), letter, err, want)
		}
	}

	for pack, content := range restictest.Files(t, filepath.Join(l.dir, "images", "data")) {
		must(t, os.Remove(pack))
		must(t, os.WriteFile(pack, append([]byte{^content[0]}, content[1:]...), 0o600))
	}
	wantError(t, l.step(object.BackupVerify), "is damaged")
}

func TestStateIsVerifiedWithTheImagesThatItWasSavedWith(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	l.runImages("a")
	must(t, l.step(object.BackupFinish))
	l.Backup.Spec.Images = true
	must(t, l.step(object.BackupVerify))
}
