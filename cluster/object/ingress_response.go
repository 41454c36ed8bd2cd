package object

import (
	"mime"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Every node receives and stores the fixed responses of all ingresses, so they are small.
const (
	maxResponseBody    = 64 << 10
	maxResponseHeaders = 8 << 10
)

// FixedResponse is a response that the ingress nodes send themselves.
type FixedResponse struct {
	Status      int               `json:"status" hcl:"status,required" doc:"HTTP status code, from 200 to 599. Use 503 for a maintenance page."`
	Body        string            `json:"body,omitempty" hcl:"body" doc:"Text of the response, up to 64 KiB."`
	ContentType string            `json:"content_type" hcl:"content_type" default:"text/plain; charset=utf-8" doc:"Media type of the body."`
	Headers     map[string]string `json:"headers,omitempty" hcl:"headers" doc:"Response headers, such as Retry-After, up to 8 KiB in total. They take precedence over headers blocks."`
}

// framingHeaders describe the connection or the encoding of a body, which the node chooses.
var framingHeaders = []string{"connection", "content-encoding", "content-length", "keep-alive", "trailer", "transfer-encoding", "upgrade"}

func (r *FixedResponse) check(c *checker, at *step) {
	if r.Status < 200 || r.Status > 599 {
		c.fail(at.to("status"), "Invalid status", "%d is not an HTTP status from 200 to 599. Use 503 for a maintenance page.", r.Status)
	}
	switch {
	case len(r.Body) > maxResponseBody:
		c.fail(at.to("body"), "Too large", "body has %d bytes; the maximum is %d. Serve larger pages from a service.", len(r.Body), maxResponseBody)
	case !utf8.ValidString(r.Body):
		c.fail(at.to("body"), "Invalid body", "body is not text in UTF-8. Serve binary files from a service.")
	case r.Body != "" && slices.Contains([]int{204, 205, 304}, r.Status):
		c.fail(at.to("body"), "Invalid body", "A response with status %d has no body. Remove body, or choose another status.", r.Status)
	}
	r.checkHeaders(c, at)
}

func (r *FixedResponse) checkHeaders(c *checker, at *step) {
	size := len(r.ContentType)
	for name, value := range r.Headers {
		size += len(name) + len(value)
	}
	here := at.to("headers")
	if size > maxResponseHeaders {
		c.fail(here, "Too large", "headers and content_type have %d bytes; the maximum is %d.", size, maxResponseHeaders)
		return
	}
	if media, _, err := mime.ParseMediaType(r.ContentType); err != nil || !strings.Contains(media, "/") || !isHeaderValue(r.ContentType) {
		c.fail(at.to("content_type"), "Invalid content type", "%q is not a media type, such as \"text/html; charset=utf-8\".", r.ContentType)
	}
	seen := map[string]bool{}
	for _, name := range sortedKeys(r.Headers) {
		lower := strings.ToLower(name)
		switch {
		case !headerName.MatchString(name):
			c.fail(here, "Invalid header", "%q is not the name of a header.", name)
		case lower == "content-type":
			c.fail(here, "Invalid header", "Use the attribute content_type instead of the header %q.", name)
		case slices.Contains(framingHeaders, lower):
			c.fail(here, "Invalid header", "The ingress controls the header %q itself. Remove it.", name)
		case seen[lower]:
			c.fail(here, "Invalid header", "The header %q is set twice, because names ignore case. Remove one of them.", name)
		case !isHeaderValue(r.Headers[name]):
			c.fail(here, "Invalid header", "The value of the header %q contains a line break or another control character. Remove that character.", name)
		}
		seen[lower] = true
	}
}

func isHeaderValue(s string) bool { return !strings.ContainsFunc(s, unicode.IsControl) }
