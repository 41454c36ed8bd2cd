// Package imports keeps the images that users import. The state has a record of each image, and nodes store its
// blobs. The leader passes an upload on to the nodes, replaces lost copies, and deletes records that are no longer needed.
package imports

import (
	"context"
	"io"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"golang.org/x/sync/errgroup"
)

// Nodes sends requests to the agents of nodes.
type Nodes interface {
	// Store makes a node keep a copy of an image. blobs has the content of c.Sent.
	Store(ctx context.Context, node string, c object.ImageCopy, blobs io.Reader) error
	// Load gives a whole archive to a node that cannot keep copies.
	Load(ctx context.Context, node string, archive io.Reader) error
	// Drop deletes an imported image on a node.
	Drop(ctx context.Context, node string, image object.ImageRecordSpec) error
}

// Agents reads from the agents of nodes.
type Agents interface {
	// Ping returns an error unless the agent and the containerd of a node answer.
	Ping(ctx context.Context, node string) error
	// OpenBlob reads a blob of an image. The caller verifies it.
	OpenBlob(ctx context.Context, node string, image object.ImageRecordSpec, blob string) (io.ReadCloser, error)
}

// Service does the leader's work on imported images. Its caller checks permissions.
type Service struct {
	State func() *state.Snapshot
	// Propose commits the changes that build makes, and calls it again after a conflict.
	Propose func(ctx context.Context, reason string, build func(*state.Snapshot, *object.Changeset) error) error
	Nodes   Nodes
	Agents  Agents
	Format  func() int // of the cluster
	Now     func() time.Time
	Log     *slog.Logger
}

// parallel limits how many nodes receive images at the same time.
const parallel = 8

// each calls do for the numbers below n, for several at a time, and returns the errors in that order.
func each(n int, do func(i int) error) []error {
	errs := make([]error, n)
	var group errgroup.Group
	group.SetLimit(parallel)
	for i := range n {
		group.Go(func() error {
			errs[i] = do(i)
			return nil
		})
	}
	_ = group.Wait() // errs has the errors
	return errs
}

// Command returns a subcommand of berth image for the imports of a namespace.
func Command(verb, namespace string) string {
	if namespace == "" {
		return "berth image " + verb
	}
	return "berth image " + verb + " -n " + namespace
}

// CheckRecord refuses a description of an image that is invalid or too large for the state.
func CheckRecord(s object.ImageRecordSpec) error {
	const maxConfig = 16 << 10
	if !object.IsDigest(s.Digest) {
		return object.Errorf(object.CodeInvalid, object.Ref{}, "%.80q is not the digest of an image", s.Digest)
	}
	if len(strings.Join(slices.Concat(s.Config.Platforms, s.Config.Volumes), " ")) > maxConfig {
		return object.Errorf(object.CodeTooLarge, object.Ref{}, "the platforms and VOLUME paths of image %s have more than %d KiB", s.Digest, maxConfig>>10)
	}
	return nil
}

// edited returns a copy of a record whose import may be changed.
func edited(r *object.ImageRecord) *object.ImageRecord {
	next, imported := *r, *r.Spec.Import
	next.Spec.Import = &imported
	return &next
}
