package machine

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/openssh"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// ClusterCmd groups the commands for clusters.
type ClusterCmd struct {
	Create ClusterCreateCmd `cmd:"" help:"Create a cluster with this machine as its first master and node."`
	Join   ClusterJoinCmd   `cmd:"" help:"Join this machine to a cluster as a master, a node or both."`
	MembershipCmds
	Recover    ClusterRecoverCmd    `cmd:"" help:"Recover a cluster on this machine from a backup, a snapshot or its surviving master."`
	List       ClusterListCmd       `cmd:"" default:"withargs" help:"List the clusters in the client configuration."`
	Use        ClusterUseCmd        `cmd:"" help:"Select the cluster that commands use by default."`
	Add        ClusterAddCmd        `cmd:"" help:"Add the clusters from another client configuration, such as a master's admin directory."`
	SetAddress ClusterSetAddressCmd `cmd:"" help:"Replace the addresses of a cluster's masters in the client configuration."`
	SetVia     ClusterSetViaCmd     `cmd:"" help:"Replace the SSH hosts through which commands reach a cluster's masters."`
}

// ClusterListCmd is `berth cluster list`.
type ClusterListCmd struct{ cli.JSONFlag }

// ClusterUseCmd is `berth cluster use`.
type ClusterUseCmd struct {
	Name string `arg:"" complete:"cluster" help:"Name of the cluster, as shown by berth cluster list."`
}

// knownCluster is an element of the JSON output of list.
type knownCluster struct {
	Name      string   `json:"name"`
	Current   bool     `json:"current"`
	Addresses []string `json:"addresses"`
	Via       []string `json:"via,omitempty"`
}

// Run lists the clusters and marks the current one with a star.
func (c *ClusterListCmd) Run(s *cli.Session) error {
	path := client.ConfigPath(s.Environ)
	f, err := client.ReadFile(path)
	if err != nil {
		return err
	}
	current := f.Current
	if s.Flags.Cluster != "" {
		current = s.Flags.Cluster
	}
	known := []knownCluster{}
	rows := [][]string{{"CURRENT", "NAME", "MASTERS"}}
	for _, name := range slices.Sorted(maps.Keys(f.Clusters)) {
		x := knownCluster{Name: name, Current: name == current, Addresses: f.Clusters[name].Addresses, Via: f.Clusters[name].Via}
		known = append(known, x)
		star := ""
		if x.Current {
			star = "*"
		}
		masters := strings.Join(x.Addresses, ",")
		if len(x.Via) > 0 {
			masters += " via " + destinations(x.Via)
		}
		rows = append(rows, []string{star, name, masters})
	}
	if c.JSON {
		return s.JSON(known)
	}
	if len(known) == 0 {
		fmt.Fprintf(s.Stderr, "%s has no cluster.\n\n%s\n", path, cli.NoClusterHint)
		return nil
	}
	return s.Table(rows...)
}

// Run makes the cluster the current one of the client configuration.
func (c *ClusterUseCmd) Run(s *cli.Session) error {
	if _, err := s.ClusterConfig(c.Name); err != nil {
		return err
	}
	path := client.ConfigPath(s.Environ)
	f, err := client.ReadFile(path)
	if err != nil {
		return err
	}
	f.Current = c.Name
	if err := f.Write(path); err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "The current cluster is %s.\n", c.Name)
	if other := s.Env("BERTH_CLUSTER"); other != "" && other != c.Name {
		fmt.Fprintf(s.Stderr, "Warning: BERTH_CLUSTER is set to %s, and takes precedence. Unset it.\n", other)
	}
	return nil
}

// ClusterSetAddressCmd is `berth cluster set-address`.
type ClusterSetAddressCmd struct {
	Addresses string `arg:"" help:"Address of a master, as HOST or HOST:PORT. Separate several addresses with commas."`
}

// Run changes the addresses of the selected cluster, and keeps its credentials.
func (c *ClusterSetAddressCmd) Run(s *cli.Session) error {
	return changeRoute(s, func(x *client.Context) { x.Addresses = client.Addresses(c.Addresses) })
}

// ClusterSetViaCmd is `berth cluster set-via`.
type ClusterSetViaCmd struct {
	Hosts string `arg:"" help:"SSH host, as [USER@]HOST[:PORT], which a space and its public host key may follow. Separate several hosts with commas, or use none to connect directly."`
}

// Run changes the SSH hosts of the selected cluster, and keeps its credentials.
func (c *ClusterSetViaCmd) Run(s *cli.Session) error {
	return changeRoute(s, func(x *client.Context) { x.Via = openssh.SplitHosts(c.Hosts) })
}

// destinations lists SSH hosts without their keys.
func destinations(via []string) string {
	names := make([]string, len(via))
	for i, host := range via {
		names[i], _, _ = strings.Cut(host, " ")
	}
	return strings.Join(names, ",")
}

// changeRoute changes how the selected cluster is reached, if the result is valid.
func changeRoute(s *cli.Session, change func(*client.Context)) error {
	path := client.ConfigPath(s.Environ)
	f, err := client.ReadFile(path)
	if err != nil {
		return err
	}
	name := cmp.Or(s.Flags.Cluster, f.Current)
	x, ok := f.Clusters[name]
	if !ok {
		return &object.Error{Code: object.CodeNotFound, Message: fmt.Sprintf("%s has no cluster %q", path, name), Hint: "See berth cluster list, and select one with --cluster."}
	}
	change(&x)
	if _, err := client.New(client.Config{Addrs: x.Addresses, Via: x.Via, TLS: &tls.Config{}}); err != nil { // it checks the addresses, and does not connect
		return err
	}
	f.Clusters[name] = x
	if err := f.Write(path); err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "The masters of %s are at %s.\n", name, strings.Join(x.Addresses, ", "))
	if len(x.Via) > 0 {
		fmt.Fprintf(s.Stdout, "Commands reach them through SSH at %s.\n", destinations(x.Via))
	}
	return nil
}
