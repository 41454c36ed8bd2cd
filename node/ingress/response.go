package ingress

import (
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// sendFixed sends the fixed response of a path. No pod is involved, so the checks of rollouts do not count it.
func (x *exchange) sendFixed(fixed *object.FixedResponse) {
	h := x.w.Header()
	if fixed.Status >= http.StatusInternalServerError {
		h.Set("Cache-Control", "no-store") // a maintenance page must not outlast the maintenance
	}
	x.ownHeaders()
	for name, value := range fixed.Headers {
		h.Set(name, value)
	}
	h.Set("Content-Type", fixed.ContentType)
	h.Set("Content-Length", strconv.Itoa(len(fixed.Body)))
	x.w.WriteHeader(fixed.Status)
	_, _ = io.WriteString(&x.w, fixed.Body) // fails if the client has disconnected
}

// showsErrorPage reports whether the site's own page replaces an answer of the ingress. Programs get the usual text.
func (x *exchange) showsErrorPage(code int) bool {
	hasPage := x.route != nil && x.route.front.errorPage != ""
	return hasPage && code >= http.StatusBadGateway && strings.Contains(x.r.Header.Get("Accept"), "text/html")
}
