package machine

import (
	"os"
	"slices"

	"github.com/alecthomas/kong"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// systemDevDir is the default directory of a cluster with containers.
const systemDevDir = "/var/lib/berth-dev"

// What the checks of dev up are for, and what works without them.
const (
	devJob         = "run a development cluster with containers"
	devAlternative = "To try Berth without containers: berth dev up --simulate"
)

// DevCmd groups the commands for the development cluster.
type DevCmd struct {
	Dir      string `default:"/var/lib/berth-dev" env:"BERTH_DEV_DIR" type:"path" placeholder:"DIR" help:"Data directory of the cluster. A simulated cluster is in ~/.berth/dev unless this is given."`
	Name     string `placeholder:"NAME" help:"Name of the cluster, which is also the name of its bridge and the prefix of its network namespaces. Default: berth, or simulated with --simulate."`
	Simulate bool   `help:"Use real masters with simulated nodes, which run no containers. This does not require root, containerd or Linux."`

	Up     DevUpCmd     `cmd:"" help:"Create the development cluster, or start it again."`
	Status DevStatusCmd `cmd:"" default:"1" help:"Show the hosts of the development cluster."`
	Down   DevDownCmd   `cmd:"" help:"Stop the development cluster and delete all of its data."`
	Stop   DevStopCmd   `cmd:"" help:"Shut down a host, or simulate a power failure with --kill."`
	Start  DevStartCmd  `cmd:"" help:"Start a stopped host and its pods."`
	Open   DevOpenCmd   `cmd:"" help:"Print the URL of a service or ingress, and open it in a browser if one is available."`

	Node  DevNodeCmd  `cmd:"" hidden:"" help:"Run a simulated node, as a child process of dev up."`
	Share DevShareCmd `cmd:"" hidden:"" help:"Update the client configuration of the user who ran sudo, as a child process of dev up and dev down."`
	Relay DevRelayCmd `cmd:"" hidden:"" help:"Relay servers on this machine's loopback, as a child process of dev up."`
}

// AfterApply empties Dir unless the user has chosen it, because the default depends on the kind of cluster.
func (d *DevCmd) AfterApply(k *kong.Context) error {
	if os.Getenv("BERTH_DEV_DIR") == "" && !slices.ContainsFunc(k.Path, func(p *kong.Path) bool { return p.Flag != nil && p.Flag.Name == "dir" }) {
		d.Dir = ""
	}
	return nil
}

// DevUpCmd is `berth dev up`. An existing cluster keeps the settings whose flags are not given.
type DevUpCmd struct {
	Masters *int     `placeholder:"N" help:"Number of masters: 1, 3 or 5. Default: 3, or the current number in an existing cluster."`
	Nodes   *int     `placeholder:"N" help:"Number of nodes. Default: 3, or the current number in an existing cluster."`
	Zones   []string `placeholder:"ZONE" help:"Zones to assign to the nodes in round-robin order. Default: the zones of --split, otherwise a, b and c."`

	Subnet   string   `placeholder:"RANGE" group:"network" help:"IP address range for the hosts. Default: 10.77.0.0/24."`
	Pods     string   `placeholder:"RANGE" group:"network" help:"IP address range for pods, from which each node gets a subnet. Default: 10.78.0.0/16."`
	NodeBits int      `placeholder:"BITS" group:"network" help:"Prefix length of each node's pod subnet. Default: 24."`
	Services string   `placeholder:"RANGE" group:"network" help:"IP address range for services. Default: 10.79.0.0/16, or the first free range starting at 10.200.0.0/16."`
	Split    []string `placeholder:"ZONE" group:"network" help:"Zones whose nodes get a separate network segment. This machine routes between the segments."`

	Latency      object.Duration  `group:"network" help:"Network latency to add to traffic into each --split segment, if the kernel supports it."`
	NodeTimeout  *object.Duration `placeholder:"DURATION" group:"limits" help:"Mark a node as lost after this long without a heartbeat. Default: 30s."`
	LeaveTimeout *object.Duration `placeholder:"DURATION" group:"limits" help:"Maximum time to delay a pod's stop signal until all nodes have removed the pod from its services. For rollouts and other requested stops, the limit is at least 18s. Default: 1s."`
	ResolvConf   string           `type:"path" placeholder:"FILE" group:"network" help:"File that lists the upstream DNS servers for names outside the cluster. Default: /etc/resolv.conf."`
	Insecure     []string         `placeholder:"HOST:PORT" group:"images" help:"Registries to access without TLS. The hosts can also use a registry on this machine's localhost."`
}

// DevOpenCmd is `berth dev open`.
type DevOpenCmd struct {
	cli.NamespaceFlags
	Object string `arg:"" complete:"service" help:"Name of a service, or ingress/NAME."`
	Print  bool   `help:"Print the URL without opening a browser."`
}

// DevStatusCmd is `berth dev status`.
type DevStatusCmd struct{ cli.JSONFlag }

// DevDownCmd is `berth dev down`.
type DevDownCmd struct{}

// DevStopCmd is `berth dev stop`.
type DevStopCmd struct {
	Host string `arg:"" help:"Name of the host, such as m1 or n2."`
	Kill bool   `help:"Simulate a power failure by killing all processes of the host at once."`
}

// DevStartCmd is `berth dev start`.
type DevStartCmd struct {
	Host string `arg:"" help:"Name of the host, such as m1 or n2."`
}

// DevNodeCmd is `berth dev node`.
type DevNodeCmd struct {
	Host  string            `arg:"" help:"Name of the node."`
	Data  string            `required:"" help:"Data directory."`
	API   string            `required:"" name:"listen" help:"Address of the node's API."`
	Join  []string          `required:"" help:"Addresses of the masters."`
	Label map[string]string `mapsep:"none" help:"Labels of the node."`
}

// DevRelayCmd is `berth dev relay`.
type DevRelayCmd struct {
	Sockets int `arg:"" help:"Number of inherited sockets."`
}

// DevShareCmd is `berth dev share`.
type DevShareCmd struct{}
