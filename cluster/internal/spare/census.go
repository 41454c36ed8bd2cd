package spare

import (
	"math"

	"github.com/berthdev/berth/cluster/object"
)

// Count divides ready pods by what a stop leaves of them.
type Count struct {
	Stopping int
	Staying  int
	Pausing  int // a backup or a move is about to stop them
	Unheard  int // their nodes do not answer, so they may be down
}

// Census is what a stop leaves of a workload.
type Census struct {
	Workload object.Workload
	Pods     Count

	// The other fields are set only for stateful sets, and leave out the members that are being scaled away.
	Members  Count
	Missing  string // the name of a member that neither stays ready nor is part of the stop
	Expected string // the name of such a member that is not waiting for a lost node, and so should be back soon
	Away     bool   // a missing member waits for a node that does not answer
	Lost     int    // the members that wait for lost nodes
}

// Minimum is a number of ready pods that a workload has to keep.
type Minimum struct {
	Workload object.Ref
	Least    int
	Staying  int
	Stopping int
	Majority bool   // Least is the majority of a stateful set
	Missing  string // see Census
}

// Outage describes a minimum that a stop does not keep.
func (m Minimum) Outage() object.DrainOutage {
	return object.DrainOutage{Workload: m.Workload, Ready: m.Staying, Least: m.Least, Majority: m.Majority}
}

// majorityOf returns the majority of a stateful set, or 0 if the workload has none that could outlast a stop.
func majorityOf(w object.Workload) int {
	if set, ok := w.(*object.StatefulSet); ok && set.Replicas() > 2 {
		return set.Replicas()/2 + 1
	}
	return 0
}

// Minimums returns the limits that apply to a cause now. A majority comes first.
func (c Census) Minimums(cause Cause) (list []Minimum) {
	l := limitsOf[cause]
	minimum := func(least int, of Count) Minimum {
		if cause == Shutdown { // the pauses end, whereas the node stays off
			of.Staying += of.Pausing
		}
		return Minimum{Workload: c.Workload.Ref(), Least: least, Staying: of.Staying, Stopping: of.Stopping, Missing: c.Missing}
	}
	if c.keepsMajority(l.majority) {
		m := minimum(majorityOf(c.Workload), c.Members)
		m.Majority = true
		list = append(list, m)
	}
	least := 0
	if b := object.BudgetOf(c.Workload); l.budget && b != nil {
		want, _ := c.Workload.Pods()
		least = b.Least(want)
	}
	if l.lastPod {
		least = max(least, 1)
	}
	if least > 0 {
		list = append(list, minimum(least, c.Pods))
	}
	return list
}

// keepsMajority reports whether a rule requires a majority now.
func (c Census) keepsMajority(rule majorityRule) bool {
	majority := majorityOf(c.Workload)
	if majority == 0 {
		return false
	}
	// Unheard members count here, because more silence must never allow a stop that less silence forbids.
	mayBeReady := c.Members.Stopping + c.Members.Staying + c.Members.Pausing + c.Members.Unheard
	switch rule {
	case ifMemberIsAway:
		// So do lost ones, which no update can repair. One that waits for a node keeps waiting if a second one fails.
		return c.Away && mayBeReady+c.Lost >= majority
	case ifMemberIsMissing:
		return c.Missing != "" && mayBeReady >= majority
	case ifItHasOne:
		return mayBeReady >= majority
	case unlessBudgeted:
		return object.BudgetOf(c.Workload) == nil
	}
	return false
}

// Shortage returns a minimum that the stop does not keep, or nil.
func (c Census) Shortage(cause Cause) *Minimum {
	for _, m := range c.Minimums(cause) {
		if m.Stopping > 0 && m.Staying < m.Least {
			return &m
		}
	}
	return nil
}

// Spare returns how many of the staying pods a cause may stop. It returns false if nothing limits it.
func (c Census) Spare(cause Cause) (pods int, limited bool) {
	pods = math.MaxInt
	for _, m := range c.Minimums(cause) {
		pods = min(pods, max(0, m.Staying-m.Least))
	}
	return pods, pods < math.MaxInt
}
