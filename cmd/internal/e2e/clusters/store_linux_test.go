package clusters

import (
	"net/http"
	"net/url"
	"sync/atomic"
	"testing"

	"github.com/berthdev/berth/cmd/internal/daemon/restic/restictest"
)

// proxyToStore offers an S3 server at another address. It refuses all requests while the optional denied is set.
func proxyToStore(t *testing.T, store *restictest.S3, denied *atomic.Bool) http.Handler {
	endpoint, err := url.Parse(store.Endpoint)
	noError(t, err)
	proxy := proxyTo(endpoint, &http.Transport{})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if denied != nil && denied.Load() {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		proxy.ServeHTTP(w, r)
	})
}
