package runtime

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	goruntime "runtime"
	"slices"
	"strings"
	"time"

	containerd "github.com/containerd/containerd/v2/client"
	"github.com/containerd/containerd/v2/core/content"
	"github.com/containerd/containerd/v2/core/images"
	"github.com/containerd/containerd/v2/core/remotes/docker"
	remoteerrors "github.com/containerd/containerd/v2/core/remotes/errors"
	"github.com/containerd/containerd/v2/pkg/archive/compression"
	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/identity"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/node/runtime/container"
)

const (
	labelUsed    = "berth.dev/used"   // of an image: when it was last used, RFC 3339
	labelPulled  = "berth.dev/pulled" // of an image that came from a registry
	usedInterval = time.Hour          // how often labelUsed is updated
)

// imageConfig has what is needed of an image to start a container.
type imageConfig struct {
	chain  string // key of the snapshot with all its layers
	config ocispec.ImageConfig
}

// NormalizeImage returns the complete form of a reference, as docker does: "shop/web:1" becomes
// "docker.io/shop/web:1", "nginx" becomes "docker.io/library/nginx:latest".
func NormalizeImage(ref string) (string, error) {
	n, err := reference.ParseDockerRef(ref)
	if err != nil {
		return "", &container.ImageError{Ref: ref, Fault: container.ImageInvalid, Err: err,
			Hint: "write registry/repository:tag, or repository@sha256:… to pin the content"}
	}
	return n.String(), nil
}

// PullImage makes sure that an image is on the node and unpacked. With policy "never" it contacts
// no registry, and with "missing" only if the image is not on the node. For a reference with a
// digest, the tag does not count. Failures are *container.ImageError, or
// *container.UnavailableError if containerd does not answer.
func (r *Runtime) PullImage(ctx context.Context, ref string, auth *container.Auth, policy string) (container.Image, error) {
	return r.Pull(ctx, container.NodePull(ref, auth, policy))
}

// present returns the description of an image on the node, and unpacks it if necessary.
func (r *Runtime) present(ctx context.Context, img containerd.Image) (container.Image, error) {
	if _, err := r.imageConfig(ctx, img); err != nil {
		return container.Image{}, err
	}
	r.markUsed(ctx, img)
	return container.Image{Name: referenceOf(img.Name()), Digest: img.Target().Digest.String(), Used: time.Now()}, nil
}

// imageFault converts an error of a pull to an *container.ImageError.
func (r *Runtime) imageFault(ctx context.Context, namespace, ref string, err error) error {
	e := &container.ImageError{Ref: ref, Err: err}
	var status remoteerrors.ErrUnexpectedStatus
	var limited *rateLimitError
	text := err.Error()
	switch {
	case noSpace(err):
		return withoutSpace(ref, err)
	case ctx.Err() != nil:
		e.Fault, e.Hint = container.ImageUnreachable, "it took too long"
	case errors.As(err, &status) && (status.StatusCode == 401 || status.StatusCode == 403),
		errors.Is(err, docker.ErrInvalidAuthorization), strings.Contains(text, "insufficient_scope"),
		strings.Contains(text, "401 Unauthorized"), strings.Contains(text, "403 Forbidden"):
		e.Fault = container.ImageUnauthorized
		e.Hint = "check the name, and put the registry's username and password in a secret named by registry_secret"
	case errors.Is(err, errWrongContent):
		e.Fault, e.Hint = container.ImageInvalid, "build and push the image again"
	case errors.Is(err, io.ErrUnexpectedEOF):
		e.Fault, e.Hint = container.ImageUnreachable, "the download has stalled or was cut several times; retrying"
	case errors.As(err, &limited):
		e.Fault, e.Err = container.ImageUnreachable, limited
		e.Hint = "the registry limits requests, and allows more with a login: name a secret with credentials in registry_secret; retrying"
	case errors.As(err, &status):
		e.Fault, e.Hint = container.ImageUnreachable, "the registry answers with errors; retrying"
	case strings.Contains(text, "no match for platform"):
		e.Fault, e.Hint = container.ImageInvalid, "the image has no variant for this node's architecture"
	case errdefs.IsNotFound(err) && strings.Contains(ref, "@"):
		e.Fault, e.Hint = container.ImageNotFound, "The registry does not have this digest, and no node has delivered a copy. Push the image again, or bring back a node that has it"
		if taggedAs(ref) != "" {
			e.Hint += ". If a plan has pinned the digest, pin the current image of the tag: berth rollout restart NAME"
		}
	case errdefs.IsNotFound(err):
		e.Fault, e.Hint = container.ImageNotFound, "check the name and the tag"
	case r.Health() != nil:
		return r.unavailable(err)
	default:
		e.Fault, e.Hint = container.ImageUnreachable, "check the registry's name and this node's network"
	}
	return r.explainTag(context.WithoutCancel(ctx), namespace, ref, e)
}

