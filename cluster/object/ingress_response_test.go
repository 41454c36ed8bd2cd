package object

import (
	"strings"
	"testing"
)

func TestFixedResponseIsValidated(t *testing.T) {
	for want, change := range map[string]func(*FixedResponse){
		"":                       func(r *FixedResponse) { r.Body = strings.Repeat("x", 65536) },
		"the maximum is 65536":   func(r *FixedResponse) { r.Body = strings.Repeat("x", 65537) },
		"not text in UTF-8":      func(r *FixedResponse) { r.Body = "\xff" },
		"101 is not":             func(r *FixedResponse) { r.Status = 101 },
		"600 is not":             func(r *FixedResponse) { r.Status = 600 },
		"has no body":            func(r *FixedResponse) { r.Status = 204 },
		"not a media type":       func(r *FixedResponse) { r.ContentType = "html" },
		"not the name":           func(r *FixedResponse) { r.Headers["Retry After"] = "1" },
		"attribute content_type": func(r *FixedResponse) { r.Headers["Content-Type"] = "text/html" },
		"controls the header":    func(r *FixedResponse) { r.Headers["Content-Length"] = "1" },
		"set twice":              func(r *FixedResponse) { r.Headers["retry-after"] = "1" },
		"line break":             func(r *FixedResponse) { r.Headers["Retry-After"] = "1\n" },
		"the maximum is 8192":    func(r *FixedResponse) { r.Headers["Link"] = strings.Repeat("x", 8192) },
	} {
		r := &FixedResponse{Status: 503, Body: "Back soon", ContentType: "text/html", Headers: map[string]string{"Retry-After": "600"}}
		change(r)
		in := &Ingress{Meta: Meta{Kind: KindIngress, Namespace: "default", Name: "shop"}}
		in.Spec.Paths = []IngressPath{{Path: "/", Match: "prefix", Protocol: "http", Timeout: 1, ConnectTimeout: 1, Response: r}}
		found := Validate(in)
		if want == "" && len(found) == 0 {
			continue
		}
		if want == "" || len(found) != 1 || !strings.Contains(found[0].Detail, want) {
			t.Errorf("got %v, want %q", found, want)
		}
	}
}

func TestSiteSettingsAreValidated(t *testing.T) {
	withDNS := func(dns *ACMEDNS) *IngressTLS {
		return &IngressTLS{ACME: &ACME{Directory: "https://ca.example", DNS: dns}}
	}
	for want, spec := range map[string]IngressSpec{
		"":                     {TLS: &IngressTLS{Secret: "origin"}},
		"the maximum is 65536": {ErrorPage: strings.Repeat("x", 65537)},
		"needed with acme":     {TLS: withDNS(nil)},
		"Add a dns block":      {Host: "*.example", TLS: withDNS(nil)},
		"belong to provider":   {Host: "*.example", TLS: withDNS(&ACMEDNS{Provider: DNSCloudflare, Secret: "dns", Server: "ns1"})},
		"TSIG key":             {Host: "*.example", TLS: withDNS(&ACMEDNS{Provider: DNSRFC2136, Secret: "dns", Server: "[2001:db8::1]:53"})},
		"Only a wildcard":      {Host: "a.example", ShareWith: []string{"pr-*"}},
		"name of a namespace":  {Host: "*.example", ShareWith: []string{"pr-["}},
	} {
		spec.Paths = []IngressPath{{Path: "/", Match: "prefix", Protocol: "http", Timeout: 1, ConnectTimeout: 1, Service: "web"}}
		var got string
		for _, d := range Validate(&Ingress{Meta: Meta{Kind: KindIngress, Namespace: "default", Name: "shop"}, Spec: spec}) {
			got += d.Detail
		}
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
