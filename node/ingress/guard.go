package ingress

import (
	"crypto/sha256"
	"maps"
	"net/netip"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/time/rate"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/internal/htpasswd"
)

// clientsKept limits the memory of a rate limit. If there are more clients, those that have been
// inactive the longest start with a full allowance again.
const clientsKept = 16384

// limiter applies a rate limit to each client.
type limiter struct {
	rule    object.RateLimit
	every   rate.Limit
	burst   int
	clients *lru.Cache[netip.Addr, *rate.Limiter]
}

func newLimiter(r object.RateLimit) *limiter {
	clients, _ := lru.New[netip.Addr, *rate.Limiter](clientsKept) // fails only for sizes below 1
	l := &limiter{rule: r, every: rate.Limit(float64(r.Requests) / r.Per.D().Seconds()), burst: r.Burst, clients: clients}
	if l.burst <= 0 {
		l.burst = r.Requests
	}
	return l
}

// countedAs returns the address under which limits count a client. An IPv6 client can use a whole
// /64, so that counts as one client.
func countedAs(client netip.Addr) netip.Addr {
	if client.Is6() {
		p, _ := client.WithZone("").Prefix(64) // 64 is valid
		return p.Addr()
	}
	return client
}

// allow counts a request of a client, or returns how long it has to wait.
func (l *limiter) allow(client netip.Addr, now time.Time) (wait time.Duration, ok bool) {
	client = countedAs(client)
	one, known := l.clients.Get(client)
	if !known {
		one = rate.NewLimiter(l.every, l.burst)
		if was, raced, _ := l.clients.PeekOrAdd(client, one); raced {
			one = was
		}
	}
	r := one.ReserveN(now, 1)
	if !r.OK() {
		return l.rule.Per.D(), false
	}
	if wait = r.DelayFrom(now); wait > 0 {
		r.CancelAt(now)
		return wait, false
	}
	return 0, true
}

// connectionLimit limits the concurrent requests and TCP connections of each client.
type connectionLimit struct {
	most int
	*clientCounts
}

// clientCounts has the number of open requests and connections of each client that has any. It is kept
// when the ingress changes.
type clientCounts struct {
	mu   sync.Mutex
	open map[netip.Addr]int
}

// enter counts a request or connection until leave; it returns false if the client has too many.
func (l *connectionLimit) enter(client netip.Addr) bool {
	client = countedAs(client)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open[client] >= l.most {
		return false
	}
	l.open[client]++
	return true
}

func (l *connectionLimit) leave(client netip.Addr) {
	client = countedAs(client)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open[client]--; l.open[client] == 0 {
		delete(l.open, client)
	}
}

// passwordsKept is the number of verified passwords that are cached.
const passwordsKept = 1024

// auth checks user names and passwords. bcrypt takes tens of milliseconds by design, so that
// verified passwords are cached as hashes until the secret changes.
type auth struct {
	realm   string
	users   map[string]htpasswd.Entry // nil if the secret is missing: all requests are refused
	decoy   htpasswd.Entry            // a hash if any user has one
	right   *lru.Cache[[sha256.Size]byte, struct{}]
	working chan struct{} // limits concurrent computations of hashes
}

func newAuth(realm string, users map[string]string) *auth {
	right, _ := lru.New[[sha256.Size]byte, struct{}](passwordsKept) // fails only for sizes below 1
	a := &auth{realm: realm, right: right, working: make(chan struct{}, 2)}
	if users != nil {
		a.users = map[string]htpasswd.Entry{}
	}
	for user, value := range users {
		entry := htpasswd.Parse(user, value)
		a.users[user] = entry
		if entry.Scheme != "" && entry.Supported() {
			a.decoy = entry
		}
	}
	return a
}

func (a *auth) same(b *auth) bool { return a.realm == b.realm && maps.Equal(a.users, b.users) }

// verify reports whether the password is correct. An unknown user takes as much time as a wrong
// password. At most two passwords are checked at once, so that a flood of wrong ones leaves CPU
// time for other requests.
func (a *auth) verify(user, password string) bool {
	want, known := a.users[user]
	if !known {
		want = a.decoy
	}
	if want.Scheme == "" {
		return want.Matches(password) && known
	}
	key := sha256.Sum256([]byte(user + ":" + password))
	if a.right.Contains(key) {
		return known
	}
	a.working <- struct{}{}
	defer func() { <-a.working }()
	if !want.Matches(password) || !known {
		return false
	}
	a.right.Add(key, struct{}{})
	return true
}
