package agent

import (
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func TestLoadHasRatesSinceThePreviousReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m loadMeter
		pods := []object.PodUsage{{Name: "measured", Created: 7, Used: &object.Resource{CPU: 20}}, {Name: "starting"}}
		for i, step := range []struct {
			after    time.Duration
			requests uint64
			ingress  bool
			sets     []object.SetLoad
		}{
			{0, 1000, false, nil}, // it is not known when these were answered
			{2 * time.Second, 1100, true, []object.SetLoad{{Set: "web", PerSecond: 50}}},
			{5 * time.Second, 1200, true, []object.SetLoad{{Set: "web", PerSecond: 20}}},
			{2 * time.Second, 1200, true, nil},
			{2 * time.Second, 10, true, []object.SetLoad{{Set: "web", PerSecond: 5}}}, // the counter was reset
		} {
			got := m.read(pods, func() []object.SetTraffic {
				time.Sleep(step.after) // the time of the counters counts, however late they are read
				return []object.SetTraffic{{Set: "web", Requests: step.requests}}
			})
			want := &object.Load{Pods: []object.PodLoad{{Name: "measured", Created: 7, Used: object.Resource{CPU: 20}}}, Ingress: step.ingress, Sets: step.sets}
			if !reflect.DeepEqual(got, want) {
				t.Errorf("reading %d: %+v, want %+v", i, got, want)
			}
		}
	})
}

func TestTheLeadersRequestBringsTheNextReadingForward(t *testing.T) {
	for askedAfter, want := range map[time.Duration]time.Duration{time.Second: object.LoadPeriod, 3 * time.Second: 3 * time.Second, time.Minute: usagePeriod} {
		synctest.Test(t, func(t *testing.T) {
			r, began := newReporter("n1", nil, nil, nil), time.Now()
			defer time.AfterFunc(askedAfter, func() { r.setMeasures(true) }).Stop()
			if !r.awaitReading(t.Context(), usagePeriod) || time.Since(began) != want {
				t.Errorf("asked after %s: it reads after %s, want %s", askedAfter, time.Since(began), want)
			}
		})
	}
}
