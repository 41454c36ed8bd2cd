package scaffold

import (
	"fmt"

	"github.com/berthdev/berth/cluster/object"
)

// Server is what the largest node offers to pods and volumes. Unknown values are 0.
type Server struct {
	Memory, Disk object.Bytes
}

const gibibyte = 1 << 30

// MemoryMiB scales a request, so that a site fits on a server with 1 GiB, and two sites fit on one with 2 GiB.
func (s Server) MemoryMiB(usual int) int {
	switch {
	case s.Memory == 0 || s.Memory >= 3*gibibyte:
		return usual
	case s.Memory >= gibibyte:
		return usual / 2
	}
	return usual / 4
}

// VolumeSize limits a volume to a quarter of the disk, which leaves room for a second one, the system and images.
func (s Server) VolumeSize(usualGiB int) string {
	if s.Disk > 0 {
		usualGiB = min(usualGiB, max(1, int(s.Disk/4/gibibyte)))
	}
	return fmt.Sprint(usualGiB, "Gi")
}
