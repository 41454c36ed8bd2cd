package lookup

import (
	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// ReadableNode returns a node for a check or hint that a command can do without. It asks for the permission
// first, because a refused read would appear in the audit log.
func ReadableNode(s *cli.Session, cl *client.Client, name string) (*object.Node, error) {
	if err := mayReadNodes(s, cl); err != nil {
		return nil, err
	}
	return client.Get[*object.Node](s.Ctx, cl, object.Ref{Kind: object.KindNode, Name: name})
}

// ReadableNodes is ReadableNode for all nodes.
func ReadableNodes(s *cli.Session, cl *client.Client) ([]*object.Node, error) {
	if err := mayReadNodes(s, cl); err != nil {
		return nil, err
	}
	return client.List[*object.Node](s.Ctx, cl, object.KindNode, client.ListOptions{})
}

func mayReadNodes(s *cli.Session, cl *client.Client) error {
	if me, err := cl.Rights(s.Ctx, object.Right{May: object.MayRead, Kind: object.KindNode}); err == nil && !me.Allowed {
		return &object.Error{Code: object.CodeForbidden, Message: me.Message}
	}
	return nil
}
