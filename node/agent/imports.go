package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

// Imports stores the copies of imported images; package runtime implements it.
type Imports interface {
	// StoreImage stores an image completely, or changes nothing.
	StoreImage(ctx context.Context, image container.Import) error
	// DropImage deletes an image that was imported into a namespace, which is empty for the whole cluster.
	DropImage(ctx context.Context, digest, namespace string) error
	// SendBlob writes a blob of an imported image to w, and returns container.ErrDamagedBlob if that was not its content.
	SendBlob(ctx context.Context, digest string, w io.Writer) error
	// DropBlob deletes a blob.
	DropBlob(ctx context.Context, digest string) error
}

// ImageSources finds imported images; package cluster/client implements it.
type ImageSources interface {
	// ImageSource returns the nodes that have an image of a namespace, or CodeNotFound if it was not imported.
	ImageSource(ctx context.Context, namespace, image string) (object.ImageCopy, error)
	// OpenBlob reads a blob from a node through a master.
	OpenBlob(ctx context.Context, node, digest string, query url.Values) (io.ReadCloser, error)
}

// sourceTime is how long a pull waits for the masters to say whether its image was imported.
const sourceTime = 5 * time.Second

// fetchImport gets an image from other nodes if it was imported. It returns false if the registry has to be asked, which
// must also work while the masters do not answer.
func (a *Agent) fetchImport(ctx context.Context, p container.Pull, d *download) (done bool, err error) {
	if a.cfg.Imports == nil || p.Policy == container.PullAlways && !strings.Contains(p.Ref, "@") {
		return false, nil
	}
	asking, cancel := context.WithTimeout(ctx, sourceTime)
	defer cancel()
	scope := p.Namespace
	if p.SkipNamespaceImports {
		scope = ""
	}
	c, unknown := a.cfg.ImageSources.ImageSource(asking, scope, p.Ref)
	if unknown != nil && p.Policy != container.PullNever {
		return false, nil
	}
	p.Policy = container.PullNever
	if _, err := a.pull(ctx, p); !container.IsImageFault(err, container.ImageAbsent) || object.IsCode(unknown, object.CodeNotFound) {
		return true, err // another pod may have fetched it
	}
	if unknown != nil {
		return true, unknown
	}
	c.Unpack = true
	err = a.storeImport(ctx, c, nil, d)
	if e, ok := errors.AsType[*object.Error](err); ok {
		err = &container.ImageError{Ref: p.Ref, Fault: container.ImageNoCopy, Err: errors.New(e.Message), Hint: e.Hint}
	}
	return true, err
}

// storeImport stores an image. It reads the blobs in c.Sent from sent, and the others from peers. d may be nil.
func (a *Agent) storeImport(ctx context.Context, c object.ImageCopy, sent io.Reader, d *download) error {
	record, peers := c.Image.Import, a.newImagePeers(c, d)
	image := container.Import{Repository: record.Repository, MediaType: record.MediaType, Namespace: c.Image.Namespace, Unpack: c.Unpack}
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
	reserve := a.cfg.MinDisk // with less, pods would be evicted
	image.Fetch = func(b container.Blob, write func(io.Reader) error) error {
		reserve += unpacked[b.Digest]
		if disk, err := diskAt(a.cfg.Dir); err == nil && int64(disk.Free) < b.Size+reserve {
			return &container.ImageError{Ref: c.Image.Names()[0], Fault: container.ImageNoSpace, Hint: "Free space in the node's data directory, or extend its disk.",
				Err: fmt.Errorf("%s are free, and %s are needed", disk.Free.Human(), object.Bytes(b.Size+reserve).Human())}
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
	if err := a.cfg.Imports.StoreImage(ctx, image); err != nil {
		return err
	}
	a.announceImages(ctx)
	return nil
}

func (a *Agent) receiveImport(w http.ResponseWriter, r *http.Request) {
	var c object.ImageCopy
	head := json.NewDecoder(r.Body)
	if err := head.Decode(&c); err != nil || c.Image.Import == nil || len(c.Image.Import.Blobs) == 0 {
		fail(w, object.Errorf(object.CodeInvalid, object.Ref{}, "the request does not describe an imported image"))
		return
	}
	err := a.storeImport(r.Context(), c, io.MultiReader(head.Buffered(), r.Body), nil)
	_, _ = io.Copy(io.Discard, r.Body) // or the master would see a reset instead of the answer
	if err != nil {
		fail(w, err)
		return
	}
	a.log.Info("images imported", "names", c.Image.Names(), "namespace", c.Image.Namespace)
	answer(w, http.StatusOK, object.NodeImages{Node: a.cfg.Node})
}

func (a *Agent) dropImport(w http.ResponseWriter, r *http.Request) {
	if err := a.cfg.Imports.DropImage(r.Context(), r.PathValue("digest"), r.URL.Query().Get("namespace")); err != nil {
		fail(w, err)
		return
	}
	a.announceImages(r.Context())
	answer(w, http.StatusOK, object.NodeImages{Node: a.cfg.Node})
}

// serveBlob sends a blob to another node or to a master. TLS has verified their certificates.
func (a *Agent) serveBlob(w http.ResponseWriter, r *http.Request) {
	blob, out := r.PathValue("digest"), &begun{w: w}
	if r.TLS == nil || len(r.TLS.PeerCertificates) == 0 || !object.IsDigest(blob) {
		fail(w, object.Errorf(object.CodeForbidden, object.Ref{}, "reading a blob requires its digest and a certificate of the cluster"))
		return
	}
	err := a.cfg.Imports.SendBlob(r.Context(), blob, out)
	switch {
	case errors.Is(err, container.ErrDamagedBlob):
		_ = http.NewResponseController(w).Flush() // the receiver finds the damage, too
		a.repairImport(context.WithoutCancel(r.Context()), r.URL.Query().Get("namespace"), r.URL.Query().Get("image"), blob)
	case err != nil && !out.yes:
		fail(w, object.Errorf(object.CodeNotFound, object.Ref{}, "%w", err))
	}
}

// repairImport replaces a damaged blob of an image by the copy of a peer.
func (a *Agent) repairImport(ctx context.Context, namespace, image, blob string) {
	ctx, cancel := context.WithTimeout(ctx, time.Hour)
	defer cancel()
	a.reports.addEvent(object.NodeEvent{Reason: "image_damaged", Message: fmt.Sprintf("the disk has damaged blob %s of an imported image", blob)})
	var err error
	if blob == image { // its labels keep the other blobs, and say who may use them
		err = a.cfg.Imports.DropImage(ctx, image, "")
	} else {
		err = a.cfg.Imports.DropBlob(ctx, blob)
	}
	var c object.ImageCopy
	if err == nil {
		c, err = a.cfg.ImageSources.ImageSource(ctx, namespace, "@"+image)
	}
	if err == nil {
		err = a.storeImport(ctx, c, nil, nil)
	}
	if err != nil {
		a.log.Warn("cannot repair an imported image", "image", image, "error", err)
	}
}
