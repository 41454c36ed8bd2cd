package box

import (
	"errors"
	"testing"

	"github.com/berthdev/berth/cmd/internal/tools/bench/lab"
)

func TestDaemonsStartOnlyInTheBox(t *testing.T) {
	t.Setenv("PATH", t.TempDir()) // If the check is broken, no real program is found.
	t.Setenv("BOX", t.TempDir())
	err := lab.Within(func(bed *lab.Bed) error { return (&Box{Bed: bed}).start("kubelet", "kubelet") })
	if !errors.Is(err, errOutside) {
		t.Fatalf("got %v, want a refusal", err)
	}
}
