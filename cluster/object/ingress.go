package object

import "time"

// IngressSpec leads requests from outside to services, by host and path, and forwards TCP and UDP ports.
type IngressSpec struct {
	Host      string        `json:"host,omitempty" hcl:"host" effect:"in_place" doc:"Host name to serve. A wildcard such as \"*.example\" matches one additional DNS label. If unset, the paths serve all hosts that no other ingress names."`
	TLS       *IngressTLS   `json:"tls,omitempty" hcl:"tls,block" later:"hostless" effect:"in_place" doc:"Enables HTTPS in addition to HTTP."`
	Paths     []IngressPath `json:"paths,omitempty" hcl:"path,block" effect:"in_place" doc:"Routing rules by URL path. The longest matching path wins."`
	Allow     []string      `json:"allow,omitempty" hcl:"allow" effect:"in_place" doc:"Client IP addresses or CIDR ranges to allow. Default: all clients."`
	Deny      []string      `json:"deny,omitempty" hcl:"deny" effect:"in_place" doc:"Client IP addresses or CIDR ranges to refuse. This takes precedence over allow."`
	RateLimit *RateLimit    `json:"rate_limit,omitempty" hcl:"rate_limit,block" effect:"in_place" doc:"Limits the request rate of each client IP address. Requests above the limit get status 429."`
	BasicAuth *BasicAuth    `json:"basic_auth,omitempty" hcl:"basic_auth,block" effect:"in_place" doc:"Requires HTTP basic authentication."`
	Headers   *HeaderRules  `json:"headers,omitempty" hcl:"headers,block" effect:"in_place" doc:"Sets and removes HTTP headers."`
	BodyLimit Bytes         `json:"body_limit,omitempty" hcl:"body_limit" effect:"in_place" doc:"Maximum size of a request body. Larger requests get status 413. Default: no limit."`
	Gzip      bool          `json:"gzip,omitempty" hcl:"gzip" effect:"in_place" doc:"Compresses responses for clients that accept gzip or zstd."`

	Ports           []IngressPort `json:"ports,omitempty" hcl:"port,block" effect:"in_place" doc:"TCP or UDP ports of the ingress nodes to forward to services. An ingress with only port blocks claims no host name."`
	CORS            *CORS         `json:"cors,omitempty" hcl:"cors,block" effect:"in_place" doc:"Allows web pages of other origins to send requests (cross-origin resource sharing)."`
	ConnectionLimit int           `json:"connection_limit,omitempty" hcl:"connection_limit" effect:"in_place" doc:"Maximum number of concurrent HTTP requests and TCP connections of each client IP address, on each ingress node. Default: no limit."`
	ErrorPage       string        `json:"error_page,omitempty" hcl:"error_page" effect:"in_place" doc:"HTML page of up to 64 KiB that browsers get with status 502, 503 or 504 when no pod answers. It never replaces the response of a pod."`
	ShareWith       []string      `json:"share_with,omitempty" hcl:"share_with" effect:"in_place" doc:"Namespaces whose ingresses may serve hosts below this wildcard host, and use its certificate instead of ordering their own. In a name, * matches any text. Only administrators can set it."`
}

// IngressTLS says where the certificate comes from.
type IngressTLS struct {
	Secret   string `json:"secret,omitempty" hcl:"secret" doc:"Name of a secret in the same namespace with the keys \"certificate\" (the PEM certificate chain) and \"key\" (the private key)."`
	ACME     *ACME  `json:"acme,omitempty" hcl:"acme,block" doc:"Obtains and renews the certificate automatically with ACME."`
	Redirect bool   `json:"redirect" hcl:"redirect" default:"true" doc:"Redirects HTTP requests to HTTPS."`
}

// The keys of the secret that IngressTLS.Secret names.
const (
	TLSCertificate = "certificate"
	TLSKey         = "key"
)

// ACME is an account at a certificate authority.
type ACME struct {
	Email     string   `json:"email,omitempty" hcl:"email" doc:"Contact email address for the CA."`
	Directory string   `json:"directory" hcl:"directory" default:"https://acme-v02.api.letsencrypt.org/directory" host:"other" doc:"URL of the CA's ACME directory."`
	DNS       *ACMEDNS `json:"dns,omitempty" hcl:"dns,block" doc:"Uses the DNS challenge, which works for wildcards and for hosts that the CA cannot reach."`
}

