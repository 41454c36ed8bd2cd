package api

import (
	"context"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// podMemory is about how much memory a forecast needs for each pod that it starts.
const podMemory = 2 << 10

// forecast returns the forecast of a plan. A short plan may start any number of pods, so it waits
// for memory as long plans do.
func (s *Server) forecast(ctx context.Context, v *state.Snapshot, p *object.Plan, now time.Time) (object.Forecast, error) {
	pods := int64(0)
	for i := range p.Changes {
		if w, ok := p.Changes[i].After.Object.(object.Workload); ok {
			want, _ := w.Pods()
			pods += int64(want)
		}
	}
	if most := s.rooms.pods.size / podMemory; pods > most {
		e := object.Errorf(object.CodeTooLarge, object.Ref{}, "the plan starts %d pods, and may start %d at once", pods, most)
		e.Hint = "Raise the number of replicas in several steps, or start the masters with a larger --plan-limit."
		return object.Forecast{}, e
	}
	if need := pods * podMemory; need > smallNeed {
		release, err := s.rooms.pods.take(ctx, need)
		if err != nil {
			return object.Forecast{}, err
		}
		defer release()
	}
	f := s.Forecast(ctx, v, p, now)
	return f, ctx.Err()
}
