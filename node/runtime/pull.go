package runtime

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	containerd "github.com/containerd/containerd/v2/client"
	"github.com/containerd/containerd/v2/core/images"
	"github.com/containerd/containerd/v2/core/remotes"
	"github.com/containerd/containerd/v2/core/remotes/docker"
	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/identity"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/berthdev/berth/node/runtime/container"
)

// Pull is PullImage for a namespace, with several logins and progress. For an image that is present it waits for no
// download.
func (r *Runtime) Pull(ctx context.Context, req container.Pull) (container.Image, error) {
	name, err := NormalizeImage(req.Ref)
	if err != nil {
		return container.Image{}, err
	}
	ctx = r.ns(ctx)
	if req.Policy != container.PullAlways {
		img, err := r.findImage(ctx, name, req)
		if req.Policy == container.PullNever || !container.IsImageFault(err, container.ImageAbsent) {
			return img, err
		}
	}
	p := &pull{Pull: req, r: r}
	if p.name, err = reference.ParseDockerRef(name); err != nil {
		return container.Image{}, err
	}
	img, err := p.run(ctx)
	if err != nil {
		return container.Image{}, p.fault(ctx, err)
	}
	return container.Image{Name: name, Digest: img.Target().Digest.String(), Used: time.Now(), Pulled: true}, nil
}

// findImage returns an image that is on the node, if the namespace may use it.
func (r *Runtime) findImage(ctx context.Context, name string, req container.Pull) (container.Image, error) {
	img, err := r.imageIn(ctx, req.Namespace, name)
	if errdefs.IsNotFound(err) {
		return container.Image{}, r.explainTag(ctx, req.Namespace, req.Ref, &container.ImageError{Ref: req.Ref, Fault: container.ImageAbsent,
			Hint: `import it with "berth image import ARCHIVE", or allow pulling with pull = "missing"`})
	}
	if err != nil {
		return container.Image{}, r.unavailable(err)
	}
	if err := r.checkAccess(ctx, req.Ref, img.Target().Digest, req.Namespace); err != nil {
		return container.Image{}, err
	}
	if req.SkipNamespaceImports {
		if err := r.refuseNamespaceImport(ctx, req.Ref, img); err != nil {
			return container.Image{}, err
		}
	}
	return r.present(ctx, img)
}

// pull is one attempt to get an image from its registry. It wraps the resolver that containerd uses.
type pull struct {
	container.Pull
	remotes.Resolver
	r       *Runtime
	name    reference.Named
	private atomic.Bool // a login of the namespace was sent

	// Resolve sets these.
	target  digest.Digest
	fetcher remotes.Fetcher
	foreign map[digest.Digest]bool // see foreignContent

	mu          sync.Mutex
	noLogin     error // why the node's own login is not available
	done, total int64
}

func (p *pull) run(ctx context.Context) (containerd.Image, error) {
	p.Resolver = docker.NewResolver(docker.ResolverOptions{Hosts: func(registry string) ([]docker.RegistryHost, error) {
		return p.registryHosts(ctx, registry)
	}})
	img, err := p.r.client.Pull(ctx, p.name.String(),
		containerd.WithResolver(p),
		containerd.WithImageHandlerWrapper(p.handler),
		containerd.WithPullUnpack,
		containerd.WithPullSnapshotter(p.r.snapshotter),
		containerd.WithPullLabels(map[string]string{labelUsed: now(), labelPulled: "true"}),
	)
	switch {
	case err != nil:
		return nil, err
	case p.private.Load():
		return img, p.r.restrictImage(ctx, img.Target().Digest, p.Namespace)
	}
	return img, p.r.shareImage(ctx, img.Target().Digest)
}

// fault explains the error of run.
func (p *pull) fault(ctx context.Context, err error) error {
	err = p.r.imageFault(ctx, p.Namespace, p.Ref, redactedError{err})
	p.mu.Lock()
	defer p.mu.Unlock()
	var e *container.ImageError
	if p.noLogin != nil && errors.As(err, &e) && e.Fault == container.ImageUnauthorized {
		e.Hint = "the node's own login is not available: " + p.noLogin.Error()
	}
	return err
}

// Resolve implements remotes.Resolver. containerd stores the image under the name that it returns.
func (p *pull) Resolve(ctx context.Context, ref string) (string, ocispec.Descriptor, error) {
	name, desc, err := p.Resolver.Resolve(ctx, ref)
	if err != nil {
		return name, desc, err
	}
	p.target = desc.Digest
	if p.fetcher, err = p.Resolver.Fetcher(ctx, name); err == nil {
		p.foreign, err = p.r.foreignContent(ctx, p.Namespace, p.name.Name())
	}
	return nameIn(p.Namespace, name), desc, err
}

