package api_test

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestOnlyClientsThatCanAcceptAnOutageAreRefused(t *testing.T) {
	w := newWorld(t, "m1")
	w.plan = func(context.Context, *state.Snapshot, *object.Plan, time.Time) object.Forecast {
		return object.Forecast{Outages: object.DrainOutages{{Least: 1}}}
	}
	admin := w.identity("admin", "admin")
	for _, x := range []struct {
		node, format, query string
		accepted            bool
	}{{"n1", "3", "", true}, {"n2", "4", "", false}, {"n3", "4", "?allow_outage=true", true}} {
		w.write(readyNode(x.node, "127.0.0.1:1"))
		status, b, _ := w.raw(admin, w.addrs[0], http.MethodPut, "/v1/nodes/"+x.node+x.query, []byte(`{"spec":{"drain":true}}`), object.FormatHeader, x.format)
		if (status == http.StatusOK) != x.accepted {
			t.Errorf("%+v: %d %s", x, status, b)
		}
	}
}
