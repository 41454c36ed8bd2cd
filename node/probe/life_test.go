package probe

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func TestNoKillBeforeTheNumbersSay(t *testing.T) {
	const period = 10 * time.Second
	for i := range 60 {
		synctest.Test(t, func(t *testing.T) {
			delay, failure := time.Duration(i%2)*30*time.Second, 1+i%3
			prober, _ := scripted(func(time.Duration) bool { return false })
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			start := time.Now()
			p := object.Probe{Delay: object.Duration(delay), Period: object.Duration(period), Failure: failure}
			prober.WatchLife(ctx, strconv.Itoa(i), "", p, nil, func(bool, string) { cancel() })
			if took, least := time.Since(start), delay+time.Duration(failure)*period; took < least || took > least+period {
				t.Errorf("killed after %s, want %s or up to a period more", took, least)
			}
		})
	}
}

func TestHangingContainerIsProbedInEachPeriod(t *testing.T) {
	const period = 5 * time.Second
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		hangsFrom := time.Now().Add(time.Minute)
		prober := New(0)
		prober.try = func(ctx context.Context, _ string, _ *object.Probe, _ Exec) error {
			if time.Now().After(hangsFrom) {
				<-ctx.Done()
			}
			return ctx.Err()
		}
		p := object.Probe{Period: object.Duration(period), Timeout: object.Duration(period), Failure: 3}
		prober.WatchLife(ctx, "pod/c", "", p, nil, func(good bool, _ string) {
			if !good {
				cancel()
			}
		})
		if took := time.Since(hangsFrom); took < 3*period || took > 4*period {
			t.Errorf("the container is killed after %s, want three to four periods of %s", took, period)
		}
	})
}

func TestRedirectsWithinThePod(t *testing.T) {
	mux := http.NewServeMux()
	mux.Handle("/moved", http.RedirectHandler("/missing", http.StatusFound))
	mux.Handle("/loop", http.RedirectHandler("/loop", http.StatusFound))
	mux.Handle("/away", http.RedirectHandler("http://127.0.0.2:1/", http.StatusFound))
	server := httptest.NewServer(mux)
	defer server.Close()
	host, port, _ := strings.Cut(server.Listener.Addr().String(), ":")
	for path, passes := range map[string]bool{"/moved": false, "/loop": false, "/away": true} {
		for _, follow := range []bool{false, true} {
			_, err := tryHTTP(t.Context(), host, &object.HTTPProbe{Path: path, Port: object.PortRef(port), FollowRedirects: follow}, siteCookies{})
			if (err == nil) != (passes || !follow) {
				t.Errorf("%s with follow_redirects = %v: %v", path, follow, err)
			}
		}
	}
}
