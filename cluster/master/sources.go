package master

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/api"
	"github.com/berthdev/berth/cluster/internal/datasource"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

const (
	// sourcePeriod is how often the leader tries to choose sources while volumes wait for them.
	sourcePeriod = 500 * time.Millisecond
	// surveyRetryDelay is how long it waits before it asks a store again that could not be read.
	surveyRetryDelay = 15 * time.Second
	// newcomerDelay is how long a recovered cluster waits for nodes that have joined after its state was saved.
	newcomerDelay = 10 * time.Second
)

// ChooseSources returns the changes that give lost volumes their newest data, or that record why they wait.
func ChooseSources(v *state.Snapshot, survey api.Survey, now time.Time) object.Changeset {
	c := object.Changeset{Author: "master", Reason: "looked for the data of lost volumes", Time: now.UTC()}
	datasource.FinishSearch(v, survey, &c)
	if !c.Empty() {
		return c // the choices have to take the new volumes into account
	}
	for _, d := range datasource.New(v, survey, now).ChooseAll() {
		d.Write(&c)
	}
	return c
}

// PlanSources returns what ChooseSources will do in a recovered state, unless a node reports newer data.
func PlanSources(ctx context.Context, v *state.Snapshot, survey api.Survey, now time.Time) (plan.Data, error) {
	return datasource.New(v, survey, now).PlanRecovery(ctx.Err)
}

// chooseSources gives lost volumes their data. It runs on the leader until ctx ends.
func (m *Master) chooseSources(ctx context.Context) {
	if v := m.node.Snapshot(); v.Recovery() != nil && len(datasource.Waiting(v)) > 0 {
		pause(ctx, newcomerDelay)
	}
	var last survey
	for ctx.Err() == nil {
		v := m.node.Snapshot()
		switch waiting := datasource.Waiting(v); {
		case len(waiting) == 0 && len(datasource.Unsearched(v)) == 0:
			last = survey{}
			if m.awaitChange(ctx, v.Index(), concernsLostVolume) != nil {
				pause(ctx, watchRetryDelay)
			}
		case !last.holdsFor(v, waiting, m.config.Now()):
			last = m.surveyStores(ctx, v, waiting)
		default:
			if c := ChooseSources(v, last.answers, m.config.Now()); !c.Empty() {
				if _, err := m.node.Propose(ctx, c); err != nil && !object.IsCode(err, object.CodeConflict) {
					m.log.Warn("cannot record the sources of lost volumes", "error", err)
				}
			}
			pause(ctx, sourcePeriod)
		}
	}
}

func concernsLostVolume(e state.Event) bool {
	x, ok := cmp.Or(e.After, e.Before).(*object.PersistentVolume)
	return ok && x.AwaitsSource()
}

// survey is what the stores have answered after some volumes were lost.
type survey struct {
	answers api.Survey
	index   uint64
	lost    map[string]bool // by the namespaces and sources of the volumes
	retry   time.Time       // zero if all stores have answered
}

func (m *Master) surveyStores(ctx context.Context, v *state.Snapshot, waiting []*object.PersistentVolume) survey {
	s := survey{index: v.Index(), lost: map[string]bool{}}
	var namespaces []string
	for _, x := range waiting {
		s.lost[x.Namespace+x.Spec.Source.ID], namespaces = true, append(namespaces, x.Namespace)
	}
	for _, b := range datasource.Unsearched(v) {
		namespaces = append(namespaces, b.Namespace)
	}
	s.answers = api.SurveyStores(ctx, v, m.config.Keys, m.config.Backups, slices.Compact(namespaces)...)
	for store, listing := range s.answers {
		if listing.Err != nil {
			m.log.Warn("cannot look for the backups of lost volumes", "store", store, "error", listing.Err)
			s.retry = m.config.Now().Add(surveyRetryDelay)
		}
	}
	return s
}

// holdsFor reports whether the stores need not be asked again. A volume gets no backups after its loss.
func (s *survey) holdsFor(v *state.Snapshot, waiting []*object.PersistentVolume, now time.Time) bool {
	for b := range v.List(object.KindBackup) {
		if b.Head().Version > s.index {
			return false
		}
	}
	return (s.retry.IsZero() || now.Before(s.retry)) &&
		!slices.ContainsFunc(waiting, func(x *object.PersistentVolume) bool { return !s.lost[x.Namespace+x.Spec.Source.ID] })
}
