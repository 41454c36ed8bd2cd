package agent

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// Each request is in exactly one report, and one that may have arrived is sent again
// as it was.
func TestTrafficReports(t *testing.T) {
	var is []object.SetTraffic
	x := &traffic{counters: func() []object.SetTraffic { return is }}
	at := time.Unix(1, 0)
	set := func(name string, n, errors uint64) object.SetTraffic {
		return object.SetTraffic{Namespace: "shop", Set: name, Requests: n, Errors: errors, Took: []uint64{n}}
	}
	if r := x.next(at); r != nil {
		t.Fatalf("nothing was answered: %+v", r)
	}
	is = []object.SetTraffic{set("a", 3, 1)}
	first := x.next(at.Add(1))
	if first == nil || len(first.Sets) != 1 || first.Sets[0].Requests != 3 || first.Sets[0].Errors != 1 {
		t.Fatalf("first: %+v", first)
	}
	is = []object.SetTraffic{set("a", 5, 1), set("b", 1, 0)}
	if again := x.next(at.Add(2)); again != first {
		t.Fatalf("again: %+v", again)
	}
	x.delivered()
	r := x.next(at.Add(3))
	if r == nil || !r.Until.After(first.Until) || len(r.Sets) != 2 || r.Sets[0].Requests != 2 || r.Sets[0].Errors != 0 || r.Sets[0].Took[0] != 2 || r.Sets[1].Requests != 1 {
		t.Fatalf("then: %+v", r)
	}
	x.delivered()
	if r := x.next(at.Add(4)); r != nil {
		t.Fatalf("nothing more: %+v", r)
	}
	is = []object.SetTraffic{set("a", 1, 1)} // reset by the ingress
	if r := x.next(at.Add(5)); r == nil || r.Sets[0].Requests != 1 || r.Sets[0].Errors != 1 {
		t.Fatalf("anew: %+v", r)
	}
}

// countingMasters add up the errors in the reports.
type countingMasters struct {
	Masters
	errors atomic.Uint64
}

func (m *countingMasters) Report(_ context.Context, r object.Report) (object.ReportAnswer, error) {
	if r.Traffic != nil {
		m.errors.Add(r.Traffic.Sets[0].Errors)
	}
	return object.ReportAnswer{}, nil
}

func TestFirstVisitIsReportedBeforeTheHeartbeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failed atomic.Uint64
		masters, visited := new(countingMasters), make(chan struct{}, 1)
		r := newReporter("n1", nil, masters, slog.New(slog.DiscardHandler))
		r.visited = visited
		r.traffic = &traffic{counters: func() []object.SetTraffic {
			return []object.SetTraffic{{Namespace: "shop", Set: "web", Requests: failed.Load(), Errors: failed.Load()}}
		}}
		go r.run(t.Context())
		synctest.Wait()

		failed.Add(1)
		visited <- struct{}{}
		synctest.Wait()
		if got := masters.errors.Load(); got != 1 {
			t.Errorf("the masters know of %d errors", got)
		}
	})
}
