package images

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

// imagesPeriod is how often the node looks which images it has, unless it has pulled one.
const imagesPeriod = 2 * time.Minute

// listTime is how long the runtime may take to list the images.
const listTime = 5 * time.Second

// presentImages are the images of the node as its status has them.
type presentImages struct {
	mu     sync.Mutex
	list   []string
	listed time.Time
}

// Present returns the images that the node has listed last, as its status has them.
func (m *Manager) Present() []string {
	m.present.mu.Lock()
	defer m.present.mu.Unlock()
	return m.present.list
}

// outdate makes the next check of the node list the images, so that a revert finds those that were just pulled.
func (p *presentImages) outdate() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.listed = time.Time{}
}

// Refresh lists the images again if the last list is old. If the runtime does not answer, that
// list stays.
func (m *Manager) Refresh(ctx context.Context) {
	m.present.mu.Lock()
	due := m.present.listed.IsZero() || time.Since(m.present.listed) >= imagesPeriod
	if due {
		m.present.listed = time.Now()
	}
	m.present.mu.Unlock()
	if !due {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, listTime)
	defer cancel()
	found, err := m.cfg.Runtime.ListImages(ctx)
	m.present.mu.Lock()
	defer m.present.mu.Unlock()
	if err == nil {
		m.present.list = digestsOf(found)
	}
}

// announceImages wakes the pods that wait for an image, and reports the node's images.
func (m *Manager) announceImages(ctx context.Context) {
	m.notifyImported()
	if list, err := m.cfg.Runtime.ListImages(ctx); err == nil {
		m.reportImages(ctx, list)
	}
}

// reportImages reports a new list of images at once, and waits briefly until the masters have it: the plan that
// follows an import has to find the image.
func (m *Manager) reportImages(ctx context.Context, found []container.Image) {
	list := digestsOf(found)
	m.present.mu.Lock()
	same := slices.Equal(list, m.present.list)
	m.present.list = list
	m.present.mu.Unlock()
	if same {
		return
	}
	m.cfg.Reporter.ReportImages(ctx, list)
}

// digestsOf returns images as a node's status has them: of too many those that were used last.
func digestsOf(found []container.Image) []string {
	found = slices.Clone(found)
	slices.SortStableFunc(found, func(x, y container.Image) int { return y.Used.Compare(x.Used) })
	var out []string
	for _, i := range found {
		if x := object.PresentImage(i.Digest); x != "" && !slices.Contains(out, x) && len(out) < object.MostPresentImages {
			out = append(out, x)
		}
	}
	slices.Sort(out)
	return out
}
