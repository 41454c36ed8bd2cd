package analysis

import (
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// Open returns the current value of a secret's key. Its errors are shown to people.
type Open func(object.SecretKey) (string, error)

// sensitiveValue replaces a text that contains a secret.
const sensitiveValue = "(sensitive value)"

// authorizedClient sends one request with the headers and certificates that its source needs. Only
// it has decrypted secrets, for as long as the request takes.
type authorizedClient struct {
	client   *http.Client
	close    func()
	revealed []string // texts that must not be shown
}

// clientFor returns a client with the decrypted secrets of a source.
func (s *Sources) clientFor(a object.Access, open Open) (*authorizedClient, error) {
	by := &authorizedClient{close: func() {}}
	header := http.Header{"User-Agent": {"berth"}}
	for _, name := range slices.Sorted(maps.Keys(a.Headers)) {
		v, err := by.expand("header "+name, a.Headers[name], open)
		if err != nil {
			return nil, err
		}
		header.Set(name, v)
	}
	if a.Username != "" || a.Password != "" {
		user, err := by.expand("username", a.Username, open)
		if err == nil && strings.Contains(user, ":") {
			err = fmt.Errorf("username has a colon, which that of basic authentication cannot have")
		}
		if err != nil {
			return nil, err
		}
		password, err := by.expand("password", a.Password, open)
		if err != nil {
			return nil, err
		}
		pair := base64.StdEncoding.EncodeToString([]byte(user + ":" + password))
		by.revealed = append(by.revealed, pair)
		header.Set("Authorization", "Basic "+pair)
	}
	transport := s.transport
	if a.CA != "" {
		certificates, err := object.Authorities(a.CA)
		if err != nil {
			return nil, fmt.Errorf("ca: %w", err)
		}
		roots := x509.NewCertPool()
		for _, c := range certificates {
			roots.AddCert(c)
		}
		transport = s.newTransport(roots) // shared connections may be to a server that these authorities do not vouch for
		by.close = transport.CloseIdleConnections
	}
	by.client = &http.Client{
		Transport:     limitedTransport{transport, header},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return by, nil
}

func (by *authorizedClient) expand(what string, t object.Text, open Open) (string, error) {
	var why error
	text, _, _ := t.Expand(func(k object.SecretKey) (string, bool) {
		v, err := open(k)
		if err != nil && why == nil {
			why = err
		}
		if v != "" {
			by.revealed = append(by.revealed, v)
			if quoted := strings.Trim(strconv.Quote(v), `"`); quoted != v {
				by.revealed = append(by.revealed, quoted) // errors quote what a server sent
			}
		}
		return v, err == nil
	})
	switch {
	case why != nil:
		return "", fmt.Errorf("%s: %w", what, why)
	case object.Unprintable(text):
		return "", fmt.Errorf("%s has a line break or another control character; take it out of the secret, as trimspace() does", what)
	}
	return text, nil
}

// mask hides a text from outside that repeats a secret of the request.
func (by *authorizedClient) mask(text string) string {
	if slices.ContainsFunc(by.revealed, func(s string) bool { return strings.Contains(text, s) }) {
		return sensitiveValue
	}
	return text
}

// maskValue hides such a text in a reading, which is evaluated as it is.
func (by *authorizedClient) maskValue(r object.Reading) object.Reading {
	text := r.Text
	if text == "" {
		text = strconv.FormatFloat(r.Number, 'f', -1, 64)
	}
	if by.mask(text) == sensitiveValue {
		r.Words = sensitiveValue
	}
	return r
}

// limitedTransport adds the headers to requests, and limits the size of responses.
type limitedTransport struct {
	http.RoundTripper
	header http.Header
}

func (b limitedTransport) RoundTrip(q *http.Request) (*http.Response, error) {
	q = q.Clone(q.Context()) // the request belongs to the caller
	maps.Copy(q.Header, b.header)
	a, err := b.RoundTripper.RoundTrip(q)
	if err == nil {
		a.Body = limitedBody{io.LimitReader(a.Body, maxBody+1), a.Body}
	}
	return a, err
}

type limitedBody struct {
	io.Reader
	io.Closer
}
