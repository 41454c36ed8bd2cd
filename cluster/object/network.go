package object

import (
	"cmp"
	"maps"
	"net/netip"
	"time"
)

// NetworkName is the name of the one network that a cluster has.
const NetworkName = "cluster"

// What a cluster is founded with unless its founder says otherwise.
const (
	PodsDefault      = "10.78.0.0/16"
	NodeBitsDefault  = 24
	ServicesDefault  = "10.79.0.0/16"
	NodePortsDefault = "30000-32767"
)

// NetworkSpec is what all nodes have to agree upon.
type NetworkSpec struct {
	Mode      string   `json:"mode" hcl:"mode" default:"auto" enum:"auto,route,vxlan,wireguard" effect:"in_place" doc:"How pod traffic travels between nodes. vxlan encapsulates the packets, and wireguard also encrypts them. route uses direct routes, which requires one network segment that does not check addresses. auto uses routes within a segment and VXLAN otherwise. A block without it keeps the current mode."`
	Pods      string   `json:"pods,omitempty" hcl:"pods" effect:"in_place" doc:"CIDR range of pod IP addresses. A new range must include the subnets of all nodes. Default: set when the cluster is created."`
	NodeBits  int      `json:"node_bits,omitempty" hcl:"node_bits" effect:"in_place" doc:"Prefix length of each node's pod subnet. A /24 has addresses for 253 pods. Default: set when the cluster is created."`
	Services  string   `json:"services,omitempty" hcl:"services" effect:"in_place" doc:"CIDR range of the services' virtual IP addresses. A new range must include all existing services. Default: set when the cluster is created."`
	NodePorts string   `json:"node_ports,omitempty" hcl:"node_ports" effect:"in_place" doc:"Port range for services of type node_port, as FIRST-LAST. Default: set when the cluster is created."`
	MTU       int      `json:"mtu,omitempty" hcl:"mtu" effect:"in_place" doc:"MTU of the pods' network interfaces, in bytes. Default: the node's MTU minus the encapsulation overhead."`
	CNI       string   `json:"cni,omitempty" hcl:"cni" host:"*" effect:"in_place" doc:"Directory that holds a CNI configuration on every node. If set, its CNI plugins connect the pods to the network."`
	Upstream  []string `json:"upstream,omitempty" hcl:"upstream" effect:"in_place" doc:"Upstream DNS servers for names outside the cluster, as ADDRESS or ADDRESS:PORT. Default: the node's DNS servers."`

	Access        string   `json:"access,omitempty" hcl:"access" enum:",closed,open" older:"omit" effect:"in_place" doc:"Whether machines outside the cluster can connect to the addresses of pods and services. Ingresses, node ports and host ports are always reachable. Default: the current setting, which is closed in new clusters."`
	AllowFrom     []string `json:"allow_from,omitempty" hcl:"allow_from" effect:"in_place" doc:"IPv4 addresses or CIDR ranges outside the cluster that can connect to pods and services although access is closed."`
	KeyGeneration int      `json:"key_generation,omitempty" hcl:"key_generation" effect:"in_place" doc:"Whenever this number changes, every node replaces its WireGuard key."`

	TrustedProxies []string `json:"trusted_proxies,omitempty" hcl:"trusted_proxies" effect:"in_place" doc:"IP addresses or CIDR ranges of HTTP proxies in front of the ingress nodes. For a load balancer that forwards TCP, use proxy_protocol instead. Their X-Forwarded-For, X-Forwarded-Proto and X-Forwarded-Host headers are kept; those of other clients are replaced."`
	ProxyHeaders   string   `json:"proxy_headers,omitempty" hcl:"proxy_headers" enum:",all,client" effect:"in_place" doc:"Which headers of trusted_proxies are kept. client keeps only X-Forwarded-For and X-Forwarded-Proto, for a CDN that passes on a visitor's own X-Forwarded-Host. Default: all."`
	ProxyProtocol  []string `json:"proxy_protocol,omitempty" hcl:"proxy_protocol" effect:"in_place" doc:"IP addresses or CIDR ranges of TCP load balancers in front of the ingress nodes. Their connections to HTTP, HTTPS and forwarded TCP ports must begin with a PROXY protocol header, which names the client."`
	DrainDelay     Duration `json:"drain_delay,omitzero" hcl:"drain_delay" effect:"in_place" doc:"Time that load balancers need to notice a change in the health check of an ingress node. The drain of such a node waits this long. If it is unset or 0s, the time is 15s."`

	Entrance []string `json:"entrance,omitempty" hcl:"entrance" effect:"in_place" doc:"Up to 16 IP addresses or host names at which clients reach a working ingress node, such as those of a load balancer or a floating address. Berth does not create them. It shows them as the target for DNS records, and plans assume that they survive the loss of a node."`
}

