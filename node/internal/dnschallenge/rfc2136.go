package dnschallenge

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/miekg/dns"

	"github.com/berthdev/berth/cluster/object"
)

const (
	updateTimeout = 30 * time.Second
	// clockFudge is the difference between the clocks that a signature tolerates, in seconds, as RFC 8945 recommends.
	clockFudge = 300
)

// dynamicUpdates changes a zone with messages that are signed with a TSIG key.
type dynamicUpdates object.DNSAccess

func (p dynamicUpdates) add(ctx context.Context, r record) error {
	return p.update(ctx, r, (*dns.Msg).Insert)
}

func (p dynamicUpdates) remove(ctx context.Context, r record) error {
	return p.update(ctx, r, (*dns.Msg).Remove)
}

func (p dynamicUpdates) update(ctx context.Context, r record, change func(*dns.Msg, []dns.RR)) error {
	if _, err := base64.StdEncoding.DecodeString(p.Token); err != nil {
		return errors.New("the token is not in base64; it must be only the secret of the TSIG key, without quotes")
	}
	key, server := dns.CanonicalName(p.Settings.KeyName), p.Settings.Server
	if _, _, err := net.SplitHostPort(server); err != nil {
		server = net.JoinHostPort(server, port)
	}
	header := dns.RR_Header{Name: r.name, Rrtype: dns.TypeTXT, Class: dns.ClassINET, Ttl: uint32(recordTTL.Seconds())}
	m := new(dns.Msg).SetUpdate(r.zone)
	change(m, []dns.RR{&dns.TXT{Hdr: header, Txt: []string{r.text}}})
	m.SetTsig(key, dns.Fqdn(cmp.Or(p.Settings.Algorithm, dns.HmacSHA256)), clockFudge, time.Now().Unix())

	client := &dns.Client{Net: "tcp", Timeout: updateTimeout, TsigSecret: map[string]string{key: p.Token}}
	answer, _, err := client.ExchangeContext(ctx, m, server)
	if answer == nil || answer.Rcode == dns.RcodeSuccess {
		return err
	}
	if signature := answer.IsTsig(); signature != nil && signature.Error != 0 {
		return fmt.Errorf("%s answers %s; check key_name, algorithm, the token and the clocks", server, dns.RcodeToString[int(signature.Error)])
	}
	return fmt.Errorf("%s answers %s; it must be the zone's primary, and allow the key %s to update this record", server, dns.RcodeToString[answer.Rcode], plain(key))
}
