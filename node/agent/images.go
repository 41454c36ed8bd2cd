package agent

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

// presentImages are the images of the node as its status has them.
type presentImages struct {
	mu     sync.Mutex
	list   []string
	listed time.Time
}

// now returns the list as it was found last.
func (p *presentImages) now() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.list
}

// outdate makes the next check of the node list the images, so that a revert finds those that were just pulled.
func (p *presentImages) outdate() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.listed = time.Time{}
}

// updateImages lists the images again if the last list is old. If the runtime does not answer, that
// list stays.
func (a *Agent) updateImages(ctx context.Context) {
	a.images.mu.Lock()
	due := a.images.listed.IsZero() || time.Since(a.images.listed) >= imagesPeriod
	if due {
		a.images.listed = time.Now()
	}
	a.images.mu.Unlock()
	if !due {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, checkPeriod)
	defer cancel()
	found, err := a.cfg.Runtime.ListImages(ctx)
	a.images.mu.Lock()
	defer a.images.mu.Unlock()
	if err == nil {
		a.images.list = digestsOf(found)
	}
}

// announceImages wakes the pods that wait for an image, and reports the node's images.
func (a *Agent) announceImages(ctx context.Context) {
	a.notifyImported()
	if list, err := a.cfg.Runtime.ListImages(ctx); err == nil {
		a.reportImages(ctx, list)
	}
}

// reportImages reports a new list of images at once, and waits briefly until the masters have it: the plan that
// follows an import has to find the image.
func (a *Agent) reportImages(ctx context.Context, found []container.Image) {
	list := digestsOf(found)
	a.images.mu.Lock()
	same := slices.Equal(list, a.images.list)
	a.images.list = list
	a.images.mu.Unlock()
	if same {
		return
	}
	a.updateCondition()
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for !a.reports.hasReportedImages(list) && sleep(ctx, 5*time.Millisecond) {
	}
}

// hasReportedImages reports whether the masters have a list of images.
func (r *reporter) hasReportedImages(list []string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.last != nil && slices.Equal(r.last.Images, list)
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