// NetworkAccessSince is the first format whose masters store NetworkSpec.Access, and whose nodes obey it.
const NetworkAccessSince = 4

// The UDP ports of the tunnels between nodes.
const (
	VXLANPort     = 8472
	WireGuardPort = 51871 // not the customary 51820, which a VPN of the machine may use
)

// NodeNetwork is what a node reports of its paths to the pods of other nodes.
type NodeNetwork struct {
	Mode      string `json:"mode,omitempty"`       // in which it is ready to receive
	Switching bool   `json:"switching,omitempty"`  // it still sends to some nodes in the previous mode
	PublicKey string `json:"public_key,omitempty"` // of WireGuard
	Userspace bool   `json:"userspace,omitempty"`  // it runs wireguard-go, because its kernel lacks WireGuard
	Probed    bool   `json:"probed,omitempty"`     // its first test of the paths has ended
	Problem   string `json:"problem,omitempty"`    // with the likely cause and the remedy

	// Unreachable has the sorted names of the nodes that fail its path tests, separated by commas.
	Unreachable string `json:"unreachable,omitempty" older:"omit"`
	// Isolated means that it reaches no other node, while the others reach each other. It is not ready then.
	Isolated bool `json:"isolated,omitempty" older:"omit"`

	// AlwaysIngress means that it was started with --ingress, and serves ingresses without the label.
	AlwaysIngress bool `json:"always_ingress,omitempty" older:"omit"`
	// InRotation means that load balancers may send it requests: it serves ingresses, and a drain has not yet
	// failed its health check for the network's DrainDelay.
	InRotation bool `json:"in_rotation,omitempty" older:"omit"`
}

var carrierNAT = netip.MustParsePrefix("100.64.0.0/10")

// IsPublic reports whether an address can be one of the internet.
func IsPublic(a netip.Addr) bool {
	return a.IsGlobalUnicast() && !a.IsPrivate() && !carrierNAT.Contains(a.Unmap())
}

// NetworkStatus is the account of the ranges that nodes have and had.
type NetworkStatus struct {
	// Allotted is what nodes have, put together to the fewest ranges. What is in it
	// and no node's any more is of a node that was removed.
	Allotted []string    `json:"allotted,omitempty"`
	Held     []HeldRange `json:"held,omitempty"`
	Waiting  int         `json:"waiting,omitempty"` // nodes that no range is left for
}

// HeldRange was a node's that is no more; packets to its pods may still be under way.
type HeldRange struct {
	Range string    `json:"range"`
	Until time.Time `json:"until"`
}

// Network is the network of pods and services; there is one, named NetworkName,
// made when the cluster is founded.
type Network struct {
	Meta   `json:"meta"`
	Spec   NetworkSpec   `json:"spec,omitzero"`
	Status NetworkStatus `json:"status,omitzero"`
}

func (o *Network) SpecPtr() any   { return &o.Spec }
func (o *Network) StatusPtr() any { return &o.Status }
func (o *Network) Clone() Object  { c := *o; return &c }

// FoundNetwork is the network that a cluster is founded with: defaults take the
// place of what is left open. The error says what in it cannot be.
func FoundNetwork(n NetworkSpec) (*Network, error) {
	n.Mode = cmp.Or(n.Mode, "auto")
	n.Pods, n.NodeBits = cmp.Or(n.Pods, PodsDefault), cmp.Or(n.NodeBits, NodeBitsDefault)
	n.Services, n.NodePorts = cmp.Or(n.Services, ServicesDefault), cmp.Or(n.NodePorts, NodePortsDefault)
	o := &Network{Meta: Meta{Kind: KindNetwork, Name: NetworkName}, Spec: n}
	if diags := Validate(o); diags.HasErrors() {
		return nil, &Error{Code: CodeInvalid, Message: "invalid network settings: " + diags[0].Detail, Hint: "Choose others with --pods, --node-bits, --services and --node-ports.", Diagnostics: diags}
	}
	return o, nil
}

