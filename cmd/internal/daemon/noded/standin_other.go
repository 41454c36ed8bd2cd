//go:build !linux

package noded

import (
	"context"
	"errors"
	"io"
)

// StandIn returns an error, because only Linux runs nodes.
func StandIn(context.Context, io.Reader, io.Writer) error {
	return errors.New("nodes run only on Linux")
}
