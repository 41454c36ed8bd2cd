package analysis

import (
	"context"
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/api"
	"github.com/tidwall/gjson"
)

// partialDetector is a Prometheus client that notes whether a successful answer lacks data. VictoriaMetrics sets
// isPartial then, and Thanos and Prometheus add a warning for each store that has failed. Asking for complete answers
// instead would give up a result that can still scale a workload up.
type partialDetector struct {
	api.Client
	why string // empty if the answer is complete
}

// Do implements api.Client.
func (d *partialDetector) Do(ctx context.Context, q *http.Request) (*http.Response, []byte, error) {
	answer, body, err := d.Client.Do(ctx, q)
	if gjson.GetBytes(body, "isPartial").Bool() {
		d.why = "a storage node is unavailable"
	}
	for _, warning := range gjson.GetBytes(body, "warnings").Array() {
		if d.why == "" && !isRemark(warning.Str) {
			d.why = warning.Str
		}
	}
	return answer, body, err
}

// isRemark reports whether a warning is one of the query engine, which is about the query and not about the stores.
func isRemark(warning string) bool {
	return strings.HasPrefix(warning, "PromQL info") || strings.HasPrefix(warning, "PromQL warning")
}
