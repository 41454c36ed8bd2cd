package restic

import (
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestSpareRoom(t *testing.T) {
	const gib = 1 << 30
	for name, disk := range map[string]struct{ free, capacity, want object.Bytes }{
		"small disk":              {free: 10 * gib, capacity: 20 * gib, want: 3 * gib},
		"small disk that is full": {free: 3 * gib, capacity: 20 * gib, want: 0},
		"large disk at 85%":       {free: 300 * gib, capacity: 2000 * gib, want: 140 * gib},
		"large disk that is full": {free: 19 * gib, capacity: 2000 * gib, want: 0},
	} {
		if got := spareOf(disk.free, disk.capacity); got != disk.want {
			t.Errorf("%s: it can spare %s, want %s", name, got.Human(), disk.want.Human())
		}
	}
}
