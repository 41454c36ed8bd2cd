package ingress

import "net/http"

// compressor is a compressing writer that can be replaced until the response begins.
type compressor struct{ http.ResponseWriter }

// Unwrap is for http.ResponseController.
func (c *compressor) Unwrap() http.ResponseWriter { return c.ResponseWriter }

func (x *exchange) serveCompressed(w http.ResponseWriter, r *http.Request) {
	x.compressor.ResponseWriter = w
	x.proxy.ServeHTTP(&x.compressor, r)
}

// chooseCompression bypasses the compressor for other content, whose headers it would delay until the first byte.
func (x *exchange) chooseCompression(h http.Header) {
	if x.compressor.ResponseWriter == nil {
		return
	}
	x.w.Header().Set("Vary", "Accept-Encoding") // an informational response has cleared the compressor's own
	if !compressible(h.Get("Content-Type")) {
		x.compressor.ResponseWriter = &x.w
	}
}
