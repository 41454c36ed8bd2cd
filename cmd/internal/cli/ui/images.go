package ui

import (
	"context"
	"slices"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/dashboard"
	"github.com/berthdev/berth/cmd/internal/view/problem"
)

// watchImages follows the images of workloads until ctx ends, because the rows of the main watch have no templates.
// It leaves out pods and replica sets, which are many. For those, and after an error, the page shows the images that
// pods report.
func (d *feed) watchImages(ctx context.Context, cl *client.Client) {
	defer d.update(func() { clear(d.images) })
	event := func(e object.WatchEvent) error {
		d.update(func() {
			if w, ok := e.Object.Object.(object.Workload); ok && e.Op != object.WatchDelete {
				d.images[e.Ref] = dashboard.ImagesOf(w)
			} else {
				delete(d.images, e.Ref)
			}
		})
		return nil
	}
	for format := object.Format; format > 0; format-- { // older masters know fewer kinds
		kinds := slices.DeleteFunc(problem.Kinds(format), func(k object.Kind) bool { return !k.Rolls() && k != object.KindJob })
		if err := cl.Watch(ctx, client.WatchOptions{Kinds: kinds}, event); !object.IsCode(err, object.CodeInvalid) {
			return
		}
	}
}
