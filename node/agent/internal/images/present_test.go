package images

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

// TestDigestsOfImages: a node's status has each content once, sorted, and of very many the latest.
func TestDigestsOfImages(t *testing.T) {
	digest := func(i int) string { return "sha256:" + strings.Repeat(fmt.Sprintf("%04d", i), 16) }
	var found []container.Image
	for i := range object.MostPresentImages + 50 {
		used := time.Unix(int64(i), 0)
		found = append(found, container.Image{Name: fmt.Sprint("app:", i), Digest: digest(i), Used: used}, container.Image{Name: fmt.Sprint("other:", i), Digest: digest(i), Used: used})
	}
	got := digestsOf(append(found, container.Image{Name: "without a digest"}))
	if len(got) != object.MostPresentImages || !slices.IsSorted(got) || got[0] != object.PresentImage(digest(50)) {
		t.Errorf("%d images, the first %s", len(got), got[0])
	}
	node := &object.Node{Status: object.NodeStatus{Images: got}}
	pod := &object.PodTemplate{Images: map[string]string{"app:60": digest(60)}, Containers: []object.Container{{Image: "app:60"}, {Image: "app@" + digest(3)}, {Image: "unpinned:1"}}}
	if need := pod.PinnedImages(); len(need) != 2 || node.CountImages(need) != 1 {
		t.Errorf("it has %d of %v", node.CountImages(need), need)
	}
}