// IngressPath leads the requests of a path to a service, or several by weight.
type IngressPath struct {
	Path           string           `json:"path" hcl:"path,label" doc:"URL path, starting with a slash."`
	Match          string           `json:"match" hcl:"match" default:"prefix" enum:"prefix,exact" doc:"How the path is matched. prefix matches the path and everything below it, and exact matches only the path itself."`
	Service        string           `json:"service,omitempty" hcl:"service" doc:"Name of the service that receives the requests, in the same namespace."`
	Port           PortRef          `json:"port,omitempty" hcl:"port" doc:"Name or number of the service port. Default: the service's only port."`
	Backends       []IngressBackend `json:"backends,omitempty" hcl:"backend,block" doc:"Splits requests between several services by weight, header or cookie. Use it instead of service."`
	Protocol       string           `json:"protocol" hcl:"protocol" default:"http" enum:"http,h2c,https" doc:"Protocol used to connect to the pods. h2c is HTTP/2 without TLS, for gRPC."`
	StripPrefix    bool             `json:"strip_prefix,omitempty" hcl:"strip_prefix" doc:"Removes the matched path from the URL before the request is forwarded."`
	Rewrite        string           `json:"rewrite,omitempty" hcl:"rewrite" doc:"Replaces the matched path with this one before the request is forwarded."`
	Redirect       *Redirect        `json:"redirect,omitempty" hcl:"redirect,block" doc:"Responds with a redirect instead of forwarding to a service."`
	Response       *FixedResponse   `json:"response,omitempty" hcl:"response,block" doc:"Sends a fixed response, such as a maintenance page, instead of forwarding to a service."`
	Headers        *HeaderRules     `json:"headers,omitempty" hcl:"headers,block" doc:"Sets and removes HTTP headers, after the headers block of the ingress has been applied."`
	Timeout        Duration         `json:"timeout" hcl:"timeout" default:"60s" doc:"Time to wait for the first byte of the response. After that, the client gets status 504."`
	ConnectTimeout Duration         `json:"connect_timeout" hcl:"connect_timeout" default:"2s" doc:"Time to wait for a connection to a pod."`
	Retries        int              `json:"retries" hcl:"retries" default:"2" doc:"Number of other pods to try if the connection to a pod fails."`
	Sticky         *Sticky          `json:"sticky,omitempty" hcl:"sticky,block" doc:"Enables sticky sessions: a cookie keeps each client on the same pod."`
	Buffer         bool             `json:"buffer,omitempty" hcl:"buffer" doc:"Receives the body of a request before it is sent to a pod, so that slow clients occupy no worker. gRPC calls and WebSockets are never buffered."`
	KeepAssets     bool             `json:"keep_assets,omitempty" hcl:"keep_assets" doc:"Serves a script, style sheet, font or image that a pod lacks from another running version. Public and immutable scripts, style sheets and fonts also remain available after their release."`
	LongPoll       bool             `json:"long_poll,omitempty" hcl:"long_poll" doc:"Declares that responses are slow on purpose, so that delays, timeouts and abandoned requests raise no alarm."`
}

// IngressBackend is one of several services behind a path.
type IngressBackend struct {
	Service string  `json:"service" hcl:"service,label" doc:"Name of the service that receives the requests, in the same namespace."`
	Port    PortRef `json:"port,omitempty" hcl:"port" doc:"Name or number of the service port. Default: the service's only port."`
	Weight  int     `json:"weight,omitempty" hcl:"weight" doc:"Weight from 0 to 10000. The backend gets requests in proportion to its part of the sum of all weights."`
	Header  string  `json:"header,omitempty" hcl:"header" doc:"Sends requests with this header (NAME or NAME=VALUE) to this backend, regardless of weights."`
	Cookie  string  `json:"cookie,omitempty" hcl:"cookie" doc:"Sends requests with this cookie (NAME or NAME=VALUE) to this backend, regardless of weights."`
}

// Redirect is an answer that sends the client elsewhere.
type Redirect struct {
	To   string `json:"to" hcl:"to,required" doc:"Target path or URL. {path} and {host} are replaced by the path and host of the request."`
	Code int    `json:"code" hcl:"code" default:"308" doc:"HTTP status code: 301, 302, 303, 307 or 308."`
}

