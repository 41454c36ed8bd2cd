package machine

import (
	"fmt"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// How many machines the printed tokens are for. Three masters are enough for most clusters.
const (
	enoughMasters = 3
	moreNodes     = 10
)

// invitation is a token with the command that uses it.
type invitation struct {
	object.IssuedToken
	Command string `json:"command"`

	purpose string
	request object.TokenRequest
}

// invite issues the tokens for further machines. by is the command, for their comment.
func (c *ClusterCreateCmd) invite(s *cli.Session, cl *client.Client, api string, masters int, by string) ([]invitation, error) {
	labels, err := c.firstNodeLabels(s, cl)
	if err != nil {
		return nil, err
	}
	var list []invitation
	if missing := enoughMasters - masters; missing > 0 {
		list = append(list, invitation{
			purpose: "To add " + cli.Plural(missing, "master") + ", so that the cluster survives the loss of one",
			request: object.TokenRequest{Role: object.RoleMaster, Uses: missing},
		})
	}
	list = append(list, invitation{
		purpose: fmt.Sprintf("To add up to %d nodes", moreNodes),
		request: object.TokenRequest{Role: object.RoleNode, Uses: moreNodes},
	})
	if len(labels) > 0 {
		list = append(list, invitation{
			purpose: "Use this token for the first node, so that it serves ingresses",
			request: object.TokenRequest{Role: object.RoleNode, Uses: 1, Labels: labels},
		})
	}
	for i := range list {
		x := &list[i]
		x.request.Comment = by
		if x.IssuedToken, err = cl.CreateToken(s.Ctx, x.request); err != nil {
			return nil, err
		}
		x.Command = "sudo berth cluster join " + api + c.rolesFlag(x.Role) + " --token " + x.Token
	}
	return list, nil
}

// rolesFlag returns the flag that gives further masters the roles of this one.
func (c *ClusterCreateCmd) rolesFlag(token object.Role) string {
	switch {
	case token != object.RoleMaster || !c.Node:
		return ""
	case c.Ingress:
		return " --roles master,node,ingress"
	}
	return " --roles master,node"
}

func printInvitations(s *cli.Session, list []invitation) {
	for _, x := range list {
		fmt.Fprintf(s.Stdout, "\n%s:\n  %s\n", x.purpose, x.Command)
	}
	fmt.Fprintf(s.Stdout, "\nThe tokens expire at %s. Create new ones with: berth token create --role node\n", list[0].Expires.Local().Format("15:04 MST"))
	fmt.Fprintln(s.Stdout, "Logs: journalctl -u berth-master -u berth-node")
}
