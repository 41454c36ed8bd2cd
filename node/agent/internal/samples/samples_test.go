package samples

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func TestSamplesWaitForTheMasters(t *testing.T) {
	var r Recorder
	web := object.Ref{Name: "web"}
	at := func(seconds int64) time.Time { return time.Unix(seconds, 0) }
	measure := func(seconds int64, requests uint64, memory object.Bytes) {
		r.CountRequests(at(seconds), map[object.Ref]object.Sample{web: {Requests: requests, Took: []uint64{requests}}})
		r.AddUsage(at(seconds), map[object.Ref]object.Resource{web: {Memory: memory}})
	}
	expect := func(want ...string) {
		t.Helper()
		var got []string
		for _, s := range cmp.Or(r.Next(at(0), nil), &object.Statistics{}).Samples {
			got = append(got, fmt.Sprintf("%ds: %d requests, %d bytes", s.Time.Unix(), s.Requests, s.Memory))
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	measure(0, 5, 100)
	expect("0s: 5 requests, 0 bytes")
	measure(30, 7, 300)
	measure(60, 3, 50) // the ingress has restarted
	expect("0s: 5 requests, 0 bytes")
	r.Delivered()
	expect("0s: 2 requests, 200 bytes", "60s: 3 requests, 0 bytes")
	r.Delivered()
	expect()

	for minute := range int64(200) {
		measure(120+60*minute, 3, 50)
	}
	if n := len(r.Next(at(0), nil).Samples); n != 60 {
		t.Errorf("the backlog has %d minutes", n)
	}
}
