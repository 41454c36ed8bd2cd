package ingress

import (
	"maps"
	"net/http"
	"strings"

	"github.com/rs/cors"

	"github.com/berthdev/berth/cluster/object"
)

// newCORS returns nil for an ingress without a cors block.
func newCORS(x *object.CORS) *cors.Cors {
	if x == nil {
		return nil
	}
	o := cors.Options{AllowedOrigins: x.Origins, AllowedMethods: x.Methods, AllowedHeaders: x.Headers, ExposedHeaders: x.Expose, AllowCredentials: x.Credentials}
	if x.MaxAge > 0 {
		o.MaxAge = seconds(x.MaxAge.D())
	}
	return cors.New(o)
}

// isPreflight reports whether a browser asks for permission to send a request.
func isPreflight(r *http.Request) bool {
	return r.Method == http.MethodOptions && r.Header.Get("Access-Control-Request-Method") != ""
}

// setCORS sets the CORS headers of the response to r. It removes those of the pod, which could allow more
// than the ingress does.
func (f *front) setCORS(h http.Header, r *http.Request) {
	if f.cors == nil {
		return
	}
	maps.DeleteFunc(h, func(name string, _ []string) bool { return strings.HasPrefix(name, "Access-Control-") })
	f.cors.HandlerFunc(headersOnly(h), r)
}

// headersOnly lets a handler change the headers of a response that the exchange sends.
type headersOnly http.Header

func (h headersOnly) Header() http.Header       { return http.Header(h) }
func (headersOnly) WriteHeader(int)             {}
func (headersOnly) Write(b []byte) (int, error) { return len(b), nil }
