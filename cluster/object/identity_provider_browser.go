package object

import (
	"cmp"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
)

// ProviderBrowser describes how Berth's command line is registered at an issuer, as a native
// application. All of it is public.
type ProviderBrowser struct {
	Scopes             []string `json:"scopes,omitempty" hcl:"scopes" doc:"Scopes to request in addition to \"openid\". Many issuers send groups only for the scope \"groups\". Default: [\"email\", \"profile\"]."`
	RedirectURL        string   `json:"redirect_url,omitempty" hcl:"redirect_url" doc:"Redirect URL that is registered at the issuer. Its host is 127.0.0.1, [::1] or localhost. If it has no port, each login uses a free one. Default: \"http://127.0.0.1/callback\"."`
	PublicClientSecret string   `json:"public_client_secret,omitempty" hcl:"public_client_secret" doc:"Client secret, for issuers that require one even from native applications. Anyone who can reach a master can read it, so never use the secret of a web application."`
}

// AllScopes returns the scopes of an authorization request.
func (b *ProviderBrowser) AllScopes() []string {
	if len(b.Scopes) == 0 {
		return []string{"openid", "email", "profile"}
	}
	if slices.Contains(b.Scopes, "openid") {
		return b.Scopes
	}
	return append([]string{"openid"}, b.Scopes...)
}

// Redirect returns the redirect URL, or an error if it does not lead to the user's own machine.
func (b *ProviderBrowser) Redirect() (*url.URL, error) {
	u, err := url.Parse(cmp.Or(b.RedirectURL, "http://127.0.0.1/callback"))
	if err != nil || u.Scheme != "http" || !loopback(u.Hostname()) || u.User != nil || u.RawQuery != "" || u.Fragment != "" {
		return nil, fmt.Errorf("%q is not an http URL on loopback without a query", b.RedirectURL)
	}
	if n, err := strconv.ParseUint(cmp.Or(u.Port(), "1"), 10, 16); err != nil || n == 0 {
		return nil, fmt.Errorf("%q has no port from 1 to 65535", b.RedirectURL)
	}
	return u, nil
}

// scopeForm is scope-token of RFC 6749, section 3.3.
var scopeForm = regexp.MustCompile(`^[!#-\[\]-~]+$`)

func (b *ProviderBrowser) validate(c *checker, at *step) {
	if _, err := b.Redirect(); err != nil {
		c.fail(at.to("redirect_url"), "Invalid redirect URL", "%v. Write \"http://127.0.0.1/callback\" for any free port, or \"http://localhost:8250/callback\" for a fixed one.", err)
	}
	for _, scope := range b.Scopes {
		if !scopeForm.MatchString(scope) {
			c.fail(at.to("scopes"), "Invalid scope", "%q is not a single scope. Write each one as its own element: [\"email\", \"groups\"].", scope)
		}
	}
}

// LoginProviders are the identity providers at which people can log in with a browser.
type LoginProviders struct {
	Providers []LoginProvider `json:"providers"`
}

// LoginProvider is the public part of an identity provider.
type LoginProvider struct {
	Name     string          `json:"name"`
	Issuer   string          `json:"issuer"`
	ClientID string          `json:"client_id"`
	CA       string          `json:"ca,omitempty"` // PEM; empty: the system's CAs verify the issuer
	Browser  ProviderBrowser `json:"browser"`
}
