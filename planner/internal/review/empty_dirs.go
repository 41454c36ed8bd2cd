package review

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// writtenFormat is the first format with which nodes report how much pods have written.
const writtenFormat = 2

// warnOfLostData warns of what replaced or moved pods have written to their empty directories, in
// one line for each workload: the pods that replace them start without it.
func (rv *reviewer) warnOfLostData(v *state.Snapshot, p *object.Plan) {
	pods := replacedPods(v, p)
	if p.Operation != nil {
		pods = movedPods(v, p.Operation)
	}
	type loss struct {
		pods    []string
		written object.Bytes
		unknown bool // of one of them at least
	}
	losses := map[object.Ref]*loss{}
	for _, p := range pods {
		t := v.Template(p)
		if t == nil || !query.Live(p) || !slices.ContainsFunc(t.Volumes, object.Volume.KeepsOnDisk) {
			continue
		}
		n, ok := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: p.Spec.Node})
		unknown := ok && n.Format() < writtenFormat
		if p.Status.Written == 0 && !unknown {
			continue
		}
		top := v.WorkloadOf(p)
		l := losses[top]
		if l == nil {
			l = &loss{}
			losses[top] = l
		}
		l.pods, l.written, l.unknown = append(l.pods, p.Name), l.written+p.Status.Written, l.unknown || unknown
	}
	if len(losses) == 0 {
		return
	}
	var lines []string
	for _, r := range slices.SortedFunc(maps.Keys(losses), object.Ref.Compare) {
		l := losses[r]
		who, its := l.pods[0]+" has", "its empty_dir; it"
		if len(l.pods) > 1 {
			who, its = fmt.Sprintf("%d pods of %s have", len(l.pods), r.Address()), "their empty_dirs; it"
		}
		what := l.written.Human()
		if l.unknown {
			what = "an unknown amount"
		}
		lines = append(lines, fmt.Sprintf("%s written %s to %s will be lost.", who, what, its))
	}
	rv.add(object.Diagnostic{Summary: "Data in empty_dir volumes will be lost", Detail: strings.Join(lines, "\n")})
}

// replacedPods returns the pods that a plan replaces.
func replacedPods(v *state.Snapshot, p *object.Plan) []*object.Pod {
	var out []*object.Pod
	for _, x := range query.WrittenBy[object.Workload](p) {
		if query.ReplacesPods(x) {
			out = append(out, query.PodsIn(v, cmp.Or(x.From, x.Ref))...)
		}
	}
	return out
}

// movedPods returns the pods that an operation restarts or starts elsewhere.
func movedPods(v *state.Snapshot, o *object.Operation) []*object.Pod {
	var out []*object.Pod
	for _, r := range o.On {
		switch {
		case r.Kind == object.KindNode:
			for p := range v.PodsOn(r.Name) {
				isOther := func(n *object.Node) bool { return n.Name != r.Name }
				if t := v.Template(p); !p.Owner.IsZero() && !p.Owner.Kind.PerNode() && !p.ForCheck() && t != nil && (len(t.Constraints) == 0 || slices.ContainsFunc(query.NodesFor(v, v.Expand(p)), isOther)) {
					out = append(out, p)
				}
			}
		case o.Name == object.OperationRestart, o.Name == object.OperationRebalance:
			out = append(out, query.PodsIn(v, r)...)
		}
	}
	return out
}
