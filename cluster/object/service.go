package object

import (
	"strconv"
	"strings"
)

// ClusterDomain ends the DNS names of services.
const ClusterDomain = "cluster.local"

// ServiceSpec is one name for the pods that a selector picks.
type ServiceSpec struct {
	Selector        map[string]string `json:"selector,omitempty" hcl:"selector" effect:"in_place" doc:"Labels of the pods that receive the traffic, in the same namespace. Required unless type is external."`
	Ports           []ServicePort     `json:"ports,omitempty" hcl:"port,block" effect:"in_place" doc:"Ports that the service exposes."`
	Type            string            `json:"type" hcl:"type" default:"cluster" enum:"cluster,node_port,headless,external" effect:"in_place" doc:"How the service is exposed. cluster gives it a virtual IP address inside the cluster. node_port also opens a port on every node. headless resolves to the pods' own addresses. external is a DNS alias for a host outside the cluster."`
	Address         string            `json:"address,omitempty" hcl:"address" effect:"in_place" doc:"Virtual IP address, within the network's service range. Default: chosen at plan time and then kept."`
	ExternalName    string            `json:"external_name,omitempty" hcl:"external_name" effect:"in_place" doc:"Host name that a service of type external points to."`
	Affinity        string            `json:"affinity" hcl:"affinity" default:"none" enum:"none,client_ip" effect:"in_place" doc:"Session affinity. With client_ip, connections from one client go to the same pod."`
	AffinityTimeout Duration          `json:"affinity_timeout,omitempty" hcl:"affinity_timeout" effect:"in_place" doc:"How long session affinity lasts after the client's last connection. Default: 3h."`
	Preview         bool              `json:"preview,omitempty" hcl:"preview" effect:"in_place" doc:"Sends traffic only to the newest version of the selected deployments, once it is ready. Use it to test a canary or blue-green update."`
	Shares          []ServiceShare    `json:"shares,omitempty" hcl:"share,block" effect:"in_place" doc:"Splits connections between groups of pods by weight. Pods that are in no share then get no connections."`
	IncludeUnready  bool              `json:"include_unready,omitempty" hcl:"include_unready" effect:"in_place" doc:"Gives pods traffic and DNS records as soon as they have an address, even if they are not ready. Pods that are stopping still leave the service."`
	Aliases         []string          `json:"aliases,omitempty" hcl:"aliases" effect:"in_place" doc:"Additional DNS names of the service, which resolve only for pods of the same namespace. They can contain dots, underscores and capitals."`
	AllPorts        bool              `json:"all_ports,omitempty" hcl:"all_ports" effect:"in_place" doc:"Forwards every port of the virtual address that has no port block to the same port of a pod. Pods with host_network receive only the declared ports."`
	Role            ServiceRole       `json:"role,omitempty" hcl:"role" enum:",primary,replica" effect:"in_place" doc:"Restricts the service by the primary probe of its pods. primary leads to the one pod that became primary last, and replica to the other ready pods."`
}

// ServiceShare is the part of a service's connections that a set of its pods gets.
type ServiceShare struct {
	Name     string            `json:"name" hcl:"name,label" doc:"Name of the share."`
	Selector map[string]string `json:"selector" hcl:"selector,required" doc:"Labels that select this share's pods among those of the service. A pod belongs to the first share that matches."`
	Weight   int               `json:"weight" hcl:"weight,required" zero:"valid" doc:"Weight from 0 to 10000, relative to the sum of all weights. If a share has no ready pods, the other shares get its connections."`
}

// ServicePort leads from a port of the service to one of the pods.
type ServicePort struct {
	Name     string  `json:"name" hcl:"name,label" doc:"Name of the port."`
	Port     int     `json:"port" hcl:"port,required" doc:"Port that clients connect to, from 1 to 65535."`
	Target   PortRef `json:"target,omitempty" hcl:"target" doc:"Name or number of the pods' port to forward to. Default: the value of port."`
	Protocol string  `json:"protocol" hcl:"protocol" default:"tcp" enum:"tcp,udp,sctp" doc:"Transport protocol."`
	NodePort int     `json:"node_port,omitempty" hcl:"node_port" doc:"Port to open on every node, for a service of type node_port. Default: chosen at plan time and then kept."`
}

// Service is one name for the ready pods that its selector picks.
type Service struct {
	Meta   `json:"meta"`
	Spec   ServiceSpec   `json:"spec"`
	Status ServiceStatus `json:"status,omitzero" older:"omit"`
}

func (o *Service) SpecPtr() any   { return &o.Spec }
func (o *Service) StatusPtr() any { return &o.Status }
func (o *Service) Clone() Object  { c := *o; return &c }

