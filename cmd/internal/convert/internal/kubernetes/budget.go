package kubernetes

import (
	"cmp"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
)

// disruptionBudget translates a PodDisruptionBudget to a block in each workload that it selects.
func (c *converter) disruptionBudget(m *manifest) {
	spec := m.Get("spec")
	least, most := spec.Get("minAvailable"), spec.Get("maxUnavailable")
	m.leftOut = true
	var amount object.Amount
	if err := amount.UnmarshalText([]byte(cmp.Or(least, most).Peek())); err != nil || amount.N > maxPods || least != nil && most != nil {
		c.Lost(nil, m.Node, "%s is not translated: it needs either minAvailable or maxUnavailable, as a number or a percentage.", m)
		return
	}
	covered, pods := c.coveredBy(m), 0
	for _, w := range covered {
		pods += max(w.replicas, 1)
	}
	spec.Ignore("selector", "minAvailable", "maxUnavailable")
	for _, w := range covered {
		b, share := w.object.Add("disruption_budget", ""), amount
		switch {
		case len(covered) == 1 || amount.N == 0:
		case amount.Percent:
			c.Check(b, spec.Get("selector"), "%s covers %d workloads together. Its percentage now applies to each of them.", m, len(covered))
		case least != nil:
			share.N = (amount.N*min(max(w.replicas, 1), maxPods) + pods - 1) / pods
			c.Check(b, least, "%s requires %d pods of %d workloads together. This is the share of this one, rounded up.", m, amount.N, len(covered))
		default:
			c.Lost(b, most, "%s covers %d workloads together. The limit now applies to each of them, so more pods can be unavailable at once.", m, len(covered))
		}
		var value draft.Expr = draft.Int(share.N)
		if share.Percent {
			value = draft.Text(share.String())
		}
		if least != nil {
			b.Set("min_available", value)
		} else {
			b.Set("max_unavailable", value)
		}
		if policy := spec.Get("unhealthyPodEvictionPolicy"); !policy.OneOf("AlwaysAllow") && policy.OneOf("IfHealthyBudget") {
			c.Check(b, policy, "Berth's budgets protect only ready pods, as with AlwaysAllow.")
		}
		c.Rest(b, spec)
		w.budget, m.leftOut, m.merged = m, false, true
	}
}

// coveredBy returns the workloads that can get a budget, and reports the others that it selects.
func (c *converter) coveredBy(m *manifest) []*workload {
	var selected, covered []*workload
	// An empty selector selects all pods in policy/v1, and none in policy/v1beta1.
	selector := m.Get("spec", "selector")
	if empty := len(selector.Get("matchLabels").Entries())+len(selector.Get("matchExpressions").Items()) == 0; !empty ||
		m.version == "policy/v1" && selector != nil && len(selector.Unread()) == 0 {
		selected = c.matching(m.namespace, selector)
	}
	if len(selected) == 0 {
		c.Check(nil, m.Node, "%s is left out: it selects no workload of the input.", m)
	}
	for _, w := range selected {
		if w.isReplicated() && w.budget == nil {
			covered = append(covered, w)
		}
	}
	const unsupported = "%s does not protect these pods: only deployments and stateful sets have disruption budgets."
	for _, w := range selected {
		switch b := w.object.Block; {
		case w.budget != nil:
			c.Lost(b, selector, "%s is not translated for this workload, which has the budget of %s already.", m, w.budget)
		case w.isReplicated():
		// kubectl drain does not evict the pods of daemon sets, and jobs often just share the labels of their application.
		case w.object.Kind == object.KindDaemonSet || len(covered) > 0:
			c.Check(b, selector, unsupported, m)
		default:
			c.Lost(b, selector, unsupported, m)
		}
	}
	return covered
}
