// Package loss finds out what a power cut of machines means for the clients of sites and services.
//
// For each scenario, package forecast simulates how the masters replace the lost pods. This package adds what that
// simulation leaves out: the time until the masters notice, their own majority, the entrance, images, and the programs
// in stateful sets. Each object first gets a verdict of its own, and then the worst one of everything that it depends on.
package loss

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/forecast"
)

// Master is a voting master.
type Master struct {
	Name  string
	Nodes []string // that run on the same machine
	Down  bool
}

// Cluster has the facts about a cluster that its state does not store.
type Cluster struct {
	// Masters are assumed to survive every loss if the list is empty.
	Masters []Master
	// NodeTimeout is that of the masters. The default is timing.NodeTimeout.
	NodeTimeout time.Duration
	// HasCopy reports whether a node other than the given ones has an imported image; optional.
	HasCopy func(v *state.Snapshot, image *object.ImageRecord, except ...string) bool
}

// Input is what a report is made from. All exported fields are required.
type Input struct {
	Cluster
	State   *state.Snapshot
	Now     time.Time // of the power cut
	Nodes   forecast.NodeModel
	Each    object.Each
	Stopped func() error          // an error ends the work
	Reads   func(object.Ref) bool // reports whether the report may name an object

	queue *controller.Queue // see pendingWork
}

// Report returns the verdicts for a node-loss operation.
func Report(in Input, o *object.Operation) (*object.LossReport, error) {
	cuts, err := in.cutsOf(o)
	if err != nil {
		return nil, err
	}
	in.queue = in.pendingWork()
	g := newGraph(in.State)
	present, err := in.newScenario(g, powerCut{})
	if err != nil {
		return nil, err
	}
	results := make([]result, len(cuts))
	err = in.Each(len(cuts), func(i int) error {
		s, err := in.newScenario(g, cuts[i])
		if err == nil {
			results[i] = s.result()
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	report := in.merge(g, present.result(), results)
	if o.Loss != nil && o.Loss.Namespace != "" {
		return report, limitTo(report, o.Loss.Namespace)
	}
	return report, nil
}

// limitTo removes the other namespaces from a report. It fails if nothing is left, so that a mistyped name passes no check.
func limitTo(report *object.LossReport, namespace string) error {
	isOutside := func(v object.LossVerdict) bool { return v.Ref.Namespace != namespace }
	report.Verdicts = slices.DeleteFunc(report.Verdicts, isOutside)
	if len(report.Verdicts) == 0 {
		return &object.Error{Code: object.CodeNotFound, Message: fmt.Sprintf("the namespace %.80q has no site or service that you may read", namespace), Hint: "See: berth get namespaces"}
	}
	for i := range report.Scenarios {
		s := &report.Scenarios[i]
		s.Affected = slices.DeleteFunc(s.Affected, isOutside)
		s.Members = slices.DeleteFunc(s.Members, isOutside)
		s.Data = slices.DeleteFunc(s.Data, func(d object.LossData) bool { return d.Volume.Namespace != namespace })
	}
	return nil
}

// result is a scenario before it is compared with the present and limited to what the reader may see.
type result struct {
	object.LossScenario
	assumptions map[assumption]bool
}

// assumption is a sentence that a verdict relies on. Those who may read the object see it.
type assumption struct {
	about object.Ref
	text  string
}

// merge combines the results of all scenarios. present is the result without any loss.
func (in *Input) merge(g *graph, present result, results []result) *object.LossReport {
	worst := map[object.Ref]object.LossVerdict{}
	for _, r := range g.targets {
		worst[r] = object.LossVerdict{Ref: r, Name: g.hosts[r], Outcome: object.LossUnaffected}
	}
	for _, v := range present.Affected {
		worst[v.Ref] = object.LossVerdict{Ref: v.Ref, Name: v.Name, Outcome: object.LossDown, Via: v.Via, Cause: v.Cause}
	}
	report := &object.LossReport{Masters: len(in.Masters), Scenarios: []object.LossScenario{}}
	readsNodes := in.Reads(object.Ref{Kind: object.KindNode})
	if readsNodes {
		report.Down = in.alreadyDown()
	}
	assumed := map[string]bool{}
	for _, r := range results {
		r.Affected = slices.DeleteFunc(r.Affected, func(v object.LossVerdict) bool { return worst[v.Ref].Outcome == object.LossDown })
		for _, v := range r.Affected {
			if v.Compare(worst[v.Ref]) > 0 {
				worst[v.Ref] = v
			}
		}
		r.Affected = in.readable(r.Affected)
		r.Members = in.readable(r.Members)
		r.Data = slices.DeleteFunc(r.Data, func(d object.LossData) bool { return !in.Reads(d.Volume) })
		if readsNodes || len(r.Affected)+len(r.Members)+len(r.Data) > 0 {
			report.Scenarios = append(report.Scenarios, r.LossScenario)
		}
		for a := range r.assumptions {
			if !assumed[a.text] && (a.about.IsZero() || in.Reads(a.about)) {
				assumed[a.text] = true
			}
		}
	}
	for _, r := range g.targets {
		report.Verdicts = append(report.Verdicts, worst[r])
	}
	report.Verdicts = in.readable(report.Verdicts)
	report.Assumptions = slices.Sorted(maps.Keys(assumed))
	return report
}

// readable returns the verdicts that the reader may see. A hidden dependency counts, but is not named.
func (in *Input) readable(verdicts []object.LossVerdict) []object.LossVerdict {
	out := []object.LossVerdict{}
	for _, v := range verdicts {
		if !in.Reads(v.Ref) {
			continue
		}
		if i := slices.IndexFunc(v.Via, func(r object.Ref) bool { return !in.Reads(r) }); i >= 0 {
			v.Via = v.Via[:i]
			v.Cause = "it depends on an object that you may not read"
			v.Remedy = ""
		}
		out = append(out, v)
	}
	return out
}
