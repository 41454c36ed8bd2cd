//go:build !unix

package diskusage

import (
	"errors"

	"github.com/berthdev/berth/cluster/object"
)

// At is not supported on this system.
func At(string) (object.DiskUsage, error) { return object.DiskUsage{}, errors.ErrUnsupported }
