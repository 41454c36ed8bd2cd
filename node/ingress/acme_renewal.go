package ingress

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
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

// renewal keeps the certificate of one host current.
type renewal struct {
	host    string
	account object.ACME
	masters Certificates // may be nil
	issuer  *issuer
	log     *slog.Logger
	cancel  context.CancelFunc
	wake    chan struct{}
	serial  string // as in the last view; guarded by acmeHosts.mu

	served     atomic.Pointer[tls.Certificate]
	unreported atomic.Pointer[string] // the last failure, unless the masters have it
	challenges challenges

	// Only run uses these.
	pair     object.KeyPair
	due      time.Time // of the next order
	earliest time.Time // for an order, even if one is due
	advised  time.Time // when the CA was last asked for its advice
	pause    time.Duration
}

func newRenewal(cfg *Config, i *issuer, host string, site acmeSite, cancel context.CancelFunc) *renewal {
	return &renewal{host: host, account: site.account, serial: site.serial, masters: cfg.Certificates, issuer: i, log: cfg.Logger.With("host", host), cancel: cancel, wake: make(chan struct{}, 1)}
}

// load serves the stored certificate, if there is one.
func (r *renewal) load() {
	if pair, ok := r.issuer.dir.load(r.account, r.host); ok {
		if err := r.serve(pair); err != nil {
			r.log.Warn("the stored certificate will be replaced", "error", err)
		}
	}
}

// notice wakes the renewal if the masters' certificate has changed.
func (r *renewal) notice(serial string) {
	if serial == r.serial {
		return
	}
	r.serial = serial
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
	due := r.untilOrder() <= 0
	answer, err := r.share(ctx, object.ACMERequest{Claim: due})
	if err == nil && answer.Current.Chain != "" {
		if err = r.adopt(answer.Current); err == nil {
			return 0
		}
	}
	excluded := object.IsCode(err, object.CodeForbidden) || object.IsCode(err, object.CodeNotFound)
	switch {
	case ctx.Err() != nil:
		return 0
	case due && (answer.Granted || excluded || err != nil && r.expiresSoon()):
		r.order(ctx, answer.Granted)
		return 0
	case err != nil && !excluded:
		r.log.Debug("cannot compare the certificate with that of the masters", "error", err)
		return mastersRetry
	case due:
		return answer.Wait.D()
	}
	r.takeAdvice(ctx)
	if excluded { // the node may get the label, or the masters their upgrade
		return min(r.untilOrder(), orderPause)
	}
	return r.untilOrder()
}

func (r *renewal) untilOrder() time.Duration { return max(time.Until(r.due), time.Until(r.earliest)) }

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
	q.Host, q.Account, q.Have = r.host, r.account, r.pair
	return r.masters.ShareCertificate(ctx, q)
}

// order makes one attempt to get a certificate, which the next step gives to the masters. shared says whether
// they have granted the order.
func (r *renewal) order(ctx context.Context, shared bool) {
	pair, err := r.issuer.obtain(ctx, r.account, r.host, solver{r, shared})
	if err == nil {
		err = r.adopt(pair)
	}
	if err == nil && r.untilOrder() <= 0 { // it has expired already, so a clock is wrong
		r.backOff()
	}
	if err == nil || ctx.Err() != nil {
		return
	}
	r.log.Error("cannot get a certificate; retrying", "error", err)
	text := fmt.Sprintf("%.600s", explainOrder(err))
	if shared {
		if _, err := r.share(ctx, object.ACMERequest{Failure: text}); err == nil {
			r.unreported.Store(nil)
			return
		}
	}
	r.unreported.Store(&text)
	r.backOff()
}

func (r *renewal) backOff() {
	r.pause = min(max(orderPause, 2*r.pause), recheck)
	r.earliest = time.Now().Add(r.pause)
}

// adopt serves a new certificate, and stores it for a start without the masters.
func (r *renewal) adopt(pair object.KeyPair) error {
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
	if err := r.issuer.dir.store(r.account, r.host, pair); err != nil {
		r.log.Warn("cannot store the certificate for a restart", "error", err)
	}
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
