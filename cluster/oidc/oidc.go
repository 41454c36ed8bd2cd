// Package oidc verifies identity tokens of other issuers, such as those by which a CI system
// identifies its jobs.
//
// It takes a token and the settings of an identity provider, and returns the token's claims if its
// issuer signed it, for this audience, and it has not expired. It fetches and caches the issuers'
// keys. Package api decides what the claims allow.
//
// For the command line, a Client obtains such a token for a person.
package oidc

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	goidc "github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/time/rate"

	"github.com/berthdev/berth/cluster/object"
)

const (
	// requestTimeout limits one request to an issuer.
	requestTimeout = 10 * time.Second
	// descriptionTTL is how long an issuer's own description is cached; its keys are fetched again
	// whenever a token names an unknown one.
	descriptionTTL = time.Hour
	// maxTokenSize is more than any token has.
	maxTokenSize = 64 << 10
)

// Verifier verifies tokens, and caches their issuers. It may be used by any number of goroutines.
type Verifier struct {
	now func() time.Time
	// Limits the requests to issuers: tokens with unknown keys could be sent to cause many.
	requests *rate.Limiter

	mu    sync.Mutex
	known map[source]*issuer
}

// source is everything that an issuer's keys depend on.
type source struct{ issuer, ca string }

type issuer struct {
	mu       sync.Mutex
	provider *goidc.Provider
	at       time.Time
}

// New returns a verifier that uses a clock for dates.
func New(now func() time.Time) *Verifier {
	return &Verifier{now: now, requests: rate.NewLimiter(10, 50), known: map[source]*issuer{}}
}

// IssuerOf returns the issuer that a token names, without verifying it: good for finding its
// provider.
func IssuerOf(token string) (string, error) {
	parts := strings.Split(token, ".")
	if len(token) > maxTokenSize || len(parts) != 3 {
		return "", unauthorized("the identity token is not a JSON Web Token", "A token has three parts separated by dots. Pass it exactly as the CI system provides it.")
	}
	b, err := base64.RawURLEncoding.DecodeString(parts[1])
	var claims struct {
		Issuer string `json:"iss"`
	}
	if err != nil || json.Unmarshal(b, &claims) != nil || claims.Issuer == "" {
		return "", unauthorized("the identity token names no issuer", "Pass it exactly as the CI system provides it.")
	}
	return claims.Issuer, nil
}

// Verify returns the claims of a token that the provider's issuer signed for the provider's
// audience and that has not expired. Errors carry code unauthorized, or unavailable if the issuer
// cannot be reached.
func (v *Verifier) Verify(ctx context.Context, p *object.IdentityProviderSpec, token string) (map[string]any, error) {
	if !v.requests.Allow() {
		return nil, &object.Error{Code: object.CodeUnavailable, Message: "too many logins by identity tokens at this moment", Hint: "Try again in a second."}
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	provider, err := v.provider(ctx, p)
	if err != nil {
		return nil, err
	}
	t, err := provider.Verifier(&goidc.Config{ClientID: p.Audience, Now: v.now}).Verify(ctx, token)
	if err != nil {
		return nil, explainError(p, err)
	}
	claims := map[string]any{}
	if err := t.Claims(&claims); err != nil {
		return nil, unauthorized("the claims of the identity token cannot be read: "+err.Error(), "")
	}
	return claims, nil
}

func unauthorized(message, hint string) error {
	return &object.Error{Code: object.CodeUnauthorized, Message: message, Hint: hint}
}

// explainError returns an error that says what is wrong with a token and what to do.
func explainError(p *object.IdentityProviderSpec, err error) error {
	var expired *goidc.TokenExpiredError
	text := strings.TrimPrefix(err.Error(), "oidc: ")
	switch {
	case errors.As(err, &expired):
		return unauthorized(fmt.Sprintf("the identity token expired at %s", expired.Expiry.UTC().Format(time.RFC3339)), "Ask the CI system for a new one right before logging in.")
	case strings.Contains(text, "audience"):
		return unauthorized(fmt.Sprintf("the identity token is for another audience: %s", text), fmt.Sprintf("Ask for one with the audience %q (berth login --audience).", p.Audience))
	case strings.Contains(text, "fetching keys"):
		return &object.Error{Code: object.CodeUnavailable, Message: fmt.Sprintf("the keys of %s cannot be fetched: %s", p.Issuer, text), Hint: "The masters must reach the issuer."}
	}
	return unauthorized("the identity token is not valid: "+text, "")
}

// provider returns the issuer's description, from the cache or from the issuer.
func (v *Verifier) provider(ctx context.Context, p *object.IdentityProviderSpec) (*goidc.Provider, error) {
	key := source{p.Issuer, p.CA}
	v.mu.Lock()
	known := v.known[key]
	if known == nil {
		known = &issuer{}
		v.known[key] = known
	}
	v.mu.Unlock()
	known.mu.Lock()
	defer known.mu.Unlock()
	if known.provider != nil && v.now().Sub(known.at) < descriptionTTL {
		return known.provider, nil
	}
	client, err := clientFor(p.CA)
	if err != nil {
		return nil, err
	}
	found, err := goidc.NewProvider(goidc.ClientContext(ctx, client), p.Issuer)
	if err != nil {
		return nil, &object.Error{Code: object.CodeUnavailable, Message: fmt.Sprintf("the keys of the issuer %s cannot be fetched: %v", p.Issuer, err), Hint: "The masters must reach it and trust its certificate (ca); its address must be as its tokens name it."}
	}
	known.provider, known.at = found, v.now()
	return found, nil
}

// clientFor returns a client for an issuer that follows no redirects and limits the size of
// responses.
func clientFor(ca string) (*http.Client, error) {
	t := http.DefaultTransport.(*http.Transport).Clone()
	if ca != "" {
		pool := x509.NewCertPool()
		if !pool.AppendCertsFromPEM([]byte(ca)) {
			return nil, &object.Error{Code: object.CodeInvalid, Message: "ca: there is no certificate in PEM", Hint: "Correct the identity provider."}
		}
		t.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: pool}
	}
	return &http.Client{Transport: limitedTransport{t}, Timeout: requestTimeout, CheckRedirect: func(*http.Request, []*http.Request) error {
		return errors.New("it redirects, which is not followed")
	}}, nil
}

// limitedTransport limits the size of responses.
type limitedTransport struct{ http.RoundTripper }

func (b limitedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := b.RoundTripper.RoundTrip(r)
	if err == nil {
		resp.Body = struct {
			io.Reader
			io.Closer
		}{io.LimitReader(resp.Body, 1<<20), resp.Body}
	}
	return resp, err
}
