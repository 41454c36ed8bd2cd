package object

import (
	"net/netip"
	"strconv"
	"strings"
)

// The values of ACMEDNS.Provider.
const (
	DNSCloudflare = "cloudflare"
	DNSRFC2136    = "rfc2136"
)

// ACMEDNS says where the records of the DNS challenge are created.
type ACMEDNS struct {
	Provider  string `json:"provider" hcl:"provider,required" enum:"cloudflare,rfc2136" doc:"API of the zone that holds the challenge record. rfc2136 sends dynamic updates, for example to BIND."`
	Secret    string `json:"secret" hcl:"secret,required" doc:"Name of a secret in the same namespace. Its key \"token\" has Cloudflare's API token, or the TSIG secret in base64."`
	Server    string `json:"server,omitempty" hcl:"server" host:"*" doc:"Name server that accepts the updates of rfc2136 over TCP, as HOST or HOST:PORT."`
	KeyName   string `json:"key_name,omitempty" hcl:"key_name" doc:"Name of the TSIG key of rfc2136."`
	Algorithm string `json:"algorithm,omitempty" hcl:"algorithm" enum:",hmac-sha256,hmac-sha384,hmac-sha512" doc:"Algorithm of the TSIG key. Default: hmac-sha256."`
}

// DNSToken is the key of the secret that ACMEDNS.Secret names.
const DNSToken = "token"

// DNSAccess lets the node that holds an order create its challenge record.
type DNSAccess struct {
	Settings ACMEDNS `json:"settings"`
	Token    string  `json:"token"`
}

// DNSChallenge returns the dns block of an ingress, or nil.
func (o *Ingress) DNSChallenge() *ACMEDNS {
	if t := o.Spec.TLS; t != nil && t.ACME != nil {
		return t.ACME.DNS
	}
	return nil
}

var tsigName = onDemand(`^([-\w]{1,63}\.)*[-\w]{1,63}\.?$`)

func (d *ACMEDNS) check(c *checker, at *step) {
	if !IsName(d.Secret) {
		c.fail(at.to("secret"), "Invalid secret name", "secret must be the name of a secret, such as secret.dns.name. Put the credential into that secret's key %q.", DNSToken)
	}
	if d.Provider != DNSRFC2136 {
		if d.Server != "" || d.KeyName != "" || d.Algorithm != "" {
			c.fail(at, "Superfluous attribute", "server, key_name and algorithm belong to provider = %q. Remove them.", DNSRFC2136)
		}
		return
	}
	if !isServer(d.Server) {
		c.fail(at.to("server"), "Invalid name server", "rfc2136 needs the primary name server as HOST or HOST:PORT, such as server = \"ns1.example\".")
	}
	if !tsigName().MatchString(d.KeyName) {
		c.fail(at.to("key_name"), "Invalid key name", "rfc2136 needs the name that the TSIG key has on the server, such as key_name = \"berth\".")
	}
}

func isServer(address string) bool {
	_, asAddress := netip.ParseAddr(address)
	_, withPort := netip.ParseAddrPort(address)
	if asAddress == nil || withPort == nil {
		return true
	}
	host, port, hasPort := strings.Cut(address, ":")
	if _, err := strconv.ParseUint(port, 10, 16); hasPort && err != nil {
		return false
	}
	return isEntranceName(strings.TrimSuffix(host, "."))
}