// ImportImage unpacks the images in an OCI or docker archive (tar, gzipped or not) and returns
// their full names.
func (r *Runtime) ImportImage(ctx context.Context, archive io.Reader) ([]string, error) {
	ctx = r.ns(ctx)
	plain, err := compression.DecompressStream(archive)
	if err != nil {
		return nil, importFault(err)
	}
	defer plain.Close()
	tag := "" // of an archive that has only a tag, as skopeo's oci-archive:FILE:TAG writes it
	imported, err := r.client.Import(ctx, plain,
		containerd.WithImageRefTranslator(func(ref string) string {
			if onlyTag.MatchString(ref) {
				tag = ref
				return ""
			}
			if n, err := NormalizeImage(ref); err == nil {
				return n
			}
			return ref
		}),
		containerd.WithImageLabels(map[string]string{labelUsed: now(), labelImported: "true"}))
	if err != nil {
		if h := r.Health(); h != nil {
			return nil, h
		}
		return nil, importFault(err)
	}
	if len(imported) == 0 && tag != "" {
		return nil, importFault(fmt.Errorf("its image has the tag %s, but no name", tag))
	}
	if len(imported) == 0 {
		return nil, importFault(errors.New("none of its images has a name"))
	}
	var names []string
	for _, img := range imported {
		name, err := NormalizeImage(img.Name)
		if err != nil {
			return names, err
		}
		if name != img.Name {
			if err := r.rename(ctx, img, name); err != nil {
				return names, err
			}
			img.Name = name
		}
		if err := r.name(ctx, byDigest(name, img.Target), img.Target); err != nil {
			return names, r.unavailable(err)
		}
		if _, err := r.imageConfig(ctx, containerd.NewImage(r.client, img)); err != nil {
			return names, err
		}
		if err := r.shareImage(ctx, img.Target.Digest); err != nil {
			return names, r.unavailable(err)
		}
		names = append(names, name)
	}
	slices.Sort(names)
	return slices.Compact(names), r.unavailable(r.forgetPulledTags(ctx, names...))
}

// noSpace reports whether the error is caused by a full disk; containerd returns errors as text.
func noSpace(err error) bool {
	return errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) ||
		strings.Contains(err.Error(), unix.ENOSPC.Error()) || strings.Contains(err.Error(), unix.EDQUOT.Error())
}

func withoutSpace(ref string, err error) error {
	return &container.ImageError{Ref: ref, Fault: container.ImageNoSpace, Err: err,
		Hint: "remove images or other files from the node, or extend the disk of its data directory; retrying"}
}

// onlyTag matches references that can only be a tag: versions and latest.
var onlyTag = regexp.MustCompile(`^(latest|v?[0-9]+(\.[0-9]+)*([-_.][0-9A-Za-z_.-]*)?)$`)

func importFault(err error) error {
	if noSpace(err) {
		return withoutSpace("archive", err)
	}
	if strings.Contains(err.Error(), "might be filtered out") { // no manifest matches this platform
		platform := goruntime.GOOS + "/" + goruntime.GOARCH
		return &container.ImageError{Ref: "archive", Fault: container.ImageInvalid, Err: fmt.Errorf("it has no image for %s, the platform of this node", platform),
			Hint: "build it for that platform: docker build --platform " + platform}
	}
	return &container.ImageError{Ref: "archive", Fault: container.ImageInvalid, Err: err,
		Hint: "use an OCI or docker archive with named images, as written by docker save NAME:TAG and skopeo copy … oci-archive:FILE:NAME:TAG"}
}

func (r *Runtime) rename(ctx context.Context, img images.Image, name string) error {
	old := img.Name
	img.Name = name
	store := r.client.ImageService()
	_, err := store.Update(ctx, img, "target", "labels")
	if errdefs.IsNotFound(err) {
		_, err = store.Create(ctx, img)
	}
	if err == nil {
		err = store.Delete(ctx, old)
	}
	return r.unavailable(err)
}

// ListImages returns the images on the node by name. Images without a tag, or whose tag has moved
// to another image, are listed by digest.
func (r *Runtime) ListImages(ctx context.Context) ([]container.Image, error) {
	ctx = r.ns(ctx)
	list, err := r.client.ImageService().List(ctx)
	if err != nil {
		return nil, r.unavailable(err)
	}
	var out []container.Image
	for _, img := range withoutDigestNames(list) {
		size, err := containerd.NewImage(r.client, img).Size(ctx)
		if err != nil {
			size = 0 // removed meanwhile, or for another platform
		}
		out = append(out, container.Image{Name: referenceOf(img.Name), Digest: img.Target.Digest.String(), Size: size, Used: usedAt(img), Pulled: isPulled(img, list)})
	}
	slices.SortFunc(out, func(a, b container.Image) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Digest, b.Digest), b.Used.Compare(a.Used))
	})
	same := func(a, b container.Image) bool {
		return a.Name == b.Name && a.Digest == b.Digest && a.Pulled == b.Pulled
	}
	return slices.CompactFunc(out, same), nil // several namespaces may have pulled a tag
}

