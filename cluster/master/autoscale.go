package master

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/autoscale"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

const dutyAutoscale = "autoscaler"

// scaling is the autoscaler of a leader. It is used by the leader loop; only the queries run in goroutines of
// their own.
type scaling struct {
	scaler *autoscale.Scaler
	next   time.Time // of the next decisions; zero if no workload is autoscaled

	// slots has an element for each query that is being sent. The others wait in line, so that none is left out when
	// more are due than may run at once.
	slots chan struct{}

	mu      sync.Mutex
	queries map[queryID]*query
}

// queryID identifies a query of one version of a workload.
type queryID struct {
	workload object.Ref
	version  uint64
	name     string
}

type query struct {
	result                autoscale.Value
	used, began, answered time.Time
	running               bool
}

// autoscale proposes the decisions of the autoscaler when they are due.
func (l *leader) autoscale(ctx context.Context, v *state.Snapshot, now time.Time) {
	s := &l.scaling
	if s.scaler.Len() == 0 {
		s.next = time.Time{}
		return
	}
	if now.Before(s.next) && s.next.Sub(now) <= autoscale.Period {
		return
	}
	s.next = now.Add(autoscale.Period)
	var decisions []object.Changeset
	if err := catchPanic(func() { decisions = s.scaler.Decide(v, &measurements{ctx: ctx, l: l, v: v, now: now}, now) }); err != nil {
		l.m.metrics.failures.WithLabelValues(dutyAutoscale).Inc()
		l.m.log.Error("the autoscaler failed", "error", err)
		s.scaler = autoscale.NewScaler(v)
	}
	for _, c := range decisions {
		if t := (task{dutyAutoscale, c.Changes[0].Ref}); !l.underWay[t] {
			l.propose(t, c, autoscale.Author, now)
		}
	}
	l.m.loads.dropUnused(now)
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.queries, func(_ queryID, q *query) bool { return !q.used.Equal(now) })
}

// measurements are those of one round of decisions. Asking for one starts or continues measuring it.
type measurements struct {
	ctx context.Context
	l   *leader
	v   *state.Snapshot
	now time.Time

	ingresses []map[setID]float64 // nil until they are needed
	missing   string              // why ingresses is incomplete
}

// Usage implements autoscale.Measurements.
func (m *measurements) Usage(p *object.Pod) (used object.Resource, problem string) {
	used, ok := m.l.m.loads.of(p.Spec.Node, m.now).pods[podID{p.Namespace, p.Name, p.Created}]
	if !ok {
		return used, autoscale.Unmeasured(m.v, p.Spec.Node)
	}
	return used, ""
}

// Requests implements autoscale.Measurements.
func (m *measurements) Requests(w object.Workload) autoscale.Value {
	if m.ingresses == nil {
		m.readIngresses()
	}
	total := autoscale.Value{Problem: m.missing}
	add := func(set object.Ref) {
		for _, rates := range m.ingresses {
			total.Number += rates[setID{set.Namespace, set.Name}]
		}
	}
	if w.Owns() == object.KindPod {
		add(w.Ref())
		return total
	}
	for set := range m.v.Owned(w.Ref()) {
		add(set.Ref())
	}
	return total
}

func (m *measurements) readIngresses() {
	m.ingresses = []map[setID]float64{}
	for n := range state.All[*object.Node](m.v, object.KindNode) {
		if !n.ServesIngress() || n.Status.Condition == object.NodeLost {
			continue
		}
		if rates := m.l.m.loads.of(n.Name, m.now).sets; rates != nil {
			m.ingresses = append(m.ingresses, rates)
		} else if m.missing == "" {
			m.missing = autoscale.Unmeasured(m.v, n.Name)
		}
	}
	if len(m.ingresses) == 0 && m.missing == "" {
		m.missing = "no node serves ingresses"
	}
}

// Query implements autoscale.Measurements.
func (m *measurements) Query(w object.Workload, target *object.QueryTarget) autoscale.Value {
	s, id := &m.l.scaling, queryID{w.Ref(), w.Head().Version, target.Name}
	s.mu.Lock()
	defer s.mu.Unlock()
	q := s.queries[id]
	if q == nil {
		q = &query{}
		s.queries[id] = q
	}
	if q.used = m.now; !q.running && m.now.Sub(q.began) >= target.Interval.D() {
		q.running, q.began = true, m.now
		m.l.checks.pending.Go(func() { m.ask(q, w, &target.Source) })
	}
	if m.now.Sub(q.answered) > 2*target.Interval.D()+target.Source.Timeout.D() {
		return autoscale.Value{Problem: "there is no recent result"}
	}
	return q.result
}

// ask sends a query, and stores its result.
func (m *measurements) ask(q *query, w object.Workload, source *object.PrometheusSource) {
	s := &m.l.scaling
	select {
	case s.slots <- struct{}{}:
		defer func() { <-s.slots }()
	case <-m.ctx.Done():
		return
	}
	var result autoscale.Value
	var err error
	if defect := catchPanic(func() {
		result.Number, err = m.l.checks.sources.Query(m.ctx, source, m.l.secretReader(m.v, w.Head().Namespace))
	}); defect != nil {
		m.l.m.log.Error("a query panicked: a defect of Berth", "workload", w.Ref().String(), "error", defect)
		result.Problem = "the master failed on this query; its log has the details"
	} else if err != nil {
		result.Problem = err.Error()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	q.result, q.answered, q.running = result, m.l.m.config.Now(), false
}
