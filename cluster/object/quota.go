package object

import (
	"cmp"
	"math"
)

// ReasonLowersQuota is the reason of a planned change that lowers a quota after the workloads have shrunk to fit it.
const ReasonLowersQuota = "lowers_quota"

// Covers reports whether a quota, which may be nil, admits a use.
func (q *Quota) Covers(use Quota) bool {
	return q == nil || (q.Pods == 0 || use.Pods <= q.Pods) && (q.CPU == 0 || use.CPU <= q.CPU) &&
		(q.Memory == 0 || use.Memory <= q.Memory) && (q.Storage == 0 || use.Storage <= q.Storage)
}

// LowersQuota reports whether a change does nothing but lower or add limits in the quota of a namespace.
func LowersQuota(before, after Object) bool {
	was, _ := before.(*Namespace)
	is, _ := after.(*Namespace)
	if was == nil || is == nil || is.Spec.Quota == nil {
		return false
	}
	rest, q := *is, is.Spec.Quota
	rest.Spec.Quota = was.Spec.Quota
	limits := Quota{cmp.Or(q.CPU, math.MaxInt32), cmp.Or(q.Memory, math.MaxInt64), cmp.Or(q.Pods, math.MaxInt32), cmp.Or(q.Storage, math.MaxInt64)}
	return was.Stack == is.Stack && Equal(was, &rest) && !Equal(was, is) && was.Spec.Quota.Covers(limits)
}
