package ingress

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mholt/acmez/v3"
	"github.com/mholt/acmez/v3/acme"

	"github.com/berthdev/berth/cluster/object"
)

const (
	// orderTimeout limits an order. It is shorter than the time for which the masters grant one.
	orderTimeout = 2 * time.Minute
	caTimeout    = 30 * time.Second
	// adviceTimeout is short, because a renewal does nothing else meanwhile.
	adviceTimeout = 5 * time.Second
)

// issuer sends the requests to CAs. Each node has accounts of its own.
type issuer struct {
	dir   acmeDir
	http  *http.Client
	files sync.RWMutex // held for reading to use the files of one host, and for writing to prune all

	mu       sync.Mutex // guards accounts and their files
	accounts map[object.ACME]*account
}

// account is a node's account at a CA.
type account struct {
	mu sync.Mutex // held during the registration
	acme.Account
}

func newIssuer(dir acmeDir, roots *x509.CertPool) *issuer {
	t := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{RootCAs: roots}, IdleConnTimeout: time.Minute, TLSHandshakeTimeout: caTimeout, ForceAttemptHTTP2: true}
	return &issuer{dir: dir, http: &http.Client{Transport: t, Timeout: caTimeout}, accounts: map[object.ACME]*account{}}
}

func (i *issuer) client(how object.ACME) (*acme.Client, error) {
	if !strings.Contains(how.Directory, "://") {
		how.Directory = "https://" + how.Directory
	}
	u, err := url.Parse(how.Directory)
	if err != nil {
		return nil, err
	}
	if u.Scheme != "https" && !isInternal(u.Hostname()) {
		return nil, fmt.Errorf("the directory %s must use HTTPS", u.Redacted())
	}
	return &acme.Client{Directory: how.Directory, HTTPClient: i.http, UserAgent: "Berth"}, nil
}

// isInternal reports whether a host cannot be on the internet.
func isInternal(host string) bool {
	if a, err := netip.ParseAddr(host); err == nil {
		return a.IsLoopback() || a.IsPrivate()
	}
	return slices.ContainsFunc([]string{".localhost", ".local", ".internal", ".home.arpa"}, func(zone string) bool { return strings.HasSuffix("."+host, zone) })
}

// account returns the node's account, which may not be registered yet.
func (i *issuer) account(how object.ACME) (*account, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if a := i.accounts[how]; a != nil {
		return a, nil
	}
	key, err := i.dir.accountKey(how)
	if err != nil {
		return nil, fmt.Errorf("cannot store the key of the ACME account: %w", err)
	}
	a := &account{Account: acme.Account{PrivateKey: key, TermsOfServiceAgreed: true}}
	if how.Email != "" {
		a.Contact = []string{"mailto:" + how.Email}
	}
	i.accounts[how] = a
	return a, nil
}

// register creates the account at the CA, or finds the one that has its key.
func (a *account) register(ctx context.Context, c *acme.Client) (acme.Account, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.Location == "" {
		registered, err := c.NewAccount(ctx, a.Account)
		if err != nil {
			return registered, err
		}
		a.Account = registered
	}
	return a.Account, nil
}

// obtain orders a certificate with a new key. old is the certificate that it replaces, or nil.
func (i *issuer) obtain(ctx context.Context, via http.RoundTripper, how object.ACME, host string, old *tls.Certificate, solvers map[string]acmez.Solver) (none object.KeyPair, err error) {
	c, err := i.client(how)
	if err != nil {
		return none, err
	}
	c.HTTPClient = &http.Client{Transport: via, Timeout: caTimeout}
	a, err := i.account(how)
	if err != nil {
		return none, err
	}
	registered, err := a.register(ctx, c)
	if err != nil {
		return none, err
	}
	key, keyPEM, err := newKey()
	if err != nil {
		return none, err
	}
	csr, err := acmez.NewCSR(key, []string{host})
	if err != nil {
		return none, err
	}
	order, err := acmez.OrderParametersFromCSR(registered, csr)
	if err != nil {
		return none, err
	}
	if directory, err := c.GetDirectory(ctx); err == nil && directory.RenewalInfo != "" && old != nil {
		order.Replaces = old.Leaf
	}
	orders := acmez.Client{Client: c, ChallengeSolvers: solvers}
	chains, err := orders.ObtainCertificate(ctx, order)
	if order.Replaces != nil && mayRefuseReplacement(err) {
		order.Replaces = nil
		chains, err = orders.ObtainCertificate(ctx, order)
	}
	if err != nil {
		i.mu.Lock()
		defer i.mu.Unlock()
		delete(i.accounts, how) // the CA may have lost the account
		return none, err
	}
	if len(chains) == 0 {
		return none, errors.New("the CA has sent no certificate")
	}
	return object.KeyPair{Chain: string(chains[0].ChainPEM), Key: string(keyPEM)}, nil
}

// mayRefuseReplacement reports whether an order may have failed because the CA does not know the replaced certificate,
// or has issued it to another account. RFC 9773 defines no error for these cases.
func mayRefuseReplacement(err error) bool {
	p, ok := errors.AsType[acme.Problem](err)
	_, failedValidation := p.Resource.(acme.Authorization)
	return ok && !failedValidation && p.Type != acme.ProblemTypeRateLimited
}

// renewalTime returns when the CA wants a certificate to be renewed (RFC 9773), if it says so.
func (i *issuer) renewalTime(ctx context.Context, how object.ACME, leaf *x509.Certificate) (time.Time, bool) {
	ctx, cancel := context.WithTimeout(ctx, adviceTimeout)
	defer cancel()
	c, err := i.client(how)
	if err != nil {
		return time.Time{}, false
	}
	info, err := c.GetRenewalInfo(ctx, leaf)
	return info.SelectedTime, err == nil
}

// explainOrder returns the cause of a failed order, without the steps that led to it. premise introduces a failed validation.
func explainOrder(err error, premise string) string {
	if p, ok := errors.AsType[acme.Problem](err); ok && p.Detail != "" {
		switch p.Type {
		case acme.ProblemTypeConnection, acme.ProblemTypeDNS, acme.ProblemTypeUnauthorized:
			return premise + ", but the CA reports: " + p.Detail
		}
		return "the CA reports: " + p.Detail
	}
	if u, ok := errors.AsType[*url.Error](err); ok {
		return "the CA cannot be reached: " + object.HideCredentials(u.Error())
	}
	return err.Error()
}
