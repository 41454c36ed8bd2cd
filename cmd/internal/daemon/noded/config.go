package noded

import (
	"io"
	"log/slog"
	"path/filepath"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
)

// Config has the settings of a node. Its tags describe them as the flags of berth node run.
type Config struct {
	Name             string            `placeholder:"NAME" help:"Name of the node. Default: the hostname."`
	Data             string            `default:"/var/lib/berth/node" placeholder:"DIR" help:"Data directory, which holds images, containers and the checkpoint of the pods."`
	State            string            `placeholder:"DIR" group:"runtime" help:"Directory for sockets and mounts, which is kept in memory. Its path must be shorter than 64 bytes. Default: run in the data directory."`
	Listen           string            `default:"0.0.0.0:7410" placeholder:"HOST:PORT" group:"addresses" help:"Address on which the agent's API listens for the masters."`
	Advertise        string            `placeholder:"HOST" group:"addresses" help:"Hostname or IP address at which other machines reach this node. With auto, the node uses the address from which it reaches the masters, and exits to be restarted when it loses that address."`
	Join             []string          `placeholder:"HOST:PORT" help:"Addresses of the masters."`
	JoinToken        string            `env:"BERTH_JOIN_TOKEN" placeholder:"TOKEN" help:"Join token with the role node, from berth token create --role node. Not needed if this node has already joined."`
	Label            map[string]string `mapsep:"none" placeholder:"KEY=VALUE" help:"Labels to set when the node first joins, such as zone=a."`
	CPU              object.CPU        `name:"cpu" placeholder:"CORES" group:"limits" help:"Number of CPU cores available to pods. Default: all cores."`
	Memory           object.Bytes      `placeholder:"SIZE" group:"limits" help:"Enforced memory limit for all pods together. Default: the machine's memory less 320Mi and 5%."`
	ContainerdSocket string            `placeholder:"SOCKET" group:"runtime" help:"Socket of an existing containerd. By default, the agent starts its own."`
	Runtime          string            `default:"runc" placeholder:"PROGRAM" group:"runtime" help:"OCI runtime that runs the containers."`
	ResolvConf       string            `default:"/etc/resolv.conf" placeholder:"FILE" group:"network" help:"File that lists the upstream DNS servers for names outside the cluster. Ignored if the network object lists DNS servers."`
	Ingress          bool              `group:"network" help:"Serve ingresses even without the label berth/ingress=true. Only nodes with that label receive the secrets of ingresses."`
	IngressHTTP      []string          `name:"ingress-http" default:":80" placeholder:"HOST:PORT" group:"network" help:"Addresses on which to serve ingresses over HTTP."`
	IngressHTTPS     []string          `name:"ingress-https" default:":443" placeholder:"HOST:PORT" group:"network" help:"Addresses on which to serve ingresses over HTTPS."`
	IngressClosed    bool              `name:"ingress-closed" group:"network" help:"Do not open the firewall for the ports of ingresses, so that your own rules decide who can connect."`
	Insecure         []string          `placeholder:"HOST:PORT" group:"images" help:"Registries to access without TLS. Registries on loopback addresses are always treated this way."`
	RegistryConfig   string            `default:"/etc/containerd/certs.d" placeholder:"DIR" group:"images" help:"Directory that configures registry mirrors and CAs, in containerd's format (REGISTRY/hosts.toml)."`
	RegistryAuth     string            `env:"BERTH_REGISTRY_AUTH" default:"/etc/berth/registry-auth.json" placeholder:"FILE" group:"images" help:"File with registry logins and credential helpers for the pods of all namespaces, in the format of Docker's config.json."`
	CDIDir           []string          `name:"cdi-dir" env:"BERTH_CDI_DIR" default:"/etc/cdi,/var/run/cdi" placeholder:"DIR" group:"runtime" help:"Directories with specifications of the Container Device Interface (CDI), such as for GPUs."`
	LeaveTimeout     object.Duration   `default:"1s" placeholder:"DURATION" group:"limits" help:"Maximum time to delay a pod's stop signal until all nodes have removed the pod from its services. For rollouts and other requested stops, the limit is at least 18s."`
	KeepPods         bool              `group:"runtime" help:"Keep pods running when the agent stops, such as for an upgrade, instead of stopping and removing them. Shutting down the machine always stops the pods, and they start again when it boots."`
	LogLevel         slog.Level        `default:"info" placeholder:"LEVEL" group:"logs" help:"Log level: debug, info, warn or error."`
	LogFormat        string            `default:"text" enum:"text,json" placeholder:"FORMAT" group:"logs" help:"Log format: text, or json for one JSON object per line."`

	Version string    `kong:"-"` // of this program
	Log     io.Writer `kong:"-"`

	followsAddress bool               // Advertise was AdvertiseAuto
	machine        object.NodeMachine // set while the agent runs
}

// AdvertiseAuto is the value of --advertise with which a node follows the address of its machine.
const AdvertiseAuto = "auto"

// files returns the directory of the node's certificate.
func (c *Config) files() pki.Files { return pki.Files{Dir: filepath.Join(c.Data, "pki")} }
