package runtime

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/node/runtime/container"
	containerd "github.com/containerd/containerd/v2/client"
	"github.com/containerd/containerd/v2/core/content"
	"github.com/containerd/containerd/v2/core/images"
	"github.com/containerd/containerd/v2/core/leases"
	"github.com/containerd/errdefs"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// labelImported marks the blobs of imported images, and the names that keep them. Other nodes may read only such blobs.
const labelImported = "berth.dev/imported"

// labelOfNamespace marks the names of an image that only an import into a namespace has brought.
const labelOfNamespace = "berth.dev/of-namespace"

// StoreImage stores a copy of an imported image. The image gets its names last, so a failure changes nothing.
func (r *Runtime) StoreImage(ctx context.Context, image container.Import) error {
	root := ocispec.Descriptor{MediaType: image.MediaType, Digest: digest.Digest(image.Blobs[0].Digest), Size: image.Blobs[0].Size}
	name := image.Repository + "@" + root.Digest.String()
	err := r.withLease(r.ns(ctx), func(ctx context.Context, lease leases.Lease) error {
		references := content.Info{Digest: root.Digest, Labels: map[string]string{}}
		var fields []string
		for _, b := range image.Blobs {
			if err := r.storeBlob(ctx, lease, b, image); err != nil {
				return err
			}
			key := "containerd.io/gc.ref.content." + shortHash(b.Digest)
			references.Labels[key], fields = b.Digest, append(fields, "labels."+key)
		}
		if _, err := r.client.ContentStore().Update(ctx, references, fields...); err != nil {
			return err
		}
		return r.publish(ctx, image, images.Image{Name: name, Target: root, Labels: map[string]string{labelUsed: now(), labelImported: "true"}})
	})
	if _, explained := errors.AsType[*container.ImageError](err); err != nil && !explained && noSpace(err) {
		return withoutSpace(name, err)
	}
	return err
}

// withLease protects what do stores from garbage collection, and then deletes all that no image refers to.
func (r *Runtime) withLease(ctx context.Context, do func(context.Context, leases.Lease) error) error {
	lease, err := r.client.LeasesService().Create(ctx, leases.WithRandomID(), leases.WithExpiration(24*time.Hour))
	if err != nil {
		return r.unavailable(err)
	}
	err = do(leases.WithLease(ctx, lease.ID), lease)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	return cmp.Or(err, r.client.LeasesService().Delete(ctx, lease, leases.SynchronousDelete))
}

func (r *Runtime) storeBlob(ctx context.Context, lease leases.Lease, b container.Blob, image container.Import) error {
	store, blob := r.client.ContentStore(), ocispec.Descriptor{Digest: digest.Digest(b.Digest), Size: b.Size}
	if err := r.client.LeasesService().AddResource(ctx, lease, leases.Resource{ID: b.Digest, Type: "content"}); err != nil {
		return err
	}
	_, err := store.Info(ctx, blob.Digest)
	if errdefs.IsNotFound(err) {
		err = image.Fetch(b, func(from io.Reader) error {
			ref := "import-" + rand.Text()
			err := content.WriteBlob(ctx, store, ref, io.LimitReader(from, b.Size), blob)
			if err == nil {
				return nil
			}
			_ = store.Abort(ctx, ref) // otherwise it goes with the lease
			switch {
			case errdefs.IsFailedPrecondition(err):
				return container.ErrDamagedBlob
			case noSpace(err):
				return withoutSpace(image.Repository, err)
			}
			return err
		})
	}
	if err != nil {
		return err
	}
	return r.labelBlob(ctx, blob.Digest, labelImported, "true")
}

// publish makes a stored image available under its names.
func (r *Runtime) publish(ctx context.Context, image container.Import, img images.Image) (err error) {
	if image.Unpack {
		unnamed := containerd.NewImage(r.client, img)
		r.forget(unnamed) // its snapshots may have been deleted since
		if _, err := r.imageConfig(ctx, unnamed); err != nil {
			return err
		}
	}
	switch {
	case image.Pulled:
		img.Name += keptSuffix
		img.Labels[labelPulled] = "true"
		err = r.markPrivate(ctx, img.Target.Digest, image.Namespace, image.Repository)
		if err == nil {
			err = r.restrictImage(ctx, img.Target.Digest, image.Namespace)
		}
	case image.Namespace == "":
		err = r.shareImage(ctx, img.Target.Digest)
	default:
		img.Name += namespaceSeparator + image.Namespace // its archive may claim any repository
		img.Labels[labelOfNamespace] = "true"
		err = r.restrictImage(ctx, img.Target.Digest, image.Namespace)
	}
	for _, img.Name = range append([]string{img.Name}, image.Tags...) {
		if err != nil {
			break
		}
		if _, err = r.client.ImageService().Create(ctx, img); errdefs.IsAlreadyExists(err) {
			_, err = r.client.ImageService().Update(ctx, img, "target", "labels")
		}
	}
	if err != nil {
		return err
	}
	return r.forgetPulledTags(ctx, image.Tags...)
}

// SendBlob writes a blob of an imported image to w. It returns container.ErrDamagedBlob if the disk has changed it.
func (r *Runtime) SendBlob(ctx context.Context, blob string, w io.Writer) error {
	ctx = r.ns(ctx)
	info, err := r.client.ContentStore().Info(ctx, digest.Digest(blob))
	if errdefs.IsNotFound(err) || err == nil && info.Labels[labelImported] == "" {
		return errors.New("it has no copy")
	}
	if err != nil {
		return r.unavailable(err)
	}
	data, err := r.client.ContentStore().ReaderAt(ctx, ocispec.Descriptor{Digest: info.Digest})
	if err != nil {
		return err
	}
	defer data.Close()
	sum := info.Digest.Verifier()
	_, err = io.CopyBuffer(io.MultiWriter(sum, w), content.NewReader(data), make([]byte, 1<<20)) // each read is a call to containerd
	if err == nil && !sum.Verified() {
		return container.ErrDamagedBlob
	}
	return err
}

// DropBlob deletes a damaged blob, so that StoreImage fetches it again.
func (r *Runtime) DropBlob(ctx context.Context, blob string) error {
	return r.withLease(r.ns(ctx), func(ctx context.Context, _ leases.Lease) error { // its end deletes the file
		return r.client.ContentStore().Delete(ctx, digest.Digest(blob))
	})
}

// DropImage deletes an image under all its names. A namespace can delete only an image that no other may use.
func (r *Runtime) DropImage(ctx context.Context, image, namespace string) error {
	ctx = r.ns(ctx)
	list, err := r.client.ImageService().List(ctx, fmt.Sprintf("target.digest==%q", image))
	if err != nil || len(list) == 0 {
		return err
	}
	if namespace != "" {
		if err := r.labelBlob(ctx, digest.Digest(image), labelUsableBy+namespace, ""); err != nil {
			return err
		}
		info, err := r.client.ContentStore().Info(ctx, digest.Digest(image))
		hasUser := slices.ContainsFunc(slices.Collect(maps.Keys(info.Labels)), func(key string) bool { return strings.HasPrefix(key, labelUsableBy) })
		if err != nil || hasUser || info.Labels[labelPrivate] == "" {
			return err
		}
	}
	for _, img := range list {
		r.forget(containerd.NewImage(r.client, img))
		if err := r.client.ImageService().Delete(ctx, img.Name, images.SynchronousDelete()); err != nil && !errdefs.IsNotFound(err) {
			return err
		}
	}
	return nil
}
