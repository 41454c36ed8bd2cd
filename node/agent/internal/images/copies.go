package images

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

// mostSpare limits the tenth of its disk that a node does not use for copies of pulled images.
const mostSpare = 2 << 30

// storeImport stores an image. It reads the blobs in c.Sent from sent, and the others from peers. d may be nil.
func (m *Manager) storeImport(ctx context.Context, c object.ImageCopy, sent io.Reader, d *download) error {
	record, peers := c.Image.Import, m.newImagePeers(c, d)
	image := container.Import{Repository: record.Repository, MediaType: record.MediaType, Namespace: c.Image.Namespace, Pulled: c.Pulled, Unpack: c.Unpack}
	if image.Namespace == "" { // a tag on the node applies to all namespaces
		image.Tags = record.Tags
	}
	unpacked := map[string]int64{}
	for _, b := range record.Blobs {
		if c.Unpack {
			unpacked[b.Digest] = int64(b.Unpacked)
		}
		image.Blobs = append(image.Blobs, container.Blob{Digest: b.Digest, Size: int64(b.Size)})
	}
	reserve := m.cfg.MinDisk // with less, pods would be evicted
	isPrecaution := c.Pulled && !c.Unpack
	if _, capacity, err := m.cfg.Disk(); err == nil && isPrecaution {
		reserve += min(int64(capacity)/10, mostSpare)
	}
	image.Fetch = func(b container.Blob, write func(io.Reader) error) error {
		reserve += unpacked[b.Digest]
		if free, _, err := m.cfg.Disk(); err == nil && int64(free) < b.Size+reserve {
			return &container.ImageError{Ref: c.Image.Names()[0], Fault: container.ImageNoSpace, Hint: roomHint(c.Image.Namespace),
				Err: fmt.Errorf("%s are free, and %s are needed", free.Human(), object.Bytes(b.Size+reserve).Human())}
		}
		at := slices.IndexFunc(c.Sent, func(x object.ImageBlob) bool { return x.Digest == b.Digest })
		if at < 0 {
			return peers.fetch(ctx, b, write)
		}
		present := object.ImageImport{Blobs: c.Sent[:at]}
		c.Sent = c.Sent[at+1:]
		if _, err := io.CopyN(io.Discard, sent, int64(present.Size())); err != nil {
			return err
		}
		content := io.LimitReader(sent, b.Size)
		if err := write(content); err != nil {
			return err
		}
		_, err := io.Copy(io.Discard, content) // another request may have stored it meanwhile
		return err
	}
	if err := m.cfg.Store.StoreImage(ctx, image); err != nil {
		return err
	}
	m.announceImages(ctx)
	return nil
}

// repairImport replaces a damaged blob of an image by the copy of a peer.
func (m *Manager) repairImport(ctx context.Context, namespace, image, blob string) {
	ctx, cancel := context.WithTimeout(ctx, time.Hour)
	defer cancel()
	m.cfg.Reporter.ReportEvent(object.NodeEvent{Reason: "image_damaged", Message: fmt.Sprintf("the disk has damaged blob %s of an imported image", blob)})
	var err error
	if blob == image { // its labels keep the other blobs, and say who may use them
		err = m.cfg.Store.DropImage(ctx, image, "")
	} else {
		err = m.cfg.Store.DropBlob(ctx, blob)
	}
	var c object.ImageCopy
	if err == nil {
		c, err = m.cfg.Sources.ImageSource(ctx, namespace, "@"+image)
	}
	if err == nil {
		err = m.storeImport(ctx, c, nil, nil)
	}
	if err != nil {
		m.cfg.Log.Warn("cannot repair an imported image", "image", image, "error", err)
	}
}

// roomHint says how to make room for an image of a namespace, which is empty for the whole cluster.
func roomHint(namespace string) string {
	remove := "berth image remove NAME"
	if namespace != "" {
		remove = "berth image remove -n " + namespace + " NAME"
	}
	return "Free space in the node's data directory, or extend its disk. You can also list the images with " +
		"berth get image_records, and delete those that you no longer need: " + remove
}
