package agent

import (
	"context"
	"io"
	"net/url"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/agent/internal/images"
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

// newImages connects a manager of images to the other parts of an agent.
func newImages(a *Agent) *images.Manager {
	pulls, _ := a.cfg.Masters.(images.PullWatcher)
	return images.New(images.Config{
		Node: a.cfg.Node, Parallel: a.cfg.Parallel, MinDisk: a.cfg.MinDisk, Log: a.log,
		Runtime: a.cfg.Runtime, Store: a.cfg.Imports, Sources: a.cfg.ImageSources, Pulls: pulls,
		Reporter: imageReporter{a.reports, a.updateCondition},
		Login:    a.login, NodeTLS: a.cfg.NodeTLS, DialNode: a.dialNode,
		Disk: func() (free, capacity object.Bytes, err error) {
			d, err := diskAt(a.cfg.Dir)
			return d.Free, d.Capacity, err
		},
	})
}

// imageReporter implements images.Reporter.
type imageReporter struct {
	*reporter
	updateStatus func()
}

func (r imageReporter) MastersKnow(format int) bool { return r.knows(format) }

func (r imageReporter) ReportEvent(e object.NodeEvent) { r.addEvent(e) }

func (r imageReporter) Explain(err error) (reason, message string) {
	reason, message, _ = explain(err)
	return reason, message
}

func (r imageReporter) ReportPull(x object.ImagePullReport) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.pulls[x.Ref].Created <= x.Created {
		r.pulls[x.Ref] = x
		r.kick()
	}
}

func (r imageReporter) ReportImages(ctx context.Context, list []string) {
	r.updateStatus()
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for !r.hasReported(list) && sleep(ctx, 5*time.Millisecond) {
	}
}

// hasReported reports whether the masters have a list of images.
func (r imageReporter) hasReported(list []string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.last != nil && slices.Equal(r.last.Images, list)
}
