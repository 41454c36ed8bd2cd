package client

import (
	"context"

	"github.com/berthdev/berth/cluster/object"
)

// WatchImagePulls is WatchPods for the image pulls of a node. Masters before format 4 refuse it.
func (c *Client) WatchImagePulls(ctx context.Context, node string, since uint64, each func(object.WatchEvent) error) error {
	return c.watchOnce(ctx, WatchOptions{Kinds: []object.Kind{object.KindImagePull}, Node: node, Since: since}, each)
}
