package machine

import (
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/daemon/masterd"
)

// MachineFlags describe a machine that serves a cluster.
type MachineFlags struct {
	Name      string `placeholder:"NAME" help:"Name of this machine in the cluster. Default: the hostname."`
	Advertise string `placeholder:"HOST" group:"addresses" help:"Hostname or IP address at which other machines reach this one. Default: the address that this machine uses to reach them."`
	Data      string `default:"/var/lib/berth" type:"path" complete:"directory" placeholder:"DIR" help:"Data directory, which holds a master's keys and state and a node's images and volumes."`
	Listen    string `default:"0.0.0.0:7400" placeholder:"HOST:PORT" group:"addresses" help:"Address on which a master's API listens."`
	Raft      string `default:"0.0.0.0:7401" placeholder:"HOST:PORT" group:"addresses" help:"Address on which a master listens for Raft traffic from the other masters."`
	LogFormat string `default:"text" enum:"text,json" placeholder:"FORMAT" group:"services" help:"Log format of the services: text, or json for one JSON object per line."`
	Settings  string `hidden:"" default:"/etc/berth" help:"Directory for the files with the flags of the system services."`

	followsAddress bool // Advertise was detected, and a node detects it again
	staleLogins    bool // existing logins may be revoked, or have the addresses of lost masters
}

// ClusterCreateCmd is `berth cluster create`.
type ClusterCreateCmd struct {
	MachineFlags
	masterd.FoundingFlags
	ExtraFlags
	cli.JSONFlag
	Node    bool  `default:"true" negatable:"" group:"services" help:"Also run a node on this machine."`
	Ingress bool  `default:"true" negatable:"" help:"Let the cluster's first node serve ingresses on ports 80 and 443, by giving it the label berth/ingress=true."`
	Tokens  *bool `negatable:"" help:"Issue tokens for further masters and nodes. Default: only if the cluster is new."`

	recovered bool // the cluster comes from a saved state
}

// ClusterJoinCmd is `berth cluster join`.
type ClusterJoinCmd struct {
	Address   string   `arg:"" help:"Address of a master, as HOST or HOST:PORT. Separate several addresses with commas."`
	Roles     []string `enum:"master,node,ingress" placeholder:"ROLE" help:"Roles to add to this machine: master, node and ingress. A token for a master allows all three. Default: the role of the token."`
	TokenFile string   `complete:"file" placeholder:"FILE" help:"File that contains the join token, or - for standard input. Unlike --token, this keeps it out of the process list and the log of sudo."`
	MachineFlags
	ExtraFlags
	cli.JSONFlag
}

// MembershipCmds are the commands for a machine that has joined a cluster.
type MembershipCmds struct {
	Leave     ClusterLeaveCmd     `cmd:"" help:"Remove this machine from its cluster, and delete its keys. The data of volumes is kept."`
	Facts     ClusterFactsCmd     `cmd:"" help:"Show this machine's cluster, roles, flags and versions."`
	Configure ClusterConfigureCmd `cmd:"" help:"Update this machine's systemd units and their flags, without restarting them."`
	Forget    ClusterForgetCmd    `cmd:"" hidden:"" help:"Delete the logins to a cluster, for berth cluster leave."`
	Guard     ClusterGuardCmd     `cmd:"" hidden:"" help:"Write the firewall rules for Berth's own ports, for berth apply."`
}

// ClusterGuardCmd is `berth cluster guard`.
type ClusterGuardCmd struct {
	Settings string `hidden:"" default:"/etc/berth" help:"Directory for the files with the flags of the system services."`
}

// ClusterForgetCmd is `berth cluster forget`, which leave runs as the user of sudo.
type ClusterForgetCmd struct {
	ID string `arg:"" help:"ID of the cluster."`
}

// ExtraFlags are the flags of the services that do not follow from a machine's place in the cluster.
type ExtraFlags struct {
	MasterFlag []string `sep:"none" placeholder:"FLAG" group:"services" help:"Extra flag for berth master run, such as --master-flag=--log-level=debug. Can be repeated."`
	NodeFlag   []string `sep:"none" placeholder:"FLAG" group:"services" help:"Extra flag for berth node run, such as --node-flag=--cpu=2. Can be repeated."`
}

// Directories say where an installed master or node has its files.
type Directories struct {
	Data     string `default:"/var/lib/berth" type:"path" complete:"directory" placeholder:"DIR" help:"Data directory, unless the flags of the services name one."`
	Settings string `hidden:"" default:"/etc/berth" help:"Directory for the files with the flags of the system services."`
}

// ClusterLeaveCmd is `berth cluster leave`.
type ClusterLeaveCmd struct {
	Roles          []string `enum:"master,node" placeholder:"ROLE" help:"Roles to give up: master or node. Default: both."`
	Local          bool     `help:"Only clean up this machine, even if the masters cannot be reached. It counts as a member until berth master remove and berth node remove."`
	DestroyData    bool     `help:"Also delete the volumes in the node's data directory."`
	DestroyCluster bool     `help:"Delete the master even if it is the last one, or the others have no majority without it."`
	AutoApprove    bool     `help:"Skip the interactive approval."`
	Directories
}

// ClusterFactsCmd is `berth cluster facts`.
type ClusterFactsCmd struct {
	cli.JSONFlag
	Directories
}

// ClusterConfigureCmd is `berth cluster configure`.
type ClusterConfigureCmd struct {
	SetFlags []string `enum:"master,node" placeholder:"ROLE" help:"Replace all extra flags of these services by those of --master-flag and --node-flag."`
	ExtraFlags
	DryRun   bool   `help:"Only check the flags."`
	Settings string `hidden:"" default:"/etc/berth" help:"Directory for the files with the flags of the system services."`
}
