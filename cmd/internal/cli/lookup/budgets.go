package lookup

import (
	"context"
	"slices"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Budgets finds the disruption budgets that keep pods from being stopped. It remembers which owners of pods have no
// budget, so that repeated calls read only the workloads that have one.
type Budgets struct {
	Client    *client.Client
	unlimited map[object.Ref]bool
}

// Exhausted returns the budgets of the pods that have no pod to spare now, ordered by workload. It leaves out
// workloads that it cannot read.
func (b *Budgets) Exhausted(ctx context.Context, pods ...*object.Pod) (out []state.Budget) {
	seen := map[object.Ref]bool{}
	for _, p := range pods {
		if !p.Status.Ready || p.Spec.Stop || p.IsRun() || p.Owner.IsZero() || seen[p.Owner] || b.unlimited[p.Owner] {
			continue
		}
		seen[p.Owner] = true
		v, err := b.load(ctx, p.Owner)
		if err != nil && !object.IsCode(err, object.CodeForbidden) {
			continue
		}
		if v == nil {
			if b.unlimited == nil {
				b.unlimited = map[object.Ref]bool{}
			}
			b.unlimited[p.Owner] = true
		} else if budget, limited := v.BudgetFor(p); limited && budget.Spare() == 0 {
			out = append(out, budget)
		}
	}
	slices.SortFunc(out, func(x, y state.Budget) int { return x.Workload.Compare(y.Workload) })
	return slices.CompactFunc(out, func(x, y state.Budget) bool { return x.Workload == y.Workload })
}

// load returns the workload above the owner of a pod with all that it owns, or nil if it has no budget.
func (b *Budgets) load(ctx context.Context, owner object.Ref) (*state.Snapshot, error) {
	w, err := WorkloadAbove(ctx, b.Client, owner)
	if err != nil || object.BudgetOf(w) == nil {
		return nil, err
	}
	objects, err := WithOwned(ctx, b.Client, w)
	if err != nil {
		return nil, err
	}
	return state.Load(1, objects).Snapshot(), nil
}

// WorkloadAbove returns the workload to which the owner of a pod belongs, which may be the owner itself.
func WorkloadAbove(ctx context.Context, cl *client.Client, owner object.Ref) (object.Object, error) {
	w, err := cl.Get(ctx, owner)
	if err == nil && !w.Head().Owner.IsZero() {
		return cl.Get(ctx, w.Head().Owner)
	}
	return w, err
}

// WithOwned returns a workload with its sets and pods.
func WithOwned(ctx context.Context, cl *client.Client, w object.Object) ([]object.Object, error) {
	objects := []object.Object{w}
	for kind := w.Ref().Kind.Owns(); kind != ""; kind = kind.Owns() {
		page, err := cl.List(ctx, kind, client.ListOptions{Namespace: w.Ref().Namespace, Of: w.Ref(), Rows: true})
		if err != nil {
			return nil, err
		}
		for _, x := range page.Items {
			objects = append(objects, x.Object)
		}
	}
	return objects, nil
}
