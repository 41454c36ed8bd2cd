package ingress

import (
	"net/http"
	"net/http/httputil"
	"net/netip"
	"slices"
	"strings"
)

// The headers in which proxies describe the original request.
const (
	forwardedFor   = "X-Forwarded-For"
	forwardedHost  = "X-Forwarded-Host"
	forwardedProto = "X-Forwarded-Proto"
)

// originHeaders also has those that the ingress does not write, but that frameworks believe.
var originHeaders = []string{forwardedFor, forwardedHost, forwardedProto, "X-Real-Ip",
	"X-Forwarded-Port", "X-Forwarded-Prefix", "X-Forwarded-Protocol", "X-Forwarded-Scheme", "X-Forwarded-Ssl"}

// origin describes where a request comes from.
type origin struct {
	client  netip.Addr // of the client, not of a trusted proxy
	proxied bool       // the connection comes from a trusted proxy
	secure  bool       // the client uses HTTPS, to the ingress or to a trusted proxy
}

// originOf returns the origin of a request. It uses headers only from trusted proxies: the client
// is the last address in their chain that is not a trusted proxy.
func originOf(r *http.Request, trusted []netip.Prefix) origin {
	o := origin{client: peer(r), secure: r.TLS != nil}
	if !contains(trusted, o.client) {
		return o
	}
	o.proxied = true
	if proto := r.Header.Get(forwardedProto); proto != "" {
		first, _, _ := strings.Cut(proto, ",") // with several proxies, the first value is that of the client
		first = strings.TrimSpace(first)
		o.secure = strings.EqualFold(first, "https") || strings.EqualFold(first, "wss")
	}
	chain := strings.Split(strings.Join(r.Header[forwardedFor], ","), ",")
	for i := len(chain) - 1; i >= 0 && contains(trusted, o.client); i-- {
		a, ok := hopAddress(chain[i])
		if !ok {
			break
		}
		o.client = a
	}
	return o
}

// hopAddress parses an element of X-Forwarded-For, to which some load balancers add the client's
// port.
func hopAddress(text string) (netip.Addr, bool) {
	text = strings.TrimSpace(text)
	if a, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(text, "["), "]")); err == nil {
		return a.Unmap(), true
	}
	a, err := netip.ParseAddrPort(text)
	return a.Addr().Unmap(), err == nil
}

// peer returns the address at the other end of the connection.
func peer(r *http.Request) netip.Addr {
	a, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return netip.Addr{}
	}
	return a.Addr().Unmap()
}

// forward sets the headers that tell the pod where the request comes from. Headers of a trusted
// proxy are kept, with its address added to the chain; others are replaced. With onlyClient, that holds only for
// the address and the protocol.
func (o *origin) forward(p *httputil.ProxyRequest, onlyClient bool) {
	trustsAll := o.proxied && !onlyClient
	dropClaims(p.Out.Header, trustsAll)
	if trustsAll {
		p.Out.Header[forwardedFor] = p.In.Header[forwardedFor]
	} else if o.proxied { // many frameworks read the first entry, which a visitor may have sent
		p.Out.Header.Set(forwardedFor, o.client.String())
	}
	p.SetXForwarded()
	if o.proxied && p.In.Header.Get(forwardedProto) != "" {
		p.Out.Header[forwardedProto] = p.In.Header[forwardedProto]
	}
	if trustsAll && p.In.Header.Get(forwardedHost) != "" {
		p.Out.Header[forwardedHost] = p.In.Header[forwardedHost]
	}
	p.Out.Header.Set("X-Real-Ip", o.client.String()) // services trust it, so it must not come from the client
}

// dropClaims removes what a client says about its own origin. CGI and its successors read an underscore in a name as a
// hyphen, and proxies pass such names on.
func dropClaims(h http.Header, fromTrustedProxy bool) {
	for name := range h {
		alias := strings.ReplaceAll(name, "_", "-")
		isTrusted := fromTrustedProxy && alias == name
		if !isTrusted && slices.Contains(originHeaders, http.CanonicalHeaderKey(alias)) {
			delete(h, name)
		}
	}
}