// HeaderRules change headers on the way.
type HeaderRules struct {
	Request        map[string]string `json:"request,omitempty" hcl:"request" doc:"Headers to set on requests to the service."`
	Response       map[string]string `json:"response,omitempty" hcl:"response" doc:"Headers to set on responses to the client."`
	RemoveRequest  []string          `json:"remove_request,omitempty" hcl:"remove_request" doc:"Headers to remove from requests to the service."`
	RemoveResponse []string          `json:"remove_response,omitempty" hcl:"remove_response" doc:"Headers to remove from responses to the client."`
}

// Sticky keeps a client with its pod.
type Sticky struct {
	Cookie string   `json:"cookie" hcl:"cookie" default:"berth" doc:"Name of the session cookie."`
	TTL    Duration `json:"ttl" hcl:"ttl" default:"0s" doc:"Lifetime of the cookie. With 0s, it lasts until the browser session ends."`
}

// RateLimit is so many requests in so much time.
type RateLimit struct {
	Requests int      `json:"requests" hcl:"requests,required" doc:"Number of requests allowed in each period."`
	Per      Duration `json:"per" hcl:"per" default:"1s" doc:"Length of the period."`
	Burst    int      `json:"burst,omitempty" hcl:"burst" doc:"Number of requests allowed in a burst. Default: the value of requests."`
}

// BasicAuth names who may ask.
type BasicAuth struct {
	Secret string `json:"secret" hcl:"secret,required" doc:"Name of a secret in the same namespace that maps user names to passwords, in plain text or as the bcrypt, MD5 or SHA hashes of htpasswd."`
	Realm  string `json:"realm" hcl:"realm" default:"Berth" doc:"Authentication realm that browsers display."`
}

// IngressStatus has the versions of the secrets that ingress nodes use, the certificate, and those nodes.
type IngressStatus struct {
	Secrets map[string]string `json:"secrets,omitempty"` // digests of the secrets that it reads, by name
	Message string            `json:"message,omitempty"` // what it lacks, in words

	Certificate IngressCertificate `json:"certificate,omitzero" older:"omit"`
	Nodes       []IngressNode      `json:"nodes,omitempty" older:"omit"` // up to 16; those that are not ready come first
	Errors      IngressErrors      `json:"errors,omitzero" older:"omit"`
}

// IngressCertificate describes the certificate of an ingress, from a secret or from ACME.
type IngressCertificate struct {
	Serial   string    `json:"serial,omitempty"` // empty if there is no certificate
	Expires  time.Time `json:"expires,omitzero"`
	Expiring bool      `json:"expiring,omitempty"` // it should have been replaced by now
	Failure  string    `json:"failure,omitempty"`  // why it cannot be obtained, renewed or used

	Source   string `json:"source,omitempty" older:"omit"`   // see Ingress.CertificateSource
	Former   string `json:"former,omitempty" older:"omit"`   // digest of the certificate that serves meanwhile, which Expires then describes
	Plain    bool   `json:"plain,omitempty" older:"omit"`    // plain HTTP serves meanwhile, without a redirect
	Renewing bool   `json:"renewing,omitempty" older:"omit"` // a new one was requested, and no attempt has succeeded yet
	Wildcard string `json:"wildcard,omitempty" older:"omit"` // the shared host whose certificate it uses
}

// IngressNode is a node that has the label of ingress nodes.
type IngressNode struct {
	Name      string        `json:"name"`
	Address   string        `json:"address,omitempty"` // the host that the node advertises
	Condition NodeCondition `json:"condition,omitempty"`
}

// Ingress is the way in from outside for a host.
type Ingress struct {
	Meta   `json:"meta"`
	Spec   IngressSpec   `json:"spec"`
	Status IngressStatus `json:"status,omitzero"`
}

func (o *Ingress) SpecPtr() any   { return &o.Spec }
func (o *Ingress) StatusPtr() any { return &o.Status }
func (o *Ingress) Clone() Object  { c := *o; return &c }

// SecretRefs lists the secrets that the ingress reads, sorted, each once.
func (o *Ingress) SecretRefs() []Ref {
	var out []Ref
	if t := o.Spec.TLS; t != nil && t.Secret != "" {
		out = append(out, Ref{Kind: KindSecret, Namespace: o.Namespace, Name: t.Secret})
	}
	if a := o.Spec.BasicAuth; a != nil && a.Secret != "" {
		out = append(out, Ref{Kind: KindSecret, Namespace: o.Namespace, Name: a.Secret})
	}
	if len(out) == 2 {
		switch c := out[0].Compare(out[1]); {
		case c == 0:
			out = out[:1]
		case c > 0:
			out[0], out[1] = out[1], out[0]
		}
	}
	return out
}
