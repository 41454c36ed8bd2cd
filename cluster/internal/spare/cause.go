package spare

import "github.com/berthdev/berth/cluster/object"

// Cause is the reason why pods stop.
type Cause int

// These are the causes.
const (
	Removal           Cause = iota // scaling down, a deletion, or a step that the update block of a stateless workload limits
	Repair                         // the pod has ended, or does not work
	Eviction                       // its node is removed or broken, or has a taint that evicts it
	AcceptedOutage                 // a user has asked for the outage, for example by recreate or --allow-outage
	Revert                         // a failed update or move is undone
	Update                         // the update or restart of a stateful set replaces a member
	Relocation                     // a drain or a rebalance moves the pod
	ResumedRelocation              // the same, in a set whose rollout does not wait for a majority
	Preemption                     // a pod of higher priority needs its capacity
	VolumeWork                     // a move or backup of its volume
	VolumeTask                     // a snapshot or restore of its volume, whose user could have accepted an outage
	Shutdown                       // its node is shut down after a drain
	Handover                       // a drain restarts a primary, so that another member takes its role
)

// majorityRule says when a stateful set of three or more members has to keep a majority of them ready.
type majorityRule int

const (
	never majorityRule = iota
	// The next three rules do not hold up a set whose majority has already failed, so that it can be repaired.
	ifMemberIsAway    // a member waits for a node that does not answer
	ifMemberIsMissing // a member is not ready for any reason, or is about to stop
	ifItHasOne        // even if all members are ready, as when the stop takes all that share a volume
	unlessBudgeted    // always, unless the set has a disruption budget
)

// limits are what a cause respects.
type limits struct {
	budget   bool
	majority majorityRule
	lastPod  bool // one ready pod has to stay
}

// limitsOf has the limits of each cause. docs/scheduling.md shows the same table.
var limitsOf = [...]limits{
	Removal:           {},
	Repair:            {},
	Eviction:          {},
	AcceptedOutage:    {},
	Revert:            {},
	Update:            {majority: ifMemberIsAway},
	Relocation:        {budget: true, majority: ifMemberIsAway},
	ResumedRelocation: {budget: true},
	Preemption:        {budget: true, majority: ifMemberIsAway},
	VolumeWork:        {budget: true, majority: ifMemberIsMissing},
	VolumeTask:        {budget: true, majority: ifItHasOne},
	Shutdown:          {budget: true, majority: unlessBudgeted, lastPod: true},
	Handover:          {budget: true, majority: ifMemberIsMissing, lastPod: true},
}

// CauseOf returns the cause with which the task of a volume stops pods.
func CauseOf(t *object.VolumeTask) Cause {
	if t.AllowOutage {
		return AcceptedOutage
	}
	return VolumeTask
}

// Unlimited reports whether nothing can hold up a stop with this cause.
func (c Cause) Unlimited() bool { return limitsOf[c] == limits{} }

// RespectsBudget reports whether disruption budgets limit the cause.
func (c Cause) RespectsBudget() bool { return limitsOf[c].budget }

// Limits reports whether a workload has a limit that the cause respects.
func (c Cause) Limits(w object.Workload) bool {
	l := limitsOf[c]
	byBudget := l.budget && object.BudgetOf(w) != nil
	byMajority := l.majority != never && majorityOf(w) > 0
	return l.lastPod || byBudget || byMajority
}

// Stop is pods that stop together. They may belong to several workloads.
type Stop struct {
	Cause Cause
	Pods  []*object.Pod
}
