package machine

import (
	"fmt"
	"net"
	"slices"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// firstNodeLabels returns the label of ingress nodes if the first node that joins is to serve ingresses.
func (c *ClusterCreateCmd) firstNodeLabels(s *cli.Session, cl *client.Client) (map[string]string, error) {
	needed, err := c.needsIngressNode(s, cl)
	if err != nil || !needed {
		return nil, err
	}
	return map[string]string{object.LabelIngress: "true"}, nil
}

// needsIngressNode reports whether a new cluster has no node yet, or the sites of a recovered one have lost all of theirs.
func (c *ClusterCreateCmd) needsIngressNode(s *cli.Session, cl *client.Client) (bool, error) {
	nodes, err := client.List[*object.Node](s.Ctx, cl, object.KindNode, client.ListOptions{})
	if err != nil {
		return false, err
	}
	if !c.recovered {
		return c.Ingress && len(nodes) == 0, nil
	}
	if slices.ContainsFunc(nodes, (*object.Node).ServesIngress) {
		return false, nil
	}
	sites, err := client.List[*object.Ingress](s.Ctx, cl, object.KindIngress, client.ListOptions{})
	return len(sites) > 0, err
}

// ownNodeLabels is firstNodeLabels for this machine. It leaves the HTTP ports to a program that already uses them,
// because the ingress would take them during that program's next restart.
func (c *ClusterCreateCmd) ownNodeLabels(s *cli.Session, cl *client.Client) (map[string]string, error) {
	labels, err := c.firstNodeLabels(s, cl)
	if err != nil || len(labels) == 0 {
		return nil, err
	}
	for _, port := range []string{"80", "443"} {
		l, err := net.Listen("tcp", ":"+port)
		if err != nil {
			fmt.Fprintf(s.Stdout, "Node %s will not serve ingresses, because port %s is not available (%v). To change that, free the port and give the node the label %s=true.\n",
				c.Name, port, err, object.LabelIngress)
			return map[string]string{}, nil
		}
		l.Close()
	}
	fmt.Fprintf(s.Stdout, "Node %s will serve ingresses on ports 80 and 443.\n", c.Name)
	return labels, nil
}
