package ingress

import (
	"errors"
	"net/http"
	"strconv"
	"time"
)

// longestRetryAfter limits the pause that a CA can ask for. The longest rate limits of Let's Encrypt last a week.
const longestRetryAfter = 7 * 24 * time.Hour

// retryAfter is the transport of one order. It notes the Retry-After header of a refusal, which the errors of acmez
// do not include, and sends nothing more until that time.
type retryAfter struct {
	http.RoundTripper
	until time.Time
}

// RoundTrip implements http.RoundTripper. The requests of an order are sequential.
func (t *retryAfter) RoundTrip(r *http.Request) (*http.Response, error) {
	if time.Now().Before(t.until) {
		if r.Body != nil {
			r.Body.Close()
		}
		return nil, errors.New("it has asked for a pause")
	}
	response, err := t.RoundTripper.RoundTrip(r)
	if err == nil && (response.StatusCode == http.StatusTooManyRequests || response.StatusCode == http.StatusServiceUnavailable) {
		t.until = time.Now().Add(min(parseRetryAfter(response.Header.Get("Retry-After")), longestRetryAfter))
	}
	return response, err
}

// parseRetryAfter reads seconds or a date, and returns 0 for anything else.
func parseRetryAfter(value string) time.Duration {
	if n, err := strconv.ParseUint(value, 10, 32); err == nil {
		return time.Duration(n) * time.Second
	}
	if at, err := http.ParseTime(value); err == nil {
		return time.Until(at)
	}
	return 0
}
