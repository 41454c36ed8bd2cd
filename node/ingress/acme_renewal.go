package ingress

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

const (
	// mastersTimeout limits a request to the masters, and mastersRetry is the pause after one has failed.
	mastersTimeout = 10 * time.Second
	mastersRetry   = 5 * time.Second
	// recheck is the longest time between two comparisons with the masters' certificate.
	recheck = time.Hour
	// adviceInterval is how often the CA is asked whether it wants an early renewal.
	adviceInterval = 6 * time.Hour
	// orderPause is the first pause after a failed order, if the masters do not decide that.
	orderPause = time.Minute
)

// errHostLeft ends a renewal whose files may be pruned.
var errHostLeft = errors.New("the host no longer uses this ACME account")

// renewal keeps the certificate of one host current.
type renewal struct {
	host     string
	account  object.ACME
	masters  Certificates      // may be nil
	selfTest http.RoundTripper // may be nil
	issuer   *issuer
	log      *slog.Logger
	cancel   context.CancelCauseFunc
	wake     chan struct{}
	status   object.IngressCertificate // as in the last view; guarded by acmeHosts.mu

	served      atomic.Pointer[tls.Certificate]
	other       atomic.Pointer[tls.Certificate] // from the former CA, until there is one to serve
	unreported  atomic.Pointer[string]          // the last failure, unless the masters have it
	usesDNS     atomic.Bool
	placeholder func() (*tls.Certificate, error)
	challenges  challenges

	// Only run uses these.
	pair     object.KeyPair
	epoch    uint64    // of the host; 0 if unknown
	due      time.Time // of the next order
	earliest time.Time // for an order, even if one is due
	retryAt  time.Time // after a failure, even if an order is requested
	obtained time.Time // when an order succeeded, until the masters have accepted its result
	advised  time.Time // when the CA was last asked for its advice
	pause    time.Duration
}

func newRenewal(cfg *Config, i *issuer, host string, site acmeSite, cancel context.CancelCauseFunc) *renewal {
	r := &renewal{host: host, account: site.account, status: site.status, selfTest: cfg.SelfTest, masters: cfg.Certificates, issuer: i, log: cfg.Logger.With("host", host), cancel: cancel, wake: make(chan struct{}, 1)}
	r.usesDNS.Store(site.usesDNS)
	r.placeholder = sync.OnceValues(func() (*tls.Certificate, error) { return newPlaceholder(host) })
	return r
}

// load serves the stored certificate, or else one from the host's former CA.
func (r *renewal) load() {
	r.issuer.files.RLock()
	defer r.issuer.files.RUnlock()
	dir := r.issuer.dir
	if pair, epoch, ok := dir.load(dir.site(r.account, r.host)); ok {
		r.epoch = epoch
		if err := r.serve(pair); err != nil {
			r.log.Warn("the stored certificate will be replaced", "error", err)
		}
		return
	}
	for _, site := range dir.otherSites(r.account, r.host) {
		pair, epoch, _ := dir.load(site)
		if c, err := tls.X509KeyPair([]byte(pair.Chain), []byte(pair.Key)); err == nil {
			r.epoch = epoch
			r.other.Store(&c)
		}
	}
}

// store keeps the certificate for a start without the masters.
func (r *renewal) store(ctx context.Context) {
	r.issuer.files.RLock()
	defer r.issuer.files.RUnlock()
	if errors.Is(context.Cause(ctx), errHostLeft) || r.pair.Chain == "" {
		return
	}
	if err := r.issuer.dir.store(r.account, r.host, r.pair, r.epoch); err != nil {
		r.log.Warn("cannot store the certificate for a restart", "error", err)
	}
}

// enterEpoch records the epoch of the host, and discards the certificates of another one.
func (r *renewal) enterEpoch(ctx context.Context, epoch uint64) {
	if r.epoch == 0 {
		r.epoch = epoch
		r.store(ctx)
		return
	}
	r.epoch, r.pair = epoch, object.KeyPair{}
	r.due, r.earliest = time.Time{}, time.Time{}
	r.served.Store(nil)
	r.other.Store(nil)
	dir := r.issuer.dir
	if err := dir.remove(append(dir.otherSites(r.account, r.host), dir.site(r.account, r.host))); err != nil {
		r.log.Warn("cannot delete the certificate of a destroyed ingress", "error", err)
	}
}

// notice wakes the renewal if the status of the masters' certificate has changed.
func (r *renewal) notice(status object.IngressCertificate) {
	if status == r.status {
		return
	}
	r.status = status
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

func (r *renewal) run(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-time.After(min(r.step(ctx), recheck)):
		case <-r.wake:
		case <-ctx.Done():
		}
	}
}

