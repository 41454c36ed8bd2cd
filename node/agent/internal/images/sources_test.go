package images

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

const hangs container.ImageFault = "hangs"

// node has no images, and notes where it is asked to get one.
type node struct {
	Runtime
	Store
	Sources
	Reporter
	registry container.ImageFault
	masters  object.Code // the error of a search for copies
	asked    []string
}

func (n *node) Pull(ctx context.Context, p container.Pull) (container.Image, error) {
	if p.Policy == container.PullNever {
		return container.Image{}, &container.ImageError{Fault: container.ImageAbsent}
	}
	n.asked = append(n.asked, "registry")
	switch n.registry {
	case "":
		return container.Image{}, nil
	case hangs:
		<-ctx.Done()
	}
	return container.Image{}, &container.ImageError{Fault: n.registry}
}

func (n *node) ImageSource(context.Context, string, string) (object.ImageCopy, error) {
	if n.masters != "" {
		return object.ImageCopy{}, &object.Error{Code: n.masters}
	}
	return object.ImageCopy{Image: object.ImageRecordSpec{Import: &object.ImageImport{}}, Pulled: true}, nil
}

func (n *node) StoreImage(context.Context, container.Import) error {
	n.asked = append(n.asked, "peers")
	return nil
}

func (*node) ListImages(context.Context) ([]container.Image, error) { return nil, nil }
func (*node) ReportEvent(object.NodeEvent)                          {}

func TestSourcesOfAnImage(t *testing.T) {
	const pinned, built = "web@sha256:a", "berth.invalid/web:src-1"
	for _, c := range []struct {
		image, policy string
		node          node
		want          string
	}{
		{pinned, "missing", node{}, "registry"},
		{pinned, "missing", node{masters: object.CodeUnavailable}, "registry"},
		{pinned, "missing", node{registry: container.ImageNotFound}, "registry peers"},
		{pinned, "missing", node{registry: container.ImageUnauthorized}, "registry peers"},
		{pinned, "always", node{registry: hangs}, "registry peers"},
		{pinned, "always", node{registry: container.ImageUnauthorized}, "registry error"},
		{built, "missing", node{masters: object.CodeNotFound}, "error"},
		{built, "missing", node{masters: object.CodeUnavailable}, "error"},
		{built, "always", node{masters: object.CodeNotFound}, "error"},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := &c.node
			disk := func() (free, capacity object.Bytes, err error) { return 0, 0, errors.ErrUnsupported }
			m := New(Config{Runtime: n, Store: n, Sources: n, Reporter: n, Disk: disk})
			if err := m.Ensure(t.Context(), "shop", &object.PodTemplate{}, c.image, c.policy, nil); err != nil {
				n.asked = append(n.asked, "error")
			}
			if got := strings.Join(n.asked, " "); got != c.want {
				t.Errorf("%s with pull = %q, registry %q and masters %q: %s, want %s", c.image, c.policy, n.registry, n.masters, got, c.want)
			}
		})
	}
}
