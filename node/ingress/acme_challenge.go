package ingress

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"github.com/berthdev/berth/cluster/object"
)

const (
	challengePath = "/.well-known/acme-challenge/"
	// challengeInterval limits how often clients can make a node ask the masters for the challenges of a host.
	challengeInterval = 200 * time.Millisecond
	challengeTimeout  = 5 * time.Second
)

// challenges has the key authorizations of a host. Each consists of a token, a dot and the account's thumbprint.
type challenges struct {
	own atomic.Pointer[string]

	mu     sync.Mutex // held while the masters are asked
	asked  time.Time
	shared []string
}

// solver publishes the challenge of an order before the CA validates it.
type solver struct {
	*renewal
	shared bool
}

// Present implements acmez.Solver.
func (s solver) Present(ctx context.Context, c acme.Challenge) error {
	if s.challenges.own.Store(&c.KeyAuthorization); !s.shared {
		return nil
	}
	answer, err := s.share(ctx, object.ACMERequest{Challenge: c.KeyAuthorization})
	if err == nil && !answer.Granted {
		return errors.New("another node has taken over the order")
	}
	return err
}

// CleanUp implements acmez.Solver. The masters drop their copy at the end of the order.
func (s solver) CleanUp(context.Context, acme.Challenge) error {
	s.challenges.own.Store(nil)
	return nil
}

// challenge answers the request if it is an open ACME challenge of any node, and reports whether it was.
func (a *acmeHosts) challenge(w http.ResponseWriter, q *http.Request) bool {
	token, ok := strings.CutPrefix(q.URL.Path, challengePath)
	if !ok || q.Method != http.MethodGet {
		return false
	}
	r := a.renewalOf(cleanHost(q.Host))
	if r == nil {
		return false
	}
	matches := func(authorization string) bool { return strings.HasPrefix(authorization, token+".") }
	answer := r.challenges.own.Load()
	if answer == nil || !matches(*answer) {
		shared := r.sharedChallenges()
		i := slices.IndexFunc(shared, matches)
		if i < 0 {
			return false
		}
		answer = &shared[i]
	}
	w.Header().Set("Content-Type", "text/plain")
	_, _ = io.WriteString(w, *answer) // fails if the CA has disconnected
	return true
}

// sharedChallenges returns the challenges that the masters have now. Callers that wait together share a request.
func (r *renewal) sharedChallenges() []string {
	c, arrived := &r.challenges, time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.masters == nil || c.asked.After(arrived) {
		return c.shared
	}
	time.Sleep(time.Until(c.asked.Add(challengeInterval)))
	c.asked = time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), challengeTimeout)
	defer cancel()
	answer, err := r.masters.ACMEChallenges(ctx, r.host)
	if err != nil {
		r.log.Debug("cannot get the challenges of other nodes", "error", err)
	}
	c.shared = answer.Challenges
	return c.shared
}
