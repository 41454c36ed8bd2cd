package object

import (
	"iter"
	"time"
)

// PrimaryProbe asks a member of a stateful set whether it is the primary. It has the fields of a Probe with other
// defaults, because clients wait until a change of the role is noticed.
type PrimaryProbe struct {
	Takeover Duration   `json:"takeover" hcl:"takeover" default:"30s" doc:"Time that the program needs to promote another member after the primary has failed. Plans use it as the length of a failover, and drains wait at least this long for a new primary."`
	HTTP     *HTTPProbe `json:"http,omitempty" hcl:"http,block" doc:"Sends an HTTP request. Status codes from 200 to 399 count as success."`
	TCP      *TCPProbe  `json:"tcp,omitempty" hcl:"tcp,block" doc:"Opens a TCP connection, and succeeds if it is established."`
	GRPC     *GRPCProbe `json:"grpc,omitempty" hcl:"grpc,block" doc:"Calls the gRPC health service, without TLS. The status SERVING counts as success."`
	Exec     *ExecProbe `json:"exec,omitempty" hcl:"exec,block" doc:"Runs a command in the container. Exit code 0 counts as success."`
	Delay    Duration   `json:"delay,omitempty" hcl:"delay" doc:"Time from the container's start to the first attempt."`
	Period   Duration   `json:"period" hcl:"period" default:"500ms" doc:"Time between attempts, at least 100ms."`
	Timeout  Duration   `json:"timeout" hcl:"timeout" default:"3s" doc:"Time limit for each attempt. An attempt that exceeds it fails."`
	Success  int        `json:"success" hcl:"success" default:"1" doc:"Number of consecutive successes after which the pod claims the role."`
	Failure  int        `json:"failure" hcl:"failure" default:"2" doc:"Number of consecutive failures after which the pod gives up the role."`
}

// Probe returns the probe that a node runs, or nil if p is nil.
func (p *PrimaryProbe) Probe() *Probe {
	if p == nil {
		return nil
	}
	return &Probe{
		HTTP: p.HTTP, TCP: p.TCP, GRPC: p.GRPC, Exec: p.Exec,
		Delay: p.Delay, Period: p.Period, Timeout: p.Timeout, Success: p.Success, Failure: p.Failure,
	}
}

// PrimaryProbe returns the primary probe of the pod, or nil if it has none or t is nil.
func (t *PodTemplate) PrimaryProbe() *PrimaryProbe {
	if t == nil {
		return nil
	}
	for i := range t.Containers {
		if p := t.Containers[i].Primary; p != nil {
			return p
		}
	}
	return nil
}

// ServiceRole restricts a service to the pods that have a role.
type ServiceRole string

// These are the roles that a service can select.
const (
	ServiceRolePrimary ServiceRole = "primary"
	ServiceRoleReplica ServiceRole = "replica"
)

// ReasonNoPrimary is the reason of a rollout whose members were ready, but had no primary for too long.
const ReasonNoPrimary = "no_primary"

// IsPrimary reports whether the masters have given the pod the primary role, and it has neither ended nor been lost.
func (o *Pod) IsPrimary() bool { return o.Status.PrimaryIndex > 0 && !o.Terminal() }

// PrimaryAmong returns the pod that became primary last, or nil if none is a primary.
func PrimaryAmong(pods iter.Seq[*Pod]) (primary *Pod) {
	for p := range pods {
		if p.IsPrimary() && (primary == nil || p.Status.PrimaryIndex > primary.Status.PrimaryIndex) {
			primary = p
		}
	}
	return primary
}

// Handover records that a stateful set has restarted its primary because of a drain. It is kept until the drain ends,
// so that a role which returns to the node causes no further restart.
type Handover struct {
	Node  string    `json:"node"`
	Since time.Time `json:"since"`
	// Over means that a member has taken the role, or that the time for that has run out.
	Over bool `json:"over,omitempty"`
}

// HandoverFrom returns the handover for the drain of a node, or nil.
func (s *StatefulSetStatus) HandoverFrom(node string) *Handover {
	for i := range s.Handovers {
		if s.Handovers[i].Node == node {
			return &s.Handovers[i]
		}
	}
	return nil
}

// StopHandover is the StopWhy of a primary that a drain restarts.
const StopHandover = "restarted so that a member on another node becomes the primary"

// HandoverState says why a stateful set has no primary outside the nodes that are shut down.
type HandoverState string

// These are the states of a handover that has not succeeded.
const (
	HandoverPending    HandoverState = "pending"    // it ends by itself during a drain
	HandoverImpossible HandoverState = "impossible" // the set cannot restart its primary now
	HandoverFailed     HandoverState = "failed"     // the restart has not moved the role
)

// describe continues a sentence that begins with the name of the set.
func (s HandoverState) describe() string {
	switch s {
	case HandoverPending:
		return "has yet to hand its primary role to a member on another node"
	case HandoverImpossible:
		return "would lose its primary, which cannot hand over its role until the other members are ready"
	}
	return "would have no primary: the drain has restarted it once, but no member on another node has kept the role"
}
