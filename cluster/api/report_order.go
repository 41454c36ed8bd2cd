package api

import (
	"context"

	"github.com/berthdev/berth/cluster/object"
)

type orderedReportInput struct {
	Name     string `path:"name"`
	Series   string `query:"series" maxLength:"64" doc:"A random name for the process that reports."`
	Sequence uint64 `query:"sequence" doc:"The number of the report in its series. A repeated report is written once, and an older one is refused."`
	Body     body[object.Report]
}

// reportOrder has the newest report of a node.
type reportOrder struct {
	turn     chan struct{} // has an element while a report is being written; guards the other fields
	series   string
	sequence uint64
	answer   *object.ReportAnswer // nil until it has been written
}

// postOrderedReport is postReport for nodes that send a report through several masters. The copy that a stalled
// master forwards late must not overwrite a newer report.
func (s *Server) postOrderedReport(ctx context.Context, in *orderedReportInput) (*answer[object.ReportAnswer], error) {
	if in.Series == "" || identityOf(ctx).Name != in.Name {
		return s.answerReport(ctx, in)
	}
	node := object.Ref{Kind: object.KindNode, Name: in.Name}
	stored, _ := s.reportOrders.LoadOrStore(in.Name, &reportOrder{turn: make(chan struct{}, 1)})
	newest := stored.(*reportOrder)
	select {
	case newest.turn <- struct{}{}:
		defer func() { <-newest.turn }()
	case <-ctx.Done():
		return nil, object.Errorf(object.CodeTimeout, node, "its previous report is still being written")
	}
	if in.Series == newest.series {
		if in.Sequence < newest.sequence {
			return nil, object.Errorf(object.CodeConflict, node, "has sent a newer report than this one")
		}
		if in.Sequence == newest.sequence && newest.answer != nil {
			return &answer[object.ReportAnswer]{Body: *newest.answer}, nil
		}
	}
	newest.series, newest.sequence, newest.answer = in.Series, in.Sequence, nil
	out, err := s.answerReport(ctx, in)
	if err == nil {
		newest.answer = new(out.Body)
	}
	return out, err
}

// answerReport writes a report, and adds the index that the node's view has to reach.
func (s *Server) answerReport(ctx context.Context, in *orderedReportInput) (*answer[object.ReportAnswer], error) {
	out, err := s.postReport(ctx, &reportInput{Name: in.Name, Body: in.Body})
	if err == nil {
		out.Body.NetworkIndex = s.networkIndex.current(s.Cluster)
	}
	return out, err
}
