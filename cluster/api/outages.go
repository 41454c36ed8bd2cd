package api

import (
	"context"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/internal/commit"
	"github.com/berthdev/berth/cluster/object"
)

const (
	// reportMargin is how much longer than two heartbeats a node may take to show that it runs.
	reportMargin = 5 * time.Second
	// reportPoll is the time between two looks at the reports.
	reportPoll = 100 * time.Millisecond
)

type outagesInput struct {
	Name string `path:"name"`
}

// getOutages returns the workloads that would have too few ready pods or no primary if a node were shut down now, the
// ingresses that would lose requests, and whether the masters would lose their majority.
func (s *Server) getOutages(ctx context.Context, in *outagesInput) (*answer[object.NodeOutages], error) {
	if err := s.Cluster.Barrier(ctx); err != nil {
		return nil, err
	}
	r, node := s.reader(ctx), object.Ref{Kind: object.KindNode, Name: in.Name}
	if err := r.May.Refuse(r.May.Read(node)); err != nil {
		return nil, err
	}
	if o, ok := r.State.Get(node); !ok || !r.May.Reads(o) {
		return nil, r.NotFound(node)
	}
	waiting, workloads := awaitsBalancers(r.State, node), r.State.ServingOn(in.Name)
	for _, handover := range r.State.HandoversFrom(in.Name) {
		if handover.Transient() {
			waiting = append(waiting, handover)
		} else if !slices.Contains(workloads, handover.Workload) {
			workloads = append(workloads, handover.Workload)
		}
	}
	slices.SortFunc(workloads, object.Ref.Compare)
	if len(waiting) > 0 {
		return &answer[object.NodeOutages]{Body: object.NodeOutages{Outages: commit.ReadableOutages(r.May, waiting)}}, nil
	}
	outages, err := s.outages(ctx, []object.Ref{node}, workloads)
	outages = append(s.majorityOutage(ctx, []object.Ref{node}), outages...)
	return &answer[object.NodeOutages]{Body: object.NodeOutages{Outages: commit.ReadableOutages(r.May, outages)}}, err
}

// outages returns those of some workloads that have too few ready pods without some nodes. It counts a pod only if its
// node reports during the call, and waits for such reports until the workloads have enough pods or the reports are overdue.
func (s *Server) outages(ctx context.Context, without, workloads []object.Ref) (object.DrainOutages, error) {
	asked, overdue := s.Now(), time.After(2*s.Heartbeat+reportMargin)
	for {
		found := s.outagesSince(asked, without, workloads)
		if !slices.ContainsFunc(found, func(o object.DrainOutage) bool { return len(o.Silent) > 0 }) {
			return found, nil
		}
		select {
		case <-time.After(reportPoll):
		case <-overdue:
			return s.outagesSince(asked, without, workloads), s.Cluster.Barrier(ctx) // a former leader gets no reports
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// outagesSince is one attempt of outages, with the reports that have arrived since a time.
func (s *Server) outagesSince(asked time.Time, without, workloads []object.Ref) (found object.DrainOutages) {
	v := s.Cluster.Snapshot()
	for _, workload := range workloads {
		var silent []string
		o, short := v.OutageOf(workload, func(node string) bool {
			if slices.Contains(without, object.Ref{Kind: object.KindNode, Name: node}) {
				return true
			}
			if at, index := s.LastReport(node); at.Before(asked) || index > v.Index() {
				silent = append(silent, node)
				return true
			}
			return false
		})
		if short {
			slices.Sort(silent)
			o.Silent = slices.Compact(silent)
			found = append(found, o)
		}
	}
	return append(found, s.ingressOutagesSince(v, asked, without)...)
}

// writtenReport is when a node's report arrived, and the index from which on the state has its content.
type writtenReport struct {
	at    time.Time
	index uint64
}

// lastReport is the default of Config.LastReport.
func (s *Server) lastReport(node string) (time.Time, uint64) {
	stored, _ := s.written.Load(node)
	r, _ := stored.(writtenReport)
	return r.at, r.index
}
