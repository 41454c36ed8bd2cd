package registries

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/containerd/containerd/v2/core/remotes"
	"github.com/containerd/containerd/v2/core/remotes/docker"
	"github.com/containerd/containerd/v2/plugins/content/local"
	"github.com/containerd/platforms"
	"github.com/distribution/reference"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"golang.org/x/sync/semaphore"
)

const (
	concurrentUploads = 4
	// commitTimeout is how long a registry may take to answer after it has received a layer.
	commitTimeout = 5 * time.Minute
)

// Push uploads the blobs of an image that the registry lacks, and then sets the tag of ref. It sends the manifests
// unchanged, so the registry has the image under the digest of root. layout is a directory with an OCI layout.
func Push(ctx context.Context, ref string, root ocispec.Descriptor, layout string) error {
	blobs, err := local.NewStore(layout) // It uses the same paths.
	if err != nil {
		return err
	}
	named, err := reference.ParseDockerRef(ref)
	if err != nil {
		return fmt.Errorf("cannot push to %q: %w", ref, err)
	}
	transport := docker.DefaultHTTPTransport(nil)
	transport.ResponseHeaderTimeout = commitTimeout
	defer transport.CloseIdleConnections()
	access := &access{logins: newLogins(), repository: named}
	// With the digest in the reference, only the root gets the tag, and not each manifest of an index.
	pusher, err := access.resolver(ctx, &http.Client{Transport: transport}).Pusher(ctx, named.String()+"@"+root.Digest.String())
	if err == nil {
		err = remotes.PushContent(ctx, pusher, root, blobs, semaphore.NewWeighted(concurrentUploads), platforms.All, nil)
	}
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case wantsLogin(err):
		return fmt.Errorf("cannot push %s: %s; run docker login %s as a user who may push", ref, access.refusal(), reference.Domain(named))
	}
	return fmt.Errorf("cannot push %s: %w", ref, err)
}