// Fetcher implements remotes.Resolver.
func (p *pull) Fetcher(context.Context, string) (remotes.Fetcher, error) { return p, nil }

// Fetch implements remotes.Fetcher. It counts the bytes of layers.
func (p *pull) Fetch(ctx context.Context, desc ocispec.Descriptor) (io.ReadCloser, error) {
	blob, err := p.fetcher.Fetch(ctx, desc)
	if seeker, ok := blob.(io.ReadSeekCloser); ok && err == nil && images.IsLayerType(desc.MediaType) {
		return &countedLayer{ReadSeekCloser: seeker, p: p}, nil
	}
	return blob, err
}

// handler wraps the one with which containerd stores a blob and finds its children.
func (p *pull) handler(next images.Handler) images.Handler {
	return images.HandlerFunc(func(ctx context.Context, desc ocispec.Descriptor) ([]ocispec.Descriptor, error) {
		if p.foreign[desc.Digest] && !images.IsLayerType(desc.MediaType) {
			if err := p.verify(ctx, desc, ""); err != nil {
				return nil, err
			}
		}
		children, err := next.Handle(ctx, desc)
		if err == nil && desc.Digest == p.target && p.private.Load() {
			err = p.r.markPrivate(ctx, desc.Digest, p.Namespace, p.name.Name())
		}
		if err == nil && images.IsManifestType(desc.MediaType) && len(children) > 0 {
			err = p.beforeLayers(ctx, next, children[0], children[1:])
		}
		return children, err
	})
}

// beforeLayers waits for admission if layers have to be downloaded, and verifies those of other namespaces.
func (p *pull) beforeLayers(ctx context.Context, next images.Handler, config ocispec.Descriptor, layers []ocispec.Descriptor) error {
	if images.IsLayerType(config.MediaType) {
		return fmt.Errorf("%w: its configuration is a layer", errWrongContent)
	}
	if _, err := next.Handle(ctx, config); err != nil {
		return err
	}
	store := p.r.client.ContentStore()
	diffs, err := images.RootFS(ctx, store, config)
	if err != nil {
		return err
	}
	layers = slices.DeleteFunc(slices.Clone(layers), func(d ocispec.Descriptor) bool { return !images.IsLayerType(d.MediaType) })
	if len(diffs) != len(layers) {
		return fmt.Errorf("%w: it has %d layers, and its configuration lists %d", errWrongContent, len(layers), len(diffs))
	}
	var foreign, unpacked []int
	var size int64
	chains := identity.ChainIDs(slices.Clone(diffs))
	for i, layer := range layers {
		_, err := p.r.client.SnapshotService(p.r.snapshotter).Stat(ctx, chains[i].String())
		isUnpacked := err == nil
		_, err = store.Info(ctx, layer.Digest)
		isStored := err == nil
		if isUnpacked && !isStored {
			unpacked = append(unpacked, i)
		}
		if p.foreign[layer.Digest] || p.foreign[diffs[i]] || p.foreign[chains[i]] {
			foreign = append(foreign, i)
		} else if isUnpacked && isStored {
			continue
		}
		size += layer.Size
	}
	if size > 0 && p.Admit != nil {
		if err := p.Admit(ctx); err != nil {
			return err
		}
	}
	p.count(0, size)
	for _, i := range foreign {
		if err := p.verify(ctx, layers[i], diffs[i]); err != nil {
			return err
		}
	}
	// containerd skips a layer that it has unpacked from a blob with another compression, but copies need this blob.
	for _, i := range unpacked {
		if _, err := next.Handle(ctx, layers[i]); err != nil {
			return err
		}
	}
	return nil
}

// count adds to the progress.
func (p *pull) count(done, total int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done += done
	p.total += total
	if p.Progress != nil {
		p.Progress(min(p.done, p.total), p.total)
	}
}

// countedLayer adds its position to the progress of a pull. containerd seeks to continue an earlier download.
type countedLayer struct {
	io.ReadSeekCloser
	p  *pull
	at int64
}

func (l *countedLayer) Read(b []byte) (int, error) {
	n, err := l.ReadSeekCloser.Read(b)
	l.moveTo(l.at + int64(n))
	return n, err
}

func (l *countedLayer) Seek(offset int64, whence int) (int64, error) {
	at, err := l.ReadSeekCloser.Seek(offset, whence)
	if err == nil {
		l.moveTo(at)
	}
	return at, err
}

func (l *countedLayer) moveTo(at int64) {
	l.p.count(at-l.at, 0)
	l.at = at
}
