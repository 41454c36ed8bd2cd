package object

import (
	"encoding/json"
	"time"
)

// QueuePods is the work queue of pods that wait for the choice of an external scheduler. The other
// queues are named after the resource types whose instances they have.
const QueuePods = "pods"

// WorkLease is how long the masters wait for the result of a work item before they give it to
// another process.
const WorkLease = time.Minute

// WorkItem is work of the masters for a program outside of them: an instance for the controller of
// its type, or a pod for its scheduler.
type WorkItem struct {
	ID  string `json:"id"` // of the lease, for the result
	Ref Ref    `json:"ref"`
	// Variables has all variables of an instance's type with their values, as JSON. Those without a
	// value are null, and so are the sensitive ones, which cannot be read.
	Variables json.RawMessage `json:"variables,omitempty"`
	Pods      []*Pod          `json:"pods,omitempty"`     // all that run for the instance, or the one to place
	Deleting  bool            `json:"deleting,omitempty"` // the instance is deleted when the controller reports no error
	Fits      []*Node         `json:"fits,omitempty"`     // the nodes on which the pod fits
	// History changes when the cluster's state or a volume of the instance is restored. It is empty until then.
	History string `json:"history,omitempty" older:"omit"`
}

// WorkResult is the result of a work item.
type WorkResult struct {
	ID           string         `json:"id,omitempty"`
	Variables    map[string]any `json:"variables,omitempty"`     // new values of variables that the controller writes
	RequeueAfter Duration       `json:"requeue_after,omitempty"` // when the item comes again if nothing changes
	Error        string         `json:"error,omitempty"`         // the item comes again, after a second to five minutes
	Node         string         `json:"node,omitempty"`          // chosen by a scheduler; empty: the pod waits
}
