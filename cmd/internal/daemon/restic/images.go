package restic

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// ImageKey identifies the blobs of an image in their order. Its digest does not, because two imports of one index may have
// different platforms. Stores depend on this function.
func ImageKey(image object.ImageRecordSpec) string {
	sum := sha256.New()
	for _, b := range image.Import.Blobs {
		sum.Write([]byte(b.Digest + "\n"))
	}
	return hex.EncodeToString(sum.Sum(nil)[:16])
}

// SaveImage backs up the archive of an image as a dump, so that it needs no room on this machine.
func (r Repository) SaveImage(ctx context.Context, image object.ImageRecordSpec, write func(context.Context, io.Writer) error) (object.BackupCopy, error) {
	return r.saveStream(ctx, Snapshot{Image: ImageKey(image), imageName: image.Names()[0]}, SaveOptions{Time: time.Now()}, write)
}

// ReadImage writes the archive of an image. It takes no lock, so it may fail while the repository is pruned.
func (r Repository) ReadImage(ctx context.Context, image object.ImageRecordSpec, w io.Writer) error {
	found, err := r.snapshots(ctx, "--tag", tagImage+"="+ImageKey(image))
	if err != nil {
		return err
	}
	for _, s := range found {
		if !s.Early {
			return r.run(ctx, command{args: []string{"dump", "--no-lock", s.ID, "/" + dumpFile}, data: w})
		}
	}
	return &object.Error{Code: object.CodeNotFound, Reason: NoCopy, Message: r.Access.Repository + " has no backup of the image", Hint: "Build or import it again."}
}
