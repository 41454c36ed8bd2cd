package planview

import (
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
)

func TestEachUnpinnedImageHasItsReason(t *testing.T) {
	var out strings.Builder
	Repinned(&out, []object.PinnedImage{{Image: "a:1", Why: "limited"}, {Image: "b:1", Why: "refused"}, {Image: "c:1", Why: "limited"}}, display.Options{})
	if want := "Images not pinned: a:1, c:1 (limited).\nImages not pinned: b:1 (refused).\n"; !strings.Contains(out.String(), want) {
		t.Errorf("got:\n%s\nwant:\n%s", &out, want)
	}
}
