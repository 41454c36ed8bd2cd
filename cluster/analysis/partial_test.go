package analysis

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func TestDegradedAnswers(t *testing.T) {
	const seven = `"value": [1, "7"]`
	for name, x := range map[string]struct {
		member, sample string
		number         float64
		problem        string
	}{
		"complete":        {`"isPartial": false`, seven, 7, ""},
		"remarks":         {`"warnings": ["PromQL info: not a counter", "PromQL warning: bad quantile"]`, seven, 7, ""},
		"Thanos":          {`"warnings": ["PromQL info: not a counter", "a store is down"]`, seven, 7, "partial result: a store is down"},
		"VictoriaMetrics": {`"isPartial": true`, seven, 7, "partial result"},
		"histogram":       {`"warnings": []`, `"histogram": [1, {"count": "1", "sum": "2", "buckets": [[0, "1", "2", "1"]]}]`, 0, "a histogram"},
	} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				fmt.Fprintf(w, `{"status": "success", %s, "data": {"resultType": "vector", "result": [{"metric": {}, %s}]}}`, x.member, x.sample)
			}))
			defer server.Close()
			s := NewSources()
			defer s.Close()
			source := &object.PrometheusSource{Address: server.URL, Query: "queue", Timeout: object.Duration(time.Minute)}
			if number, err := s.Query(t.Context(), source, nil); number != x.number || (err == nil) != (x.problem == "") {
				t.Errorf("got %v and %v, want %v and %q", number, err, x.number, x.problem)
			}
			m := s.Measure(t.Context(), &object.Check{SuccessCondition: "< 10", Prometheus: source}, object.Subject{}, nil)
			if (m.Result == object.ResultInconclusive) != (x.problem != "") || !strings.Contains(m.Message, x.problem) {
				t.Errorf("the check is %s: %s", m.Result, m.Message)
			}
		})
	}
}
