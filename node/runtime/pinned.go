package runtime

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/node/runtime/container"
	containerd "github.com/containerd/containerd/v2/client"
	"github.com/containerd/containerd/v2/core/images"
	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// An image that a plan has pinned has an additional name on the node, repository@digest. Containers
// are started by that name, since the tag may move to another image. Imported images get both
// names, since after a tag has moved they cannot be downloaded.

// taggedAs returns the name without the digest, if the reference has both a tag and a digest.
func taggedAs(ref string) string {
	n, err := reference.ParseNormalizedNamed(ref)
	if err != nil {
		return ""
	}
	if t, ok := n.(reference.Tagged); ok {
		return reference.TrimNamed(n).Name() + ":" + t.Tag()
	}
	return ""
}

// byContent finds an image with the digest of name that was imported, or pulled from the same repository, and adds
// this name. It returns a not found error if there is none.
func (r *Runtime) byContent(ctx context.Context, name string) (containerd.Image, error) {
	_, digest, pinned := strings.Cut(name, "@")
	if !pinned {
		return nil, fmt.Errorf("image %s: %w", name, errdefs.ErrNotFound)
	}
	list, err := r.client.ImageService().List(ctx, fmt.Sprintf("target.digest==%q", digest))
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(list, func(img images.Image) bool { return provides(img, name, list) })
	if at < 0 {
		return nil, fmt.Errorf("image %s: %w", name, errdefs.ErrNotFound)
	}
	named := images.Image{Name: name, Target: list[at].Target, Labels: map[string]string{labelUsed: now()}}
	if list[at].Labels[labelOfNamespace] != "" {
		named.Labels[labelOfNamespace] = "true"
	} else if isPulled(list[at], list) {
		named.Labels[labelPulled] = "true"
	}
	if _, err := r.client.ImageService().Create(ctx, named); err != nil && !errdefs.IsAlreadyExists(err) {
		return nil, err
	}
	return r.client.GetImage(ctx, name)
}

// provides reports whether a stored image may serve a name with its digest.
func provides(img images.Image, name string, store []images.Image) bool {
	return !isPulled(img, store) || byDigest(img.Name, img.Target) == name
}

// refuseNamespaceImport returns the error of an absent image if only imports into namespaces provide it.
func (r *Runtime) refuseNamespaceImport(ctx context.Context, ref string, img containerd.Image) error {
	list, err := r.client.ImageService().List(ctx, fmt.Sprintf("target.digest==%q", img.Target().Digest))
	if err != nil {
		return r.unavailable(err)
	}
	info, err := r.client.ContentStore().Info(ctx, img.Target().Digest)
	if err != nil {
		return r.unavailable(err)
	}
	for _, x := range list {
		privateImport := info.Labels[labelPrivate] != "" && !isPulled(x, list) // format 4 did not set labelOfNamespace
		if x.Labels[labelOfNamespace] == "" && !privateImport && provides(x, img.Name(), list) {
			return nil
		}
	}
	return &container.ImageError{Ref: ref, Fault: container.ImageAbsent,
		Hint: "a pod with access to its node has to name the import of a namespace by its digest"}
}

// name adds a name to an image, unless another image has it.
func (r *Runtime) name(ctx context.Context, name string, target ocispec.Descriptor) error {
	_, err := r.client.ImageService().Create(ctx, images.Image{Name: name, Target: target, Labels: map[string]string{labelUsed: now()}})
	if errdefs.IsAlreadyExists(err) {
		return nil
	}
	return err
}

// byDigest returns the name of an image with its digest.
func byDigest(name string, target ocispec.Descriptor) string {
	named, err := reference.ParseNormalizedNamed(referenceOf(name))
	if err != nil {
		return name
	}
	return reference.TrimNamed(named).Name() + "@" + target.Digest.String()
}

// explainTag adds to the error about a missing pinned image which other image the node has under
// its tag, since users see the tag in the list of images.
func (r *Runtime) explainTag(ctx context.Context, namespace, ref string, e *container.ImageError) *container.ImageError {
	_, wanted, pinned := strings.Cut(ref, "@")
	tag := taggedAs(ref)
	if !pinned || tag == "" {
		return e
	}
	img, err := r.imageIn(ctx, namespace, tag)
	if err != nil || img.Target().Digest.String() == wanted {
		return e
	}
	e.Hint = fmt.Sprintf("This node has %s as %s, but %s was pinned. Import or push that content again, or pin the current one: berth plan restart NAME", tag, img.Target().Digest, wanted)
	return e
}

// withoutDigestNames removes the names by digest of images that have another name in the same
// repository.
func withoutDigestNames(list []images.Image) []images.Image {
	tagged := map[string]bool{}
	for _, img := range list {
		if !strings.Contains(img.Name, "@") {
			tagged[byDigest(img.Name, img.Target)] = true
		}
	}
	var out []images.Image
	for _, img := range list {
		if !tagged[strings.TrimSuffix(img.Name, keptSuffix)] {
			out = append(out, img)
		}
	}
	return out
}