// step compares the certificate with the masters', orders a new one if that is due and this node's turn, and
// returns the time until the next step.
func (r *renewal) step(ctx context.Context) time.Duration {
	answer, err := r.share(ctx, object.ACMERequest{})
	if answer.Epoch != 0 && answer.Epoch != r.epoch {
		r.enterEpoch(ctx, answer.Epoch)
	}
	if err == nil && !answer.Renew {
		r.obtained = time.Time{}
	}
	// A request that outlasts its order, because the masters prefer their certificate, must not cause a flood of orders.
	untilRequested := max(time.Until(r.retryAt), time.Until(r.obtained.Add(recheck)))
	due := r.untilOrder() <= 0 || answer.Renew && untilRequested <= 0
	if due && err == nil && answer.Current.Chain == "" {
		answer, err = r.share(ctx, object.ACMERequest{Claim: true, Path: r.testPath(ctx, answer.Test)})
	}
	if err == nil && answer.Current.Chain != "" {
		if err = r.adopt(ctx, answer.Current); err == nil {
			return 0
		}
	}
	excluded := object.IsCode(err, object.CodeForbidden) || object.IsCode(err, object.CodeNotFound)
	switch {
	case ctx.Err() != nil:
		return 0
	case due && (answer.Granted || excluded || err != nil && r.expiresSoon()):
		r.order(ctx, answer)
		return 0
	case err != nil && !excluded:
		r.log.Debug("cannot compare the certificate with that of the masters", "error", err)
		return mastersRetry
	case due:
		return min(answer.Wait.D(), selfTestInterval)
	}
	if answer.Renew {
		return untilRequested
	}
	r.takeAdvice(ctx)
	if excluded { // the node may get the label, or the masters their upgrade
		return min(r.untilOrder(), orderPause)
	}
	return r.untilOrder()
}

func (r *renewal) untilOrder() time.Duration {
	return max(time.Until(r.due), time.Until(r.earliest), time.Until(r.retryAt))
}

// expiresSoon reports whether the renewal cannot wait for the masters any longer.
func (r *renewal) expiresSoon() bool {
	c := r.served.Load()
	return c != nil && time.Until(c.Leaf.NotAfter) < c.Leaf.NotAfter.Sub(c.Leaf.NotBefore)/6
}

// takeAdvice brings the renewal forward if the CA asks for that, as it does before a revocation.
func (r *renewal) takeAdvice(ctx context.Context) {
	c := r.served.Load()
	if c == nil || time.Since(r.advised) < adviceInterval {
		return
	}
	r.advised = time.Now()
	if at, ok := r.issuer.renewalTime(ctx, r.account, c.Leaf); ok && at.Before(r.due) {
		r.due = at
	}
}

// share sends a request, with the node's certificate, to the masters.
func (r *renewal) share(ctx context.Context, q object.ACMERequest) (object.ACMEAnswer, error) {
	if r.masters == nil {
		return object.ACMEAnswer{}, &object.Error{Code: object.CodeNotFound, Message: "there are no masters to ask"}
	}
	ctx, cancel := context.WithTimeout(ctx, mastersTimeout)
	defer cancel()
	q.Host, q.Account, q.Have, q.Epoch = r.host, r.account, r.pair, r.epoch
	return r.masters.ShareCertificate(ctx, q)
}

// order makes one attempt to get a certificate, which the next step gives to the masters.
func (r *renewal) order(ctx context.Context, grant object.ACMEAnswer) {
	retry := &retryAfter{RoundTripper: r.issuer.http.Transport}
	pair, err := r.obtain(ctx, retry, grant)
	if err == nil {
		r.obtained = time.Now()
		err = r.adopt(ctx, pair)
	}
	if err == nil && r.untilOrder() <= 0 { // it has expired already, so a clock is wrong
		r.backOff()
	}
	if err == nil || ctx.Err() != nil {
		return
	}
	r.log.Error("cannot get a certificate; retrying", "error", err)
	text := fmt.Sprintf("%.600s", err)
	r.retryAt = retry.until
	if grant.Granted {
		report := object.ACMERequest{Failure: text}
		if r.epoch != 0 { // older masters know neither field
			report.RetryAfter = object.Duration(max(0, time.Until(retry.until)))
		}
		if _, err := r.share(ctx, report); err == nil {
			r.unreported.Store(nil)
			return
		}
	}
	r.unreported.Store(&text)
	r.backOff()
}

func (r *renewal) backOff() {
	r.pause = min(max(orderPause, 2*r.pause), recheck)
	if at := time.Now().Add(r.pause); at.After(r.retryAt) {
		r.retryAt = at
	}
}

// adopt serves a new certificate, and stores it for a start without the masters.
func (r *renewal) adopt(ctx context.Context, pair object.KeyPair) error {
	if err := r.serve(pair); err != nil {
		return err
	}
	expires := r.served.Load().Leaf.NotAfter
	if left := time.Until(expires); left > 0 {
		// A CA whose certificates are due at once must not cause a flood of orders.
		r.earliest, r.pause = time.Now().Add(min(recheck, left/3)), 0
	}
	r.unreported.Store(nil)
	r.log.Info("got a certificate", "expires", expires)
	r.other.Store(nil)
	r.store(ctx)
	return nil
}

// serve uses a certificate for handshakes, and schedules its renewal for the last third of its lifetime.
func (r *renewal) serve(pair object.KeyPair) error {
	c, err := tls.X509KeyPair([]byte(pair.Chain), []byte(pair.Key))
	if err == nil {
		err = c.Leaf.VerifyHostname(r.host)
	}
	if err != nil {
		return fmt.Errorf("the certificate cannot be used: %w", err)
	}
	r.pair, r.due = pair, c.Leaf.NotAfter.Add(-c.Leaf.NotAfter.Sub(c.Leaf.NotBefore)/3)
	r.served.Store(&c)
	return nil
}
