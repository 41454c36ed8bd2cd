package dnschallenge

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
)

const (
	queryTimeout = 5 * time.Second
	mostAliases  = 8
	port         = "53"
)

func plain(name string) string { return strings.TrimSuffix(name, ".") }

// resolver has the addresses of some name servers.
type resolver []string

func systemResolver() resolver {
	config, err := dns.ClientConfigFromFile("/etc/resolv.conf")
	if err != nil || len(config.Servers) == 0 {
		return resolver{"127.0.0.1"} // as in resolv.conf(5)
	}
	return config.Servers
}

// query returns the records of a name from the first server that answers.
func (r resolver) query(ctx context.Context, name string, kind uint16) ([]dns.RR, error) {
	m := new(dns.Msg).SetQuestion(name, kind)
	failure := errors.New("the name server has no address")
	for _, network := range []string{"udp", "tcp"} {
		client := dns.Client{Net: network, Timeout: queryTimeout}
		for _, server := range r {
			answer, _, err := client.ExchangeContext(ctx, m, net.JoinHostPort(server, port))
			switch {
			case err != nil:
				failure = err
			case answer.Rcode != dns.RcodeSuccess && answer.Rcode != dns.RcodeNameError:
				failure = fmt.Errorf("%s answers %s", server, dns.RcodeToString[answer.Rcode])
			case !answer.Truncated:
				isOther := func(rr dns.RR) bool { return rr.Header().Rrtype != kind || !strings.EqualFold(rr.Header().Name, name) }
				return slices.DeleteFunc(answer.Answer, isOther), nil
			}
		}
	}
	return nil, fmt.Errorf("the DNS lookup of %s has failed: %w", plain(name), failure)
}

// values returns the first field of each record, such as an address or a target.
func (r resolver) values(ctx context.Context, name string, kind uint16) ([]string, error) {
	records, err := r.query(ctx, name, kind)
	var out []string
	for _, rr := range records {
		out = append(out, dns.Field(rr, 1))
	}
	return out, err
}

// follow returns the name to which a challenge is delegated, or the name itself. A wildcard record that points the
// sites to a load balancer also yields a CNAME, but delegates nothing.
func (r resolver) follow(ctx context.Context, start string) (string, error) {
	name := start
	for range mostAliases {
		target, err := r.values(ctx, name, dns.TypeCNAME)
		if err != nil || len(target) == 0 {
			return name, err
		}
		_, parent, _ := strings.Cut(name, ".")
		ofWildcard, err := r.values(ctx, "_berth-no-such-name."+parent, dns.TypeCNAME)
		if err != nil || slices.Equal(target, ofWildcard) {
			return name, err
		}
		name = dns.CanonicalName(target[0])
	}
	return "", fmt.Errorf("the CNAME records at %s form a loop", plain(start))
}

func (r resolver) zoneOf(ctx context.Context, name string) (string, error) {
	for _, label := range dns.Split(name) {
		found, err := r.query(ctx, name[label:], dns.TypeSOA)
		if err != nil || len(found) > 0 {
			return name[label:], err
		}
	}
	return "", fmt.Errorf("%s is in no DNS zone that the node can find", plain(name))
}

// propagation returns an authoritative server that lacks a record, and whether some could not be asked.
func (r resolver) propagation(ctx context.Context, want record) (lagging string, unknown bool) {
	servers, _ := r.values(ctx, want.zone, dns.TypeNS)
	unknown = len(servers) == 0
	for _, server := range servers {
		four, _ := r.values(ctx, server, dns.TypeA) // without an address, the last query fails
		six, _ := r.values(ctx, server, dns.TypeAAAA)
		oneOfEach := slices.Concat(four[:min(1, len(four))], six[:min(1, len(six))])
		texts, err := resolver(oneOfEach).values(ctx, want.name, dns.TypeTXT)
		if err != nil {
			unknown = true
		} else if !slices.Contains(texts, want.text) {
			return server, unknown
		}
	}
	return "", unknown
}
