package runtime

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/distribution/reference"
)

const (
	stallAfter        = 30 * time.Second // a response without a byte for this long has stalled
	defaultRetryAfter = 10 * time.Second // for a status 429 that names no time
	longestRetryAfter = 6 * time.Hour
)

// registryTransport obeys Retry-After, and ends responses that stall.
type registryTransport struct {
	next    http.RoundTripper
	limits  *rateLimits
	account string
	stall   time.Duration
}

// guard makes a client use a registryTransport. Several hosts may share the client.
func (p *pull) guard(c *http.Client) {
	if _, done := c.Transport.(*registryTransport); done {
		return
	}
	t := &registryTransport{next: c.Transport, limits: &p.r.rateLimits, stall: cmp.Or(p.r.cfg.stallAfter, stallAfter)}
	registry := reference.Domain(p.name)
	if login := p.LoginFor(registry, registry); login != nil {
		t.account = p.Namespace + "/" + login.Username
	}
	c.Transport = t
}

// RoundTrip implements http.RoundTripper.
func (t *registryTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	key := rateLimitKey{req.URL.Host, t.account}
	if until := t.limits.get(key); time.Now().Before(until) {
		return nil, &rateLimitError{key.host, until}
	}
	ctx, cancel := context.WithCancel(req.Context())
	resp, err := t.next.RoundTrip(req.WithContext(ctx))
	if err != nil {
		cancel()
		return nil, err
	}
	resp.Body = &watchedBody{resp.Body, t.stall, cancel}
	if wait := retryAfter(resp, time.Now()); wait > 0 {
		resp.Body.Close()
		until := time.Now().Add(wait)
		t.limits.set(key, until)
		return nil, &rateLimitError{key.host, until} // containerd would repeat the request at once if it saw the status
	}
	return resp, nil
}

// retryAfter returns for how long a response asks for no further requests, or 0.
func retryAfter(resp *http.Response, now time.Time) time.Duration {
	header := resp.Header.Get("Retry-After")
	if resp.StatusCode != http.StatusTooManyRequests && (resp.StatusCode != http.StatusServiceUnavailable || header == "") {
		return 0
	}
	wait := defaultRetryAfter
	if seconds, err := strconv.ParseUint(header, 10, 32); err == nil {
		wait = time.Duration(seconds) * time.Second
	} else if at, err := http.ParseTime(header); err == nil {
		wait = at.Sub(now)
	}
	return min(max(wait, time.Second), longestRetryAfter)
}

// watchedBody cancels its request if a read blocks for too long.
type watchedBody struct {
	body   io.ReadCloser
	limit  time.Duration
	cancel context.CancelFunc
}

func (b *watchedBody) Read(p []byte) (int, error) {
	timer := time.AfterFunc(b.limit, b.cancel)
	n, err := b.body.Read(p)
	if !timer.Stop() && !errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF // after exactly this error, containerd requests the rest of a blob
	}
	return n, err
}

func (b *watchedBody) Close() error {
	defer b.cancel()
	return b.body.Close()
}

// rateLimits records until when hosts want no requests.
type rateLimits struct {
	mu    sync.Mutex
	until map[rateLimitKey]time.Time
}

// rateLimitKey includes the account, because registries count the requests of each one separately.
type rateLimitKey struct{ host, account string }

func (l *rateLimits) get(key rateLimitKey) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.until[key]
}

func (l *rateLimits) set(key rateLimitKey, until time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.until == nil {
		l.until = map[rateLimitKey]time.Time{}
	}
	maps.DeleteFunc(l.until, func(_ rateLimitKey, t time.Time) bool { return t.Before(time.Now()) })
	l.until[key] = until
}

type rateLimitError struct {
	host  string
	until time.Time
}

func (e *rateLimitError) Error() string {
	return fmt.Sprintf("%s accepts no requests until %s", e.host, e.until.UTC().Format("15:04:05 MST"))
}
