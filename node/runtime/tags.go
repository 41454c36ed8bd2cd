package runtime

import (
	"context"
	"fmt"
	"slices"
	"strings"

	containerd "github.com/containerd/containerd/v2/client"
	"github.com/containerd/containerd/v2/core/images"
	"github.com/containerd/errdefs"
)

// A plain tag in the store applies to all namespaces, so pods never write one. A tag that a pod pulls is stored as
// TAG#NAMESPACE, which no valid reference can name. A pull by digest stores no tag, because the registry has not
// confirmed it.
const namespaceSeparator = "#"

// nameIn returns the name under which the store keeps what a namespace has pulled by a reference.
func nameIn(namespace, ref string) string {
	if namespace == "" || strings.Contains(ref, "@") {
		return ref
	}
	return ref + namespaceSeparator + namespace
}

// referenceOf is the inverse of nameIn.
func referenceOf(name string) string {
	ref, _, _ := strings.Cut(name, namespaceSeparator)
	return ref
}

// imageIn returns the image that a complete reference means in a namespace.
func (r *Runtime) imageIn(ctx context.Context, namespace, ref string) (containerd.Image, error) {
	own := nameIn(namespace, ref)
	img, err := r.client.GetImage(ctx, own)
	if !errdefs.IsNotFound(err) {
		return img, err
	}
	if own == ref {
		return r.byContent(ctx, ref)
	}
	if img, err = r.client.GetImage(ctx, ref); err != nil {
		return nil, err
	}
	same, err := r.client.ImageService().List(ctx, fmt.Sprintf("target.digest==%q", img.Target().Digest))
	if err != nil {
		return nil, err
	}
	if isAliasOfPull(img.Metadata(), same) {
		return nil, fmt.Errorf("image %s: %w", ref, errdefs.ErrNotFound)
	}
	return img, nil
}

// isPulled reports whether a name in the store comes from the pull of a pod, and not from an import.
func isPulled(img images.Image, store []images.Image) bool {
	return img.Labels[labelPulled] != "" || isAliasOfPull(img, store)
}

// isAliasOfPull reports whether a name was added to an image after it had been pulled by its digest. Releases before
// format 5 did that with whichever tag the pod had named.
func isAliasOfPull(img images.Image, store []images.Image) bool {
	if img.Labels[labelPulled] != "" || img.Labels[labelImported] != "" {
		return false
	}
	name := byDigest(img.Name, img.Target)
	return slices.ContainsFunc(store, func(x images.Image) bool { return x.Name == name && x.Labels[labelPulled] != "" })
}

// forgetPulledTags removes what namespaces have pulled under some tags, so that an import takes its place.
func (r *Runtime) forgetPulledTags(ctx context.Context, tags ...string) error {
	store := r.client.ImageService()
	list, err := store.List(ctx)
	if err != nil {
		return err
	}
	for _, img := range list {
		if ref := referenceOf(img.Name); ref != img.Name && slices.Contains(tags, ref) {
			if err := store.Delete(ctx, img.Name); err != nil && !errdefs.IsNotFound(err) {
				return err
			}
		}
	}
	return nil
}
