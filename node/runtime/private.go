package runtime

import (
	"context"
	"fmt"

	"github.com/containerd/containerd/v2/core/content"
	"github.com/containerd/errdefs"
	"github.com/opencontainers/go-digest"

	"github.com/berthdev/berth/node/runtime/container"
)

// A private image is one that only some namespaces may use. The labels that say so are on the blob of its manifest or
// index, so they apply under every name, and last as long as the content.
const (
	labelPrivate  = "berth.dev/private"    // "NAMESPACE,REPOSITORY" through which it came to the node
	labelUsableBy = "berth.dev/usable-by." // followed by a namespace that may use it
)

// restrictImage lets a namespace use an image, and excludes all namespaces for which it was not called. Call it when
// the manifest is stored and before the image gets its first name: an image that has a name and is not private stays
// available to all, so that no namespace can take it from the others.
func (r *Runtime) restrictImage(ctx context.Context, image digest.Digest, namespace string) error {
	if err := r.markPrivate(ctx, image, namespace, ""); err != nil {
		return err
	}
	return r.labelBlob(ctx, image, labelUsableBy+namespace, "true")
}

// shareImage makes an image available to all namespaces.
func (r *Runtime) shareImage(ctx context.Context, image digest.Digest) error {
	r.restricting.Lock()
	defer r.restricting.Unlock()
	return r.labelBlob(ctx, image, labelPrivate, "")
}

// markPrivate makes an image private unless it has a name already. It lets no namespace use the image yet.
func (r *Runtime) markPrivate(ctx context.Context, image digest.Digest, namespace, repository string) error {
	r.restricting.Lock()
	defer r.restricting.Unlock()
	info, err := r.client.ContentStore().Info(ctx, image)
	if err != nil || info.Labels[labelPrivate] != "" {
		return err
	}
	named, err := r.client.ImageService().List(ctx, fmt.Sprintf("target.digest==%q", image))
	if err != nil || len(named) > 0 {
		return err
	}
	return r.labelBlob(ctx, image, labelPrivate, namespace+","+repository)
}

// labelBlob sets a label of a blob. An empty value removes it.
func (r *Runtime) labelBlob(ctx context.Context, blob digest.Digest, key, value string) error {
	_, err := r.client.ContentStore().Update(ctx, content.Info{Digest: blob, Labels: map[string]string{key: value}}, "labels."+key)
	return err
}

func mayUse(image content.Info, namespace string) bool {
	return namespace == "" || image.Labels[labelPrivate] == "" || image.Labels[labelUsableBy+namespace] != ""
}

// checkAccess returns the error of an absent image if a namespace may not use it.
func (r *Runtime) checkAccess(ctx context.Context, ref string, image digest.Digest, namespace string) error {
	info, err := r.client.ContentStore().Info(ctx, image)
	if err != nil && !errdefs.IsNotFound(err) {
		return r.unavailable(err)
	}
	if err != nil || !mayUse(info, namespace) {
		return &container.ImageError{Ref: ref, Fault: container.ImageAbsent,
			Hint: fmt.Sprintf(`namespace %s has to get it itself: import it, or set pull = "missing" and a registry_secret`, namespace)}
	}
	return nil
}
