package machine

import "github.com/berthdev/berth/cmd/internal/daemon/masterd"

// MachineFlags describe a machine that serves a cluster.
type MachineFlags struct {
	Name      string `placeholder:"NAME" help:"Name of this machine in the cluster. Default: the hostname."`
	Advertise string `placeholder:"HOST" help:"Hostname or IP address at which other machines reach this one. Default: the address that this machine uses to reach them."`
	Data      string `default:"/var/lib/berth" type:"path" complete:"directory" placeholder:"DIR" help:"Data directory, which holds a master's keys and state and a node's images and volumes."`
	Listen    string `default:"0.0.0.0:7400" placeholder:"HOST:PORT" help:"Address on which a master's API listens."`
	Raft      string `default:"0.0.0.0:7401" placeholder:"HOST:PORT" help:"Address on which a master listens for Raft traffic from the other masters."`
	LogFormat string `default:"text" enum:"text,json" placeholder:"FORMAT" help:"Log format of the services: text, or json for one JSON object per line."`
	Settings  string `hidden:"" default:"/etc/berth" help:"Directory for the files with the flags of the system services."`

	followsAddress bool // Advertise was detected, and a node detects it again
	staleLogins    bool // existing logins may be revoked, or have the addresses of lost masters
}

// ClusterCreateCmd is `berth cluster create`.
type ClusterCreateCmd struct {
	MachineFlags
	masterd.FoundingFlags
	Node    bool `default:"true" negatable:"" help:"Also run a node on this machine."`
	Ingress bool `default:"true" negatable:"" help:"Let the cluster's first node serve ingresses on ports 80 and 443, by giving it the label berth/ingress=true."`
}

// ClusterJoinCmd is `berth cluster join`.
type ClusterJoinCmd struct {
	Address string `arg:"" help:"Address of a master, as HOST or HOST:PORT. Separate several addresses with commas."`
	MachineFlags
}

// MembershipCmds are the commands for a machine that has joined a cluster.
type MembershipCmds struct{}
