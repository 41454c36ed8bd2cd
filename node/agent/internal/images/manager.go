// Package images gets images onto a node, from registries and from other nodes, and serves the copies that it keeps.
// It knows neither the agent nor its pods. The agent asks it for the images of a template, and sends its reports.
package images

import (
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"net/url"
	"sync"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

// Runtime is the part of agent.Runtime that handles images.
type Runtime interface {
	PullImage(ctx context.Context, ref string, auth *container.Auth, policy string) (container.Image, error)
	ImportImage(ctx context.Context, archive io.Reader) ([]string, error)
	ListImages(ctx context.Context) ([]container.Image, error)
}

// Store keeps copies of images. agent.Imports describes its methods.
type Store interface {
	StoreImage(ctx context.Context, image container.Import) error
	DropImage(ctx context.Context, digest, namespace string) error
	SendBlob(ctx context.Context, digest string, w io.Writer) error
	DropBlob(ctx context.Context, digest string) error
}

// Describer is a Store that lists the content of pulled images.
type Describer interface {
	DescribePulled(ctx context.Context, namespace, ref string) (container.Content, error)
}

// Sources finds the copies on other nodes. agent.ImageSources describes its methods.
type Sources interface {
	ImageSource(ctx context.Context, namespace, image string) (object.ImageCopy, error)
	OpenBlob(ctx context.Context, node, digest string, query url.Values) (io.ReadCloser, error)
}

// Reporter adds to the node's reports to the masters.
type Reporter interface {
	// MastersKnow reports whether the masters have at least a format.
	MastersKnow(format int) bool
	ReportEvent(object.NodeEvent)
	ReportPull(object.ImagePullReport)
	// ReportImages sends a new result of Manager.Present at once, and waits briefly until the masters have it.
	ReportImages(ctx context.Context, list []string)
	// Explain returns an error as the status of a pod would show it.
	Explain(err error) (reason, message string)
}

// Config configures a Manager.
type Config struct {
	Node     string
	Parallel int   // the limit for downloads
	MinDisk  int64 // the free space below which the node evicts pods
	Log      *slog.Logger

	Runtime  Runtime
	Reporter Reporter
	Pulls    PullWatcher // optional
	// Login returns the value of one of a template's registry secrets.
	Login func(ctx context.Context, namespace string, t *object.PodTemplate, secret string) (object.RegistryLogin, error)

	// Store is optional, and needs the fields after it.
	Store    Store
	Sources  Sources
	NodeTLS  func(node string) *tls.Config
	DialNode func(ctx context.Context, node, address string) (net.Conn, error)
	Disk     func() (free, capacity object.Bytes, err error)
}

// Manager manages the images of a node. Its methods can be called concurrently.
type Manager struct {
	cfg       Config
	downloads *downloads
	present   presentImages

	mu       sync.Mutex
	imported chan struct{}
}

// New returns a manager that has not listed the node's images yet.
func New(c Config) *Manager {
	return &Manager{cfg: c, downloads: newDownloads(c.Parallel), imported: make(chan struct{})}
}

// Imported returns a channel that is closed at the next import, so that pods that wait for an image retry at once.
func (m *Manager) Imported() <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.imported
}

func (m *Manager) notifyImported() {
	m.mu.Lock()
	defer m.mu.Unlock()
	close(m.imported)
	m.imported = make(chan struct{})
}
