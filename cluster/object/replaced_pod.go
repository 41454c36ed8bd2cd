package object

import (
	"strings"
	"time"
)

// ReplacedPod describes a former pod whose logs a node has kept. The masters do not store it.
type ReplacedPod struct {
	Node string `json:"node,omitempty"`
	ID   string `json:"id,omitempty"` // unique on the node

	Namespace string            `json:"namespace"`
	Name      string            `json:"name"`
	Created   uint64            `json:"created"`
	Owner     Ref               `json:"owner,omitzero"`
	Stack     string            `json:"stack,omitempty"`
	Labels    map[string]string `json:"labels,omitempty"`

	Containers []string       `json:"containers"`           // the first one is the default
	ExitCodes  map[string]int `json:"exit_codes,omitempty"` // by container, as far as the node has seen them

	FirstLine time.Time `json:"first_line,omitzero"`
	Removed   time.Time `json:"removed,omitzero"`
	// Deleted means that the node needed the space of these logs, and of any earlier ones of the workload.
	Deleted bool `json:"deleted,omitempty"`
}

// Workload returns the workload of the pod under its name at that time, or the pod itself if it was declared.
func (p *ReplacedPod) Workload() Ref {
	switch p.Owner.Kind {
	case "":
		return Ref{Kind: KindPod, Namespace: p.Namespace, Name: p.Name}
	case KindReplicaSet: // it is named DEPLOYMENT-DIGEST
		if deployment, _, ok := strings.CutLast(p.Owner.Name, "-"); ok && deployment != "" {
			return Ref{Kind: KindDeployment, Namespace: p.Namespace, Name: deployment}
		}
	}
	return p.Owner
}

// ReplacedPods lists former pods.
type ReplacedPods struct {
	Items []ReplacedPod `json:"items"`
	// Unavailable has the reason for each node that has not answered.
	Unavailable map[string]string `json:"unavailable,omitempty"`
}
