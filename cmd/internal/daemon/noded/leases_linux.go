package noded

import (
	"context"
	"io"

	"github.com/berthdev/berth/node/runtime"
)

// GuardLeases stops the pods whose leases in a file have ended.
func GuardLeases(ctx context.Context, file string, stdout io.Writer) error {
	return runtime.GuardLeases(ctx, file, stdout)
}
