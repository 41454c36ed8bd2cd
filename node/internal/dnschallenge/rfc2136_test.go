package dnschallenge

import (
	"net"
	"testing"

	"github.com/miekg/dns"

	"github.com/berthdev/berth/cluster/object"
)

// In RFC 2136, the class NONE deletes one record, and ANY would delete all of that name. TestWildcardDrill uses BIND.
func TestUpdateDeletesOnlyItsOwnRecord(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	updates := make(chan []dns.RR, 1)
	server := dns.Server{Listener: l, MsgAcceptFunc: func(dns.Header) dns.MsgAcceptAction { return dns.MsgAccept }}
	server.Handler = dns.HandlerFunc(func(w dns.ResponseWriter, m *dns.Msg) {
		updates <- m.Ns
		_ = w.WriteMsg(new(dns.Msg).SetReply(m))
	})
	go func() { _ = server.ActivateAndServe() }()

	p := dynamicUpdates{Settings: object.ACMEDNS{Server: l.Addr().String(), KeyName: "berth"}, Token: "a2V5"}
	if err := p.remove(t.Context(), record{"example.", "a.example.", "proof"}); err != nil {
		t.Fatal(err)
	}
	if got := <-updates; len(got) != 1 || got[0].Header().Class != dns.ClassNONE || dns.Field(got[0], 1) != "proof" {
		t.Errorf("the update is %v", got)
	}
}
