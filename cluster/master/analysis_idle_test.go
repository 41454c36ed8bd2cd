package master

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/analysis"
	"github.com/berthdev/berth/cluster/object"
)

func TestAllowIdle(t *testing.T) {
	for _, c := range []struct {
		allowIdle      bool
		failedRequests uint64
		want           object.CheckResult
	}{
		{false, 0, object.ResultInconclusive},
		{true, 0, object.ResultPassed},
		{true, 2, object.ResultPassed},
		{true, 3, object.ResultFailed},
	} {
		signal := &object.SignalSource{Metric: object.SignalErrorRate, MinRequests: 3, AllowIdle: c.allowIdle}
		traffic := object.SetTraffic{Requests: c.failedRequests, Errors: c.failedRequests}
		if got := evaluateTraffic(&object.Check{SuccessCondition: "< 5%", Signal: signal}, traffic); got.Result != c.want {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

func TestIdleInterval(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 0, 0, 0, time.UTC)
	signal := &object.SignalSource{Metric: object.SignalErrorRate, AllowIdle: true, IdleInterval: object.Duration(2 * time.Second)}
	check := &object.Check{Interval: object.Duration(10 * time.Second), Signal: signal}
	for name, x := range map[string]struct {
		led, visited time.Duration // ago
		ready        int
		want         object.Duration
	}{
		"no recent visitor": {time.Hour, 6 * time.Minute, 3, signal.IdleInterval},
		"a recent visitor":  {time.Hour, 4 * time.Minute, 3, check.Interval},
		"a new leader":      {time.Minute, time.Hour, 3, check.Interval},
		"an outage":         {time.Hour, time.Hour, 1, check.Interval},
	} {
		c := &sourceChecks{traffic: new(analysis.Traffic), since: now.Add(-x.led)}
		c.traffic.Add("n1", &object.Traffic{Until: now, Sets: []object.SetTraffic{{Namespace: "shop", Set: "former", Requests: 1}}}, now.Add(-x.visited))
		c.traffic.Add("n2", &object.Traffic{Until: now, Sets: []object.SetTraffic{{Namespace: "blog", Set: "web", Requests: 1}}}, now)
		d := &object.Deployment{Meta: object.Meta{Namespace: "shop"}, Status: object.DeploymentStatus{Ready: x.ready, Updated: 1}}
		if got := c.paced(check, d, now).Interval; got != x.want {
			t.Errorf("%s: the interval is %s", name, got)
		}
	}
}
