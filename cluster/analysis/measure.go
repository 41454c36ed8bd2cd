package analysis

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/api"
	prometheus "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"
	"github.com/tidwall/gjson"

	"github.com/berthdev/berth/cluster/object"
)

// maxBody is how much of a response is read.
const maxBody = 1 << 20

// Sources queries sources outside the cluster's state. Its methods may be called concurrently.
type Sources struct {
	transport *http.Transport
	services  Services // nil if their names are resolved like any other
}

// NewSources returns sources with shared connections.
func NewSources() *Sources { return NewClusterSources(nil) }

// NewClusterSources returns sources that also reach the services of the cluster by their full names.
func NewClusterSources(services Services) *Sources {
	s := &Sources{services: services}
	s.transport = s.newTransport(nil)
	return s
}

var dialer = &net.Dialer{Timeout: 10 * time.Second, Control: refuseLinkLocal}

// newTransport returns a transport that trusts the given authorities; nil: those that the machine
// trusts.
func (s *Sources) newTransport(roots *x509.CertPool) *http.Transport {
	return &http.Transport{
		Proxy: s.proxy, DialContext: s.dial, MaxIdleConnsPerHost: 2, IdleConnTimeout: 30 * time.Second,
		TLSHandshakeTimeout: 10 * time.Second, ForceAttemptHTTP2: true, MaxResponseHeaderBytes: 64 << 10, TLSClientConfig: &tls.Config{RootCAs: roots},
	}
}

// Close closes idle connections.
func (s *Sources) Close() { s.transport.CloseIdleConnections() }

// refuseLinkLocal refuses link-local addresses. Users who may write a deployment choose the
// addresses that a master queries, and clouds serve a machine's own credentials there.
func refuseLinkLocal(_, address string, _ syscall.RawConn) error {
	at, err := netip.ParseAddrPort(address)
	if err == nil && at.Addr().Unmap().IsLinkLocalUnicast() {
		return errors.New("link-local addresses are not asked")
	}
	return nil
}

// Measure queries the source of a check. It returns within the source's timeout, or when ctx ends;
// every error is an inconclusive measurement. open returns the secrets that the request needs, and
// nothing of them is in the result.
func (s *Sources) Measure(ctx context.Context, c *object.Check, about object.Subject, open Open) object.Measurement {
	var within object.Duration
	var ask func(context.Context, *authorizedClient, *object.Check, object.Subject) object.Measurement
	switch {
	case c.HTTP != nil:
		within, ask = c.HTTP.Timeout, measureHTTP
	case c.Prometheus != nil:
		within, ask = c.Prometheus.Timeout, measurePrometheus
	default:
		return object.Inconclusive("it has no source to query")
	}
	by, err := s.clientFor(c.Access(), open)
	if err != nil {
		return object.Inconclusive("%v", err)
	}
	defer by.close()
	ctx, cancel := context.WithTimeout(ctx, within.D())
	defer cancel()
	return ask(ctx, by, c, about)
}

func measureHTTP(ctx context.Context, by *authorizedClient, c *object.Check, about object.Subject) object.Measurement {
	h := c.HTTP
	var body io.Reader
	if h.Body != "" {
		body = strings.NewReader(about.In(h.Body))
	}
	q, err := http.NewRequestWithContext(ctx, h.Method, about.In(h.URL), body)
	if err != nil {
		return object.Inconclusive("%s", by.errorText(err))
	}
	if body != nil {
		q.Header.Set("Content-Type", "application/json")
	}
	a, err := by.client.Do(q)
	if err != nil {
		return object.Inconclusive("%s cannot be queried: %s", q.URL.Host, by.errorText(err))
	}
	defer a.Body.Close()
	text, err := io.ReadAll(io.LimitReader(a.Body, maxBody+1))
	if err != nil {
		return object.Inconclusive("the answer of %s was interrupted: %s", q.URL.Host, by.errorText(err))
	}
	status := fmt.Sprintf("status %d", a.StatusCode)
	fits := a.StatusCode/100 == 2
	switch {
	case h.Status != 0 && a.StatusCode != h.Status:
		return object.Measurement{Result: object.ResultFailed, Value: status, Message: fmt.Sprintf("%s answered with %s, not %d", q.URL.Host, status, h.Status)}
	case h.JSON == "" && (fits || h.Status != 0):
		return object.Measurement{Result: object.ResultPassed, Value: status}
	case h.JSON == "":
		return object.Measurement{Result: object.ResultFailed, Value: status, Message: fmt.Sprintf("%s answered with %s", q.URL.Host, status)}
	case !fits && h.Status == 0:
		return object.Inconclusive("%s answered with %s", q.URL.Host, status)
	case len(text) > maxBody:
		return object.Inconclusive("the answer of %s is larger than %s", q.URL.Host, object.Bytes(maxBody))
	case !gjson.ValidBytes(text):
		return object.Inconclusive("the answer of %s is not JSON", q.URL.Host)
	}
	r, err := jsonReading(gjson.GetBytes(text, h.JSON), h.JSON)
	if err != nil {
		return object.Inconclusive("the answer of %s %v", q.URL.Host, err)
	}
	return c.Judge(by.maskValue(r))
}

