//go:build !linux

package noded

import (
	"context"
	"errors"
	"io"
)

// GuardLeases returns an error, because only Linux runs nodes.
func GuardLeases(context.Context, string, io.Writer) error {
	return errors.New("nodes run only on Linux")
}
