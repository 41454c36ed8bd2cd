package object

import (
	"cmp"
	"fmt"
	"iter"
	"math"
)

// ReasonLowersQuota is the reason of a planned change that lowers a quota after the workloads have shrunk to fit it.
const ReasonLowersQuota = "lowers_quota"

// Covers reports whether a quota, which may be nil, admits a use of pods, CPU, memory and storage.
func (q *Quota) Covers(use Quota) bool {
	return q == nil || (q.Pods == 0 || use.Pods <= q.Pods) && (q.CPU == 0 || use.CPU <= q.CPU) &&
		(q.Memory == 0 || use.Memory <= q.Memory) && (q.Storage == 0 || use.Storage <= q.Storage)
}

// DeviceLimits returns the limits for devices of a quota, which may be nil. The result must not be changed.
func (q *Quota) DeviceLimits() DeviceCounts {
	if q == nil || q.Devices == nil {
		return nil
	}
	return *q.Devices
}

func (q *Quota) check(c *checker, at *step) { q.DeviceLimits().validate(c, at) }

// LowersQuota reports whether a change does nothing but lower or add limits in the quota of a namespace.
func LowersQuota(before, after Object) bool {
	was, _ := before.(*Namespace)
	is, _ := after.(*Namespace)
	if was == nil || is == nil || is.Spec.Quota == nil {
		return false
	}
	rest, q := *is, is.Spec.Quota
	rest.Spec.Quota = was.Spec.Quota
	for key, old := range was.Spec.Quota.DeviceLimits() {
		if limit, stays := q.DeviceLimits()[key]; !stays || limit > old {
			return false
		}
	}
	limits := Quota{CPU: cmp.Or(q.CPU, math.MaxInt32), Memory: cmp.Or(q.Memory, math.MaxInt64), Pods: cmp.Or(q.Pods, math.MaxInt32), Storage: cmp.Or(q.Storage, math.MaxInt64)}
	return was.Stack == is.Stack && Equal(was, &rest) && !Equal(was, is) && was.Spec.Quota.Covers(limits)
}

// NodePortAdvice says what to do about a NodePortExcess.
const NodePortAdvice = "Use fewer node ports, or ask an administrator to raise node_ports in the quota."

// CountNodePorts returns how many ports of an object, which may be nil, count against a quota. It includes those
// whose numbers have not been chosen yet.
func CountNodePorts(o Object) int {
	switch o := o.(type) {
	case *Ingress:
		return len(o.Spec.Ports)
	case *Service:
		if o.Spec.Type == "node_port" {
			return len(o.Spec.Ports)
		}
	}
	return 0
}

// NodePortExcess returns how a write takes a namespace, which may be nil, further beyond its quota of node ports, or "".
// before and after yield the objects of a kind. Of several versions of an object, the largest counts.
func NodePortExcess(ns *Namespace, before, after func(Kind) iter.Seq[Object]) string {
	if ns == nil || ns.Spec.Quota == nil || ns.Spec.Quota.NodePorts == nil {
		return ""
	}
	total := func(all func(Kind) iter.Seq[Object]) (sum int) {
		counted := map[Ref]int{}
		for _, k := range []Kind{KindService, KindIngress} {
			for o := range all(k) {
				if r, n := o.Ref(), CountNodePorts(o); r.Namespace == ns.Name && n > counted[r] {
					sum, counted[r] = sum+n-counted[r], n
				}
			}
		}
		return sum
	}
	n, limit := total(after), *ns.Spec.Quota.NodePorts
	if n <= limit || n <= total(before) {
		return ""
	}
	return fmt.Sprintf("would bring the namespace %s to %s, and its quota allows %d", ns.Name, count(n, "node port"), limit)
}
