//go:build !unix

package snapshotdir

import (
	"errors"

	"github.com/berthdev/berth/cluster/object"
)

func diskAt(string) (object.DiskUsage, error) { return object.DiskUsage{}, errors.ErrUnsupported }