// RemoveImage removes an image and its name by digest; running containers keep its layers.
func (r *Runtime) RemoveImage(ctx context.Context, ref string) error {
	name, err := NormalizeImage(ref)
	if err != nil {
		return err
	}
	ctx = r.ns(ctx)
	if err := r.forgetPulledTags(ctx, name); err != nil {
		return r.unavailable(err)
	}
	store := r.client.ImageService()
	img, err := store.Get(ctx, name)
	if errdefs.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return r.unavailable(err)
	}
	for _, n := range []string{byDigest(name, img.Target), name} {
		if err = store.Delete(ctx, n, images.SynchronousDelete()); err != nil && !errdefs.IsNotFound(err) {
			return r.unavailable(err)
		}
	}
	return nil
}

// image returns the image for a new container, with its configuration.
func (r *Runtime) image(ctx context.Context, namespace, ref string) (containerd.Image, imageConfig, error) {
	name, err := NormalizeImage(ref)
	if err != nil {
		return nil, imageConfig{}, err
	}
	img, err := r.imageIn(ctx, namespace, name)
	if errdefs.IsNotFound(err) {
		return nil, imageConfig{}, &container.ImageError{Ref: ref, Fault: container.ImageAbsent, Hint: "pull or import it first"}
	}
	if err != nil {
		return nil, imageConfig{}, r.unavailable(err)
	}
	c, err := r.imageConfig(ctx, img)
	return img, c, err
}

// imageConfig returns an image's configuration, cached by digest, and makes sure that the image is
// unpacked.
func (r *Runtime) imageConfig(ctx context.Context, img containerd.Image) (imageConfig, error) {
	key := img.Target().Digest.String()
	r.mu.Lock()
	c, ok := r.configs[key]
	r.mu.Unlock()
	if ok {
		return c, nil
	}
	fault := func(err error) error {
		if noSpace(err) {
			return withoutSpace(referenceOf(img.Name()), err)
		}
		if h := r.Health(); h != nil {
			return h
		}
		return &container.ImageError{Ref: referenceOf(img.Name()), Fault: container.ImageInvalid, Err: err,
			Hint: "remove it from the node and pull or import it again"}
	}
	if err := img.Unpack(ctx, r.snapshotter); err != nil {
		return c, fault(err)
	}
	layers, err := img.RootFS(ctx)
	if err != nil {
		return c, fault(err)
	}
	c.chain = identity.ChainID(append([]digest.Digest(nil), layers...)).String()
	desc, err := img.Config(ctx)
	if err != nil {
		return c, fault(err)
	}
	b, err := content.ReadBlob(ctx, r.client.ContentStore(), desc)
	if err != nil {
		return c, fault(err)
	}
	var whole ocispec.Image
	if err := json.Unmarshal(b, &whole); err != nil {
		return c, fault(fmt.Errorf("configuration: %w", err))
	}
	c.config = whole.Config
	r.mu.Lock()
	r.configs[key] = c
	r.mu.Unlock()
	return c, nil
}

// forget removes an image from the cache.
func (r *Runtime) forget(img containerd.Image) {
	r.mu.Lock()
	delete(r.configs, img.Target().Digest.String())
	r.mu.Unlock()
}

// imageUse says when an image was last used, and when its label was last updated.
type imageUse struct{ seen, written time.Time }

// markUsed notes that an image is being used; it updates the image's label at most once an hour.
func (r *Runtime) markUsed(ctx context.Context, img containerd.Image) {
	r.mu.Lock()
	use, ok := r.used[img.Name()]
	if !ok {
		use.written = usedAt(img.Metadata())
	}
	use.seen = time.Now()
	due := time.Since(use.written) > usedInterval
	if due {
		use.written = use.seen
	}
	r.used[img.Name()] = use
	r.mu.Unlock()
	if !due {
		return
	}
	m := img.Metadata()
	m.Labels = map[string]string{labelUsed: now()}
	if _, err := r.client.ImageService().Update(ctx, m, "labels."+labelUsed); err != nil && ctx.Err() == nil {
		r.log.Warn("cannot record the use of an image", "image", img.Name(), "error", err)
	}
}

func usedAt(img images.Image) time.Time {
	if t, err := time.Parse(time.RFC3339, img.Labels[labelUsed]); err == nil {
		return t
	}
	return img.UpdatedAt
}

func now() string { return time.Now().UTC().Format(time.RFC3339) }

// pinnedImage returns the image's name with its digest instead of its tag.
func pinnedImage(img containerd.Image) string { return byDigest(img.Name(), img.Target()) }

// shortHash returns a short hash for use in paths and ids.
func shortHash(parts ...string) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(parts, "\x00"))))[:12]
}
