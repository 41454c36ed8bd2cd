package master

import (
	"testing"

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
