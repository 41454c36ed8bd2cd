package object

import (
	"slices"
	"strings"
)

// CORS says which web pages of other origins may send requests to an ingress and read its responses.
type CORS struct {
	Origins     []string `json:"origins" hcl:"origins,required" doc:"Allowed origins, such as \"https://app.example\". \"https://*.example\" allows all subdomains, and \"*\" allows every origin."`
	Methods     []string `json:"methods,omitempty" hcl:"methods" doc:"Allowed HTTP methods. Default: GET, HEAD and POST."`
	Headers     []string `json:"headers,omitempty" hcl:"headers" doc:"Request headers that pages may set, or \"*\" for all. Default: Accept, Content-Type and X-Requested-With."`
	Expose      []string `json:"expose,omitempty" hcl:"expose" doc:"Additional response headers that pages may read."`
	Credentials bool     `json:"credentials,omitempty" hcl:"credentials" doc:"Allows requests with cookies or HTTP authentication. Browsers do not accept this together with the origin \"*\"."`
	MaxAge      Duration `json:"max_age,omitempty" hcl:"max_age" doc:"How long browsers may cache the response to a preflight request. Default: the browser decides."`
}

// corsOrigin matches a scheme, a host that may begin with a wildcard, and an optional port.
var corsOrigin = onDemand(`^[a-z][-+.a-z0-9]*://((\*\.)?[-_a-z0-9]+(\.[-_a-z0-9]+)*|\[[:0-9a-f]+\])(:[0-9]{1,5})?$`)

func (x *CORS) check(c *checker, at *step) {
	if x.Origins != nil && len(x.Origins) == 0 {
		c.fail(at.to("origins"), "No origin", "List at least one origin, or remove the cors block.")
	}
	for i, o := range x.Origins {
		if o != "*" && !corsOrigin().MatchString(strings.ToLower(o)) {
			c.fail(&step{up: at, name: "origins", index: i + 1}, "Invalid origin", "%q is not an origin. Write a scheme and a host without a path or final slash, such as \"https://app.example\" or \"https://*.example:8443\", or \"*\".", o)
		}
	}
	for i, m := range x.Methods {
		if m == "*" || !headerName.MatchString(m) || m != strings.ToUpper(m) {
			c.fail(&step{up: at, name: "methods", index: i + 1}, "Invalid method", "%q is not an HTTP method. List each method in upper case, such as \"GET\".", m)
		}
	}
	checkHeaders := func(field string, names []string) {
		for i, n := range names {
			if !headerName.MatchString(n) {
				c.fail(&step{up: at, name: field, index: i + 1}, "Invalid header", "%q is not the name of a header.", n)
			}
		}
	}
	checkHeaders("headers", x.Headers)
	checkHeaders("expose", x.Expose)
	if x.Credentials && slices.Contains(x.Origins, "*") {
		c.warn(at.to("credentials"), "Credentials have no effect", "Browsers reject responses to requests with credentials if every origin is allowed. List the origins, or remove credentials.")
	}
}
