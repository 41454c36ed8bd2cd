package notify

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/berthdev/berth/cluster/api"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

const (
	requestTimeout = 10 * time.Second
	// longestRetryAfter limits the pause that a receiver can ask for.
	longestRetryAfter = 15 * time.Minute
)

// receiver sends the requests of a notification. Its errors go into a status and into logs, so they never quote a URL,
// which is a credential, or the body of a response.
type receiver struct {
	transport http.RoundTripper
	format    string

	url, heartbeatURL        string
	urlError, heartbeatError error
}

func (n Notifier) receiverOf(cluster api.NotifierSource, o *object.Notification) receiver {
	r := receiver{transport: cmp.Or(n.Transport, http.DefaultTransport), format: o.Spec.Format}
	secret, ok := state.Find[*object.Secret](cluster.Snapshot(), o.SecretRef())
	if !ok {
		r.urlError = fmt.Errorf("the secret %s does not exist", o.Spec.Secret)
		return r
	}
	r.url, r.urlError = urlIn(cluster, secret, object.NotificationURL)
	if _, ok := secret.Spec.Data[object.NotificationHeartbeatURL]; ok {
		r.heartbeatURL, r.heartbeatError = urlIn(cluster, secret, object.NotificationHeartbeatURL)
	}
	return r
}

func urlIn(cluster api.NotifierSource, secret *object.Secret, key string) (string, error) {
	if _, ok := secret.Spec.Data[key]; !ok {
		return "", fmt.Errorf("the secret %s has no key %s", secret.Name, key)
	}
	text, err := cluster.Reveal(secret, key)
	if err != nil {
		return "", err
	}
	text = strings.TrimSpace(strings.TrimPrefix(text, "\ufeff")) // it may come from a file
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || !slices.Contains([]string{"http", "https"}, u.Scheme) {
		return "", fmt.Errorf("the key %s of the secret %s is not a URL that starts with https:// or http://", key, secret.Name)
	}
	return text, nil
}

func (r receiver) post(ctx context.Context, m message) error {
	if r.urlError != nil {
		return r.urlError
	}
	contentType, body, err := m.encode(r.format)
	if err == nil {
		err = r.request(ctx, http.MethodPost, r.url, contentType, body)
	}
	if err != nil {
		return fmt.Errorf("the message was not delivered: %w", err)
	}
	return nil
}

// beat sends a heartbeat, if the notification has a URL for it.
func (r receiver) beat(ctx context.Context) error {
	if r.heartbeatURL == "" {
		return r.heartbeatError
	}
	if err := r.request(ctx, http.MethodGet, r.heartbeatURL, "", nil); err != nil {
		return fmt.Errorf("the heartbeat was not delivered: %w", err)
	}
	return nil
}

func (r receiver) request(ctx context.Context, method, address, contentType string, body []byte) error {
	request, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(body))
	if err != nil {
		return withoutURL(err)
	}
	request.Header.Set("User-Agent", "Berth")
	if r.format == "discord" && method == http.MethodPost {
		adaptToDiscord(request)
	}
	if contentType != "" {
		request.Header.Set("Content-Type", contentType)
	}
	// A redirect would drop the body, and could lead the master anywhere.
	noRedirects := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	client := http.Client{Transport: r.transport, Timeout: requestTimeout, CheckRedirect: noRedirects}
	response, err := client.Do(request)
	if err != nil {
		return withoutURL(err)
	}
	defer response.Body.Close()
	if response.StatusCode < http.StatusMultipleChoices {
		return nil
	}
	wait, _ := time.ParseDuration(response.Header.Get("Retry-After") + "s") // Slack and Discord send seconds
	return refusal{response.StatusCode, min(wait, longestRetryAfter)}
}

// adaptToDiscord sets the user agent that Discord requires, and makes it report a message that it has not saved.
func adaptToDiscord(request *http.Request) {
	request.Header.Set("User-Agent", fmt.Sprintf("DiscordBot (https://github.com/berthdev/berth, %d)", object.Format))
	query := request.URL.Query()
	query.Set("wait", "true")
	request.URL.RawQuery = query.Encode()
}

// refusal is a response that is not a success.
type refusal struct {
	status     int
	retryAfter time.Duration
}

func (r refusal) Error() string {
	return fmt.Sprintf("the receiver answered %d %s", r.status, http.StatusText(r.status))
}

// withoutURL describes a failed request. Some services have their token in the host name, so it leaves that out too.
func withoutURL(err error) error {
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return errors.New("the DNS lookup of the receiver has failed")
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return errors.New("the receiver's TLS certificate has expired, is for another host, or is from a CA that the master does not trust")
	}
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno
	}
	if os.IsTimeout(err) {
		return fmt.Errorf("the receiver did not answer within %s", requestTimeout)
	}
	return errors.New("the receiver sent no valid response; check the scheme and the port of the URL")
}
