package ingress

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// Certificates shares ACME certificates and challenges with the other ingress nodes, through the masters.
// CodeForbidden and CodeNotFound mean that this node cannot take part; it then orders its own.
type Certificates interface {
	// ShareCertificate reports the node's certificate and order, and returns the cluster's.
	ShareCertificate(ctx context.Context, r object.ACMERequest) (object.ACMEAnswer, error)
	// ACMEChallenges returns the open challenges of all nodes for a host.
	ACMEChallenges(ctx context.Context, host string) (object.ACMEChallenges, error)
}

// acmeSite is what the view says about the certificate of a host.
type acmeSite struct {
	account object.ACME // without the dns block, which comes from the masters with each order
	usesDNS bool
	status  object.IngressCertificate
}

func acmeSiteOf(in *object.Ingress) *acmeSite {
	how := in.Spec.TLS.ACME
	return &acmeSite{object.ACME{Email: how.Email, Directory: how.Directory}, how.DNS != nil, in.Status.Certificate}
}

// acmeHosts runs a renewal for each host that uses ACME.
type acmeHosts struct {
	cfg     *Config
	issuer  *issuer
	running sync.WaitGroup

	mu     sync.Mutex
	hosts  map[string]*renewal
	pruned bool // no host has left since the last call of prune
}

func newACMEHosts(cfg *Config) *acmeHosts {
	return &acmeHosts{cfg: cfg, issuer: newIssuer(acmeDir(cfg.Dir), cfg.Authorities), hosts: map[string]*renewal{}}
}

// loadTime is how long a view waits for the stored certificates of new hosts, in case the disk hangs.
const loadTime = 2 * time.Second

// manage keeps certificates for exactly these hosts, until ctx ends. It waits up to loadTime for those on disk.
func (a *acmeHosts) manage(ctx context.Context, sites map[string]acmeSite) {
	for _, loaded := range a.setHosts(ctx, sites) {
		select {
		case <-loaded:
		case <-time.After(loadTime):
			return
		}
	}
}

// setHosts starts and ends renewals. Each new one closes its channel when it has read its stored certificate.
func (a *acmeHosts) setHosts(ctx context.Context, sites map[string]acmeSite) (loading []chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for host, r := range a.hosts {
		if site, ok := sites[host]; !ok || site.account != r.account {
			r.cancel(errHostLeft)
			delete(a.hosts, host)
			a.pruned = false
		}
	}
	for host, site := range sites {
		if r := a.hosts[host]; r != nil {
			r.usesDNS.Store(site.usesDNS)
			r.notice(site.status)
			continue
		}
		life, cancel := context.WithCancelCause(ctx)
		r := newRenewal(a.cfg, a.issuer, host, site, cancel)
		a.hosts[host] = r
		loaded := make(chan struct{})
		loading = append(loading, loaded)
		a.running.Go(func() {
			r.load()
			close(loaded)
			if !a.cfg.NoOrders {
				r.run(life)
			}
		})
	}
	if !a.pruned && !a.cfg.NoOrders {
		a.pruned = true
		a.running.Go(a.prune)
	}
	return loading
}

// prune deletes the stored certificates and keys of hosts that no longer use ACME. The masters have them for a rollback.
func (a *acmeHosts) prune() {
	a.issuer.files.Lock()
	defer a.issuer.files.Unlock()
	for _, dir := range a.issuer.dir.siteDirs() {
		if a.renewalOf(hostOfDir(dir)) != nil {
			continue
		}
		if err := os.RemoveAll(dir); err != nil {
			a.cfg.Logger.Warn("cannot delete an unused certificate", "error", err)
		}
	}
}

// renewalOf returns nil if a host does not use ACME.
func (a *acmeHosts) renewalOf(host string) *renewal {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.hosts[host]
}

// certificate returns the certificate of a host, or nil.
func (a *acmeHosts) certificate(host string) *tls.Certificate {
	if r := a.renewalOf(host); r != nil {
		return r.served.Load()
	}
	return nil
}

// otherCertificate returns the stored certificate of a host from its former CA, or nil.
func (a *acmeHosts) otherCertificate(host string) *tls.Certificate {
	if r := a.renewalOf(host); r != nil {
		return r.other.Load()
	}
	return nil
}

// failures returns the failed orders that the masters could not record in an ingress.
func (a *acmeHosts) failures() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	var errs []error
	for _, host := range slices.Sorted(maps.Keys(a.hosts)) {
		if text := a.hosts[host].unreported.Load(); text != nil {
			errs = append(errs, fmt.Errorf("cannot get a certificate for %s: %s", host, *text))
		}
	}
	return errors.Join(errs...)
}

// wait returns when all renewals have ended with their context.
func (a *acmeHosts) wait() {
	a.running.Wait()
	a.issuer.http.CloseIdleConnections()
}
