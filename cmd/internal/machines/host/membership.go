package host

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/machines/ssh"
)

// Membership describes the first master of a new cluster.
type Membership struct {
	Cluster string `json:"cluster"` // its ID
	Address string `json:"address"` // of the master's API
}

// Create creates a cluster on the machine. founding has the flags of berth cluster create, by name.
func (h *Host) Create(ctx context.Context, m machines.Machine, roles machines.Roles, founding map[string]string) (Membership, error) {
	args := append([]string{"create", "--no-tokens", "--json"}, memberArguments(m, roles)...)
	if !roles.Node {
		args = append(args, "--no-node")
	}
	if !roles.Ingress {
		args = append(args, "--no-ingress")
	}
	for _, name := range slices.Sorted(maps.Keys(founding)) {
		args = append(args, "--"+name+"="+founding[name])
	}
	out, err := h.conn.Run(ctx, ssh.Command{Script: script("enter.sh"), Args: args, Step: true})
	if err != nil {
		return Membership{}, fmt.Errorf("cannot create the cluster: %w", err)
	}
	var created Membership
	if err := json.Unmarshal(out, &created); err != nil || created.Cluster == "" {
		return Membership{}, fmt.Errorf("berth cluster create has not reported the cluster's ID: %.200q", out)
	}
	return created, nil
}

// Join adds roles to the machine. The token is for a master if that is among them, and otherwise for a node.
func (h *Host) Join(ctx context.Context, m machines.Machine, roles machines.Roles, masters []string, token string) error {
	args := []string{"join", strings.Join(masters, ","), "--roles=" + strings.Join(roles.Names(), ","), "--token-file=-"}
	args = append(args, memberArguments(m, roles)...)
	return h.change(ctx, "join the cluster", ssh.Command{Script: script("enter.sh"), Args: args, Stdin: strings.NewReader(token + "\n")})
}

// Leave stops the services of some roles, and deletes their credentials and settings. The data of volumes stays.
func (h *Host) Leave(ctx context.Context, roles machines.Roles) error {
	services := machines.Roles{Master: roles.Master, Node: roles.Node}
	if !services.Any() {
		return nil // without roles, the command would remove all
	}
	return h.change(ctx, "leave the cluster", ssh.Command{Script: script("leave.sh"), Args: []string{strings.Join(services.Names(), ",")}})
}

// memberArguments returns the arguments that berth cluster create and join have in common.
func memberArguments(m machines.Machine, roles machines.Roles) []string {
	args := []string{"--name=" + m.Name}
	if m.Advertise != "" {
		args = append(args, "--advertise="+m.Advertise)
	}
	return append(args, flagArgumentsOf(m, roles)...)
}