// Virtual reports whether the service has an address of its own.
func (s *ServiceSpec) Virtual() bool { return s.Type == "cluster" || s.Type == "node_port" }

// Claims are what no other service may have: the virtual address, and the node
// ports as PROTOCOL/PORT.
func (s *ServiceSpec) Claims() []string {
	if !s.Virtual() {
		return nil
	}
	var out []string
	if s.Address != "" {
		out = append(out, s.Address)
	}
	if s.Type == "node_port" {
		for _, p := range s.Ports {
			if p.NodePort != 0 {
				out = append(out, NodePortClaim(p.Protocol, p.NodePort))
			}
		}
	}
	return out
}

// NodePortClaim is how Claims writes a node port.
func NodePortClaim(protocol string, port int) string { return protocol + "/" + strconv.Itoa(port) }

// Host is the DNS name of the service.
func (o *Service) Host() string { return serviceHost(&o.Meta) }

func serviceHost(m *Meta) string { return m.Name + "." + m.Namespace + ".svc." + ClusterDomain }

// EndpointsSpec lists where a service leads, ordered by pod name.
type EndpointsSpec struct {
	// Shares are those of a canary under way, in place of the service's own.
	Shares   []EndpointShare `json:"shares,omitempty"`
	Ready    []Endpoint      `json:"ready,omitempty"`
	NotReady []Endpoint      `json:"not_ready,omitempty"`
	// Leaving are pods that are stopping: nothing new is led to them, what they have
	// goes on. One that is in no list is gone.
	Leaving []Endpoint `json:"leaving,omitempty"`
	// LastRemoval is the last version of the object in which an endpoint stopped being ready, or its first
	// version. It is 0 if that is this version. A pod that stops waits until the nodes have applied it.
	LastRemoval uint64 `json:"last_removal,omitempty" older:"omit"`
}

// CountUnready returns how many pods are listed as ready only because the service has include_unready.
func (s *EndpointsSpec) CountUnready() int {
	n := 0
	for i := range s.Ready {
		if s.Ready[i].Unready {
			n++
		}
	}
	return n
}

// EndpointShare is the part of the connections for the endpoints of that share.
type EndpointShare struct {
	Name   string `json:"name"`
	Weight int    `json:"weight"`
}

// SharesIn are the shares by which the service's connections are divided now:
// those of a canary if its endpoints have them, or its own.
func (s *ServiceSpec) SharesIn(e *Endpoints) []ServiceShare {
	if e == nil || len(e.Spec.Shares) == 0 {
		return s.Shares
	}
	out := make([]ServiceShare, len(e.Spec.Shares))
	for i, x := range e.Spec.Shares {
		out[i] = ServiceShare{Name: x.Name, Weight: x.Weight}
	}
	return out
}

// Endpoint is one pod behind a service.
type Endpoint struct {
	Pod     string         `json:"pod"`
	Node    string         `json:"node"`
	Address string         `json:"address"`
	Share   string         `json:"share,omitempty"` // the service's share that it counts for
	Ports   map[string]int `json:"ports,omitempty"` // by the service port's name
	// Unready marks a pod that is listed as ready only because the service has include_unready.
	Unready bool `json:"unready,omitempty" older:"omit"`
	// AllPorts marks a pod that also receives the ports that the service does not declare.
	AllPorts bool `json:"all_ports,omitempty"`
	// Lost marks a pod that is not ready only because its node is lost. Nodes that still reach it use it while the
	// service has no ready pod.
	Lost bool `json:"lost,omitempty" older:"omit"`
	// Hostname replaces the pod's name in DNS, if the service is the pod's subdomain.
	Hostname string `json:"hostname,omitempty" older:"omit"`
}

// Endpoints carries the name of its service.
type Endpoints struct {
	Meta `json:"meta"`
	Spec EndpointsSpec `json:"spec"`
}

func (o *Endpoints) SpecPtr() any   { return &o.Spec }
func (o *Endpoints) StatusPtr() any { return nil }
func (o *Endpoints) Clone() Object  { c := *o; return &c }

// ServiceOfHost returns the service that a full host name such as "web.shop.svc.cluster.local" stands for.
func ServiceOfHost(host string) (Ref, bool) {
	rest, full := strings.CutSuffix(strings.ToLower(strings.TrimSuffix(host, ".")), ".svc."+ClusterDomain)
	name, namespace, _ := strings.Cut(rest, ".")
	return Ref{Kind: KindService, Namespace: namespace, Name: name}, full && IsName(name) && IsName(namespace)
}
