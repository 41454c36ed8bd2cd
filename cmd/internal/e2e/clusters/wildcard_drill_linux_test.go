package clusters

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

const tsigSecret = "YSBrZXkgZm9yIHRoZSBuYW1lIHNlcnZlcnMgb2YgdGhlIGxhYg=="

// Both name servers have an empty root zone, so they resolve every name themselves. The primary sends no notifications,
// so the secondary learns of a record up to 15 seconds later.
const (
	bindOptions = `options { directory "/var/cache/bind"; dnssec-validation no; notify no; min-refresh-time 1; min-retry-time 1;
  allow-recursion { any; }; allow-transfer { any; }; };
key "berth" { algorithm hmac-sha256; secret "` + tsigSecret + `"; };
zone "." { type primary; file "empty"; };
`
	primaryZones = `zone "shop.example" { type primary; file "shop"; update-policy { grant berth zonesub TXT; }; };
zone "other.example" { type primary; file "other"; };
`
	secondaryZones = `zone "shop.example" { type secondary; primaries { %s; }; };
zone "other.example" { type primary; file "other"; };
`
	emptyZone = `$TTL 1
@ SOA ns1 ops 1 15 5 86400 1
@ NS ns1
@ NS ns2
ns1 A %s
ns2 A %s
`
)

const wildcardStack = `
variable "token" { sensitive = true }
variable "guests" {
  type    = list(string)
  default = ["pr-*"]
}

secret "dns" { data = { token = var.token } }

ingress "site" {
  for_each   = { wildcard = "*.shop.example", bare = "shop.example", delegated = "*.other.example" }
  name       = each.key
  host       = each.value
  share_with = each.key == "wildcard" ? var.guests : null

  tls {
    acme {
      dns {
        provider = "rfc2136"
        secret   = secret.dns.name
        server   = "ns1.shop.example"
        key_name = "berth"
      }
    }
  }

  path "/" {
    response { status = 200 }
  }
}
`

const guestStack = `
berth { namespace = "NAME" }

namespace "NAME" {}

ingress "site" {
  host = "NAME.shop.example"

  tls {
    acme {}
  }

  path "/" {
    response { status = 200 }
  }
}
`

// TestWildcardDrill gets certificates from Pebble, which asks the delayed one of two BIND servers.
//
//tier:drill 1m20s
func TestWildcardDrill(t *testing.T) {
	shareMachine(t)
	s := &frameworkSite{tutorialSite: startBlankSite(t, lab.Options{Machines: 1})}
	s.ca.targets.Store(&[]string{nowhere}) // the HTTP challenge cannot succeed
	s.startNameServers()
	s.workstation.Run("mkdir servers shop pr-1 stranger; berth -C servers init --machine ops@n1 --auto-approve")
	s.workstation.WriteFile("shop/main.hcl", wildcardStack)

	s.run(0, applyNow+" --var token=d3Jvbmc=")
	s.workstation.Await("test $(berth get ingresses | grep -c BADSIG) = 3")
	s.run(0, applyNow+" --var token="+tsigSecret+"; for name in wildcard bare delegated; do berth wait ingress/$name; done")
	s.awaitSerial(shopHost, "")
	s.awaitSerial("a.other.example", "")
	first := s.awaitSerial("a.shop.example", "")

	t.Log("a preview orders nothing, and follows a renewal")
	orders := s.ca.orders.Load()
	s.applyGuest("pr-1")
	s.run(0, "berth wait ingress/pr-1/site")
	if s.awaitSerial("pr-1.shop.example", "") != first || s.ca.orders.Load() != orders {
		t.Error("the preview has its own certificate")
	}
	visits := s.Client.StartReads("https://pr-1.shop.example/")
	s.run(0, "berth cert renew wildcard")
	s.awaitSerial("pr-1.shop.example", first)
	s.run(0, "! berth events | grep 'the CA reports'")
	if got := s.Balancer.Run("rndc sync; grep -w TXT /var/cache/bind/shop"); strings.Count(got, "TXT") != 1 || !strings.Contains(got, "unrelated") {
		t.Errorf("the zone has these TXT records:\n%s", got)
	}

	s.applyGuest("stranger")
	s.workstation.Await("berth get ingresses -n stranger | grep 'must lead to port 80'")
	if s.Client.Get("https://stranger.shop.example/").Err == nil {
		t.Error("the wildcard serves a namespace with which it is not shared")
	}

	t.Log("the end of the sharing causes no outage")
	s.run(0, applyNow+" --var token="+tsigSecret+" --var 'guests=[]'")
	s.workstation.Await("berth get ingresses -n pr-1 | grep 'must lead to port 80.*former certificate'")
	if failed := visits.Stop().Failed(); len(failed) > 0 {
		t.Errorf("requests have failed: %v", failed)
	}
	s.Machines[0].Run("systemctl stop berth-master berth-node; systemctl start --no-block berth-node; ! grep -rlF " + tsigSecret + " /var/lib/berth")
	s.awaitSerial("a.shop.example", first)
}

// startNameServers runs the primary on the balancer, and the secondary on another machine.
func (s *tutorialSite) startNameServers() {
	primary, secondary := s.Balancer, s.AddMachine("ns2", 53)
	s.ca.dialTXT.Store(new(func() (net.Conn, error) { return s.Client.Dial(context.Background(), "tcp", secondary.Address()+":53") }))
	zone := fmt.Sprintf(emptyZone, primary.Address(), secondary.Address())
	start := func(m *lab.Machine, zones string) {
		m.WriteFile("/var/cache/bind/empty", zone)
		m.WriteFile("/var/cache/bind/shop", zone+"* CNAME balancer.other.example.\ndelegated TXT unrelated\n")
		m.WriteFile("/var/cache/bind/other", zone+"_acme-challenge CNAME delegated.shop.example.\n")
		m.WriteFile("/etc/bind/named.conf", bindOptions+zones)
		m.Run("chown -R bind /var/cache/bind; named-checkconf -z; systemctl start named")
	}
	start(primary, primaryZones)
	start(secondary, fmt.Sprintf(secondaryZones, primary.Address()))
	for _, m := range s.Machines {
		m.WriteFile("/etc/resolv.conf", "nameserver "+primary.Address()+"\n")
	}
}

func (s *frameworkSite) applyGuest(name string) {
	s.workstation.WriteFile(name+"/main.hcl", strings.ReplaceAll(guestStack, "NAME", name))
	s.run(0, "cd ../"+name+"; "+applyNow)
}

// awaitSerial waits until the client accepts a certificate for a host that is not an earlier one.
func (s *frameworkSite) awaitSerial(host, earlier string) (serial string) {
	s.t.Helper()
	s.Eventually(host+" has a new certificate", func() error {
		response, err := s.Client.HTTP.Get("https://" + host)
		if err != nil {
			return err
		}
		response.Body.Close()
		if serial = serialOf(*response.TLS); serial == earlier {
			return fmt.Errorf("it still has %s", serial)
		}
		return nil
	})
	return serial
}