// maxShownText is how much of a text in a response is shown to people.
const maxShownText = 80

// jsonReading returns a value of a JSON document as a reading.
func jsonReading(v gjson.Result, path string) (object.Reading, error) {
	switch v.Type {
	case gjson.Number:
		return object.Reading{Number: v.Num}, nil
	case gjson.String:
		if v.Str == "" {
			return object.Reading{}, fmt.Errorf("has an empty string at %s", path)
		}
		if len(v.Str) > maxShownText {
			return object.Reading{}, fmt.Errorf("has a string of %d bytes at %s, which is no value to compare", len(v.Str), path)
		}
		return object.Reading{Text: v.Str}, nil
	case gjson.True, gjson.False:
		return object.Reading{Text: v.Raw, Words: v.Raw}, nil
	}
	if !v.Exists() {
		return object.Reading{}, fmt.Errorf("has nothing at %s", path)
	}
	return object.Reading{}, fmt.Errorf("has neither a number, a string nor a boolean at %s", path)
}

func measurePrometheus(ctx context.Context, by *authorizedClient, c *object.Check, about object.Subject) object.Measurement {
	number, err := by.query(ctx, c.Prometheus.Address, about.In(c.Prometheus.Query))
	if err != nil {
		return object.Inconclusive("%v", err)
	}
	return c.Judge(by.maskValue(object.Reading{Number: number}))
}

// Query returns the single value of a Prometheus query. It returns within the source's timeout, or when ctx ends.
// The error is for people, and has nothing of the secrets that open returns. A partial result is an error too,
// but its value is returned with it; with other errors the value is 0.
func (s *Sources) Query(ctx context.Context, p *object.PrometheusSource, open Open) (float64, error) {
	by, err := s.clientFor((&object.Check{Prometheus: p}).Access(), open)
	if err != nil {
		return 0, err
	}
	defer by.close()
	ctx, cancel := context.WithTimeout(ctx, p.Timeout.D())
	defer cancel()
	number, err := by.query(ctx, p.Address, p.Query)
	if (err == nil || number != 0) && by.maskValue(object.Reading{Number: number}).Words == sensitiveValue {
		return 0, errors.New("the result is the value of a secret")
	}
	return number, err
}

func (by *authorizedClient) query(ctx context.Context, address, query string) (float64, error) {
	client, err := api.NewClient(api.Config{Address: address, Client: by.client})
	if err != nil {
		return 0, errors.New(by.errorText(err))
	}
	host := address
	if u, err := url.Parse(address); err == nil {
		host = u.Host
	}
	partial := &partialDetector{Client: client}
	value, _, _, err := prometheus.NewAPI(partial).Query(ctx, query, time.Now())
	var said *prometheus.Error
	switch {
	case errors.As(err, &said) && said.Type != prometheus.ErrClient && said.Type != prometheus.ErrBadResponse:
		return 0, fmt.Errorf("%s answered: %s: %s", host, said.Type, by.shorten(said.Msg))
	case errors.As(err, &said):
		return 0, fmt.Errorf("%s did not answer as a Prometheus does: %s", host, by.shorten(said.Msg))
	case err != nil:
		return 0, fmt.Errorf("%s cannot be queried: %s", host, by.errorText(err))
	}
	number, err := singleNumber(value, host)
	if partial.why != "" {
		err = fmt.Errorf("%s answered with a partial result: %s", host, by.shorten(partial.why))
	}
	return number, err
}

// singleNumber returns the number in the result of a query, or an error unless there is exactly one.
func singleNumber(value model.Value, host string) (float64, error) {
	switch v := value.(type) {
	case nil:
		return 0, fmt.Errorf("%s did not answer as a Prometheus does: the answer has no result", host)
	case *model.Scalar:
		return float64(v.Value), nil
	case model.Vector:
		if len(v) != 1 {
			return 0, fmt.Errorf("the query has %d values at %s, one is needed", len(v), host)
		}
		if v[0].Histogram != nil {
			return 0, errors.New("the query has a histogram as its result, but a number is needed; use histogram_count, histogram_sum or histogram_quantile")
		}
		return float64(v[0].Value), nil
	}
	return 0, fmt.Errorf("the query has a %s as its result, one value is needed", value.Type())
}

// errorText returns the text of an error without its URL, which the reader knows.
func (by *authorizedClient) errorText(err error) string {
	var u *url.Error
	if errors.As(err, &u) {
		if u.Timeout() {
			return "no answer in time"
		}
		err = u.Err
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return "no answer in time"
	}
	return by.shorten(err.Error())
}

// shorten returns the part of a text from outside that people are shown.
func (by *authorizedClient) shorten(text string) string {
	text = by.mask(text)
	text = strings.Join(strings.Fields(text), " ")
	if len(text) > 2*maxShownText {
		text = strings.ToValidUTF8(text[:2*maxShownText], "") + "…"
	}
	return text
}
