package api_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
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

func TestScaleDownKeepsThePrimaryAndTheMajority(t *testing.T) {
	w := newWorld(t, "m1")
	admin := w.identity("admin", "admin")
	pod := object.PodTemplate{Containers: []object.Container{{Name: "db", Image: "db:1", Primary: &object.PrimaryProbe{HTTP: &object.HTTPProbe{Port: "80"}}}}}
	for i, x := range []struct {
		primary, members int
		query, refusal   string
	}{{0, 2, "", ""}, {2, 2, "", "its primary"}, {0, 1, "", "the majority"}, {0, 1, "?allow_outage=true", ""}} {
		name := fmt.Sprint("db", i)
		set := &object.StatefulSet{Meta: inDefault(object.KindStatefulSet, name), Spec: object.StatefulSetSpec{Replicas: 3, Replicated: true, Pod: pod}}
		set = object.Complete(set).(*object.StatefulSet)
		primary := &object.Pod{Meta: inDefault(object.KindPod, fmt.Sprint(name, "-", x.primary)), Spec: object.PodSpec{Pod: &set.Spec.Pod, Ordinal: x.primary}}
		primary.Owner, primary.Status.PrimaryIndex = set.Ref(), 1
		w.write(set.Clone(), primary)

		set.Spec.Replicas = x.members
		body, err := json.Marshal(set)
		if err != nil {
			t.Fatal(err)
		}
		status, b, _ := w.raw(admin, w.addrs[0], http.MethodPut, "/v1/namespaces/default/stateful_sets/"+name+x.query, body, object.FormatHeader, "6")
		if (status == http.StatusOK) != (x.refusal == "") || !strings.Contains(string(b), x.refusal) {
			t.Errorf("%+v: %d %s", x, status, b)
		}
	}
}