// PodPool is the range that nodes' ranges are cut from, and the length of their
// prefix; false if the network does not say, or not rightly.
func (n *NetworkSpec) PodPool() (pool netip.Prefix, bits int, ok bool) {
	pool, ok = Prefix(n.Pods)
	return pool, n.NodeBits, ok && n.NodeBits >= pool.Bits() && n.NodeBits <= pool.Addr().BitLen()
}

// ServicePool is the range of the services' addresses.
func (n *NetworkSpec) ServicePool() (netip.Prefix, bool) { return Prefix(n.Services) }

// KeepsNodes says for which nodes' ranges a network would have no place: what
// they have cannot be taken from them while their pods run. It is empty for a
// change that can be made.
func (n *NetworkSpec) KeepsNodes(nodes []*Node) Diagnostics {
	var out Diagnostics
	pool, ok := Prefix(n.Pods)
	services, hasServices := n.ServicePool()
	for _, x := range nodes {
		r, given := Prefix(x.Spec.PodRange)
		if !given {
			continue
		}
		if ok && (!pool.Contains(r.Addr()) || r.Bits() < pool.Bits()) {
			out.Errorf("pods", "Node left out", "The pods' range %s leaves out node %s, which has %s. Choose a range that contains it, or drain and remove the node first.", pool, x.Name, r)
		}
		if hasServices && services.Overlaps(r) {
			out.Errorf("services", "Ranges overlap", "The services' range %s shares addresses with the pods of node %s, which has %s.", services, x.Name, r)
		}
	}
	return out
}

// Ranges returns the ranges whose packets go to a node: the one that the masters have allotted
// to it and, as long as it still uses another, that one too.
func (o *Node) Ranges() []netip.Prefix {
	var out []netip.Prefix
	for _, s := range []string{o.Spec.PodRange, o.Status.PodRange} {
		if p, err := netip.ParsePrefix(s); err == nil && (len(out) == 0 || out[0] != p.Masked()) {
			out = append(out, p.Masked())
		}
	}
	return out
}

// ForNetwork returns what other nodes need of a node: its labels, drain, condition, address, pod ranges, mode and key,
// and the signs that it or its peers have failed.
func (o *Node) ForNetwork() *Node {
	return &Node{
		Meta: Meta{Kind: o.Kind, Name: o.Name, Labels: o.Labels, Created: o.Created, Version: o.Version, StatusVersion: o.StatusVersion},
		Spec: NodeSpec{PodRange: o.Spec.PodRange, Drain: o.Spec.Drain},
		Status: NodeStatus{
			Condition: o.Status.Condition, SilentSince: o.Status.SilentSince,
			Address: o.Status.Address, PodRange: o.Status.PodRange, Network: o.Status.Network.forPeers(),
		},
	}
}

// SameForNetwork reports whether the results of ForNetwork for two versions of a node differ only in their versions.
func (o *Node) SameForNetwork(x *Node) bool {
	return o.Spec.PodRange == x.Spec.PodRange && o.Status.PodRange == x.Status.PodRange && o.Status.Address == x.Status.Address && maps.Equal(o.Labels, x.Labels) &&
		o.Status.Condition == x.Status.Condition && o.Status.SilentSince.Equal(x.Status.SilentSince) &&
		o.Spec.Drain == x.Spec.Drain && o.Status.Network.forPeers() == x.Status.Network.forPeers()
}

func (n NodeNetwork) forPeers() NodeNetwork {
	return NodeNetwork{Mode: n.Mode, PublicKey: n.PublicKey, Unreachable: n.Unreachable, Isolated: n.Isolated, AlwaysIngress: n.AlwaysIngress}
}

// NetworkView is what a node has to know of the cluster's network at one index.
// The lists are ordered by Ref; objects that did not change keep their pointers
// from view to view. It must not be changed.
type NetworkView struct {
	Index     uint64
	Network   *Network // nil before the first answer of the masters
	Nodes     []*Node  // may have only the fields of Node.ForNetwork
	Services  []*Service
	Endpoints []*Endpoints
	Ingresses []*Ingress
	Policies  []*PolicyRules
	Masters   []netip.AddrPort // of their APIs, in order

	// Abandoned has the sorted names of the nodes that are lost, or that this node cannot reach. Connections to
	// their pods are reset, unless a pod is still a ready endpoint in this view. The agent sets it, and does not save it.
	Abandoned []string `json:"-"`
}
