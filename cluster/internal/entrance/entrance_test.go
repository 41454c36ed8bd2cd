package entrance

import (
	"encoding/pem"
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/seal"
	"github.com/berthdev/berth/cluster/state"
)

// failOrders claims an order each minute and lets it fail. It returns the minutes in which one was granted.
func failOrders(x *Cluster, o *object.ACMEOrder, minutes int, paths ...object.ChallengePath) (granted []int) {
	for minute := range minutes {
		for i, path := range paths {
			node := string(rune('a' + i))
			if answer, _ := x.advance(o, node, object.ACMERequest{Claim: true, Path: path}, dnsChallenge{}); answer.Granted {
				granted = append(granted, minute)
				x.advance(o, node, object.ACMERequest{Failure: "refused"}, dnsChallenge{})
			}
		}
		x.Now = x.Now.Add(time.Minute)
	}
	return granted
}

func TestPausesBetweenOrders(t *testing.T) {
	x, order := &Cluster{State: state.New().Snapshot(), Format: object.Format, Now: time.Now()}, &object.ACMEOrder{}
	if got := failOrders(x, order, 60, object.ChallengeUnresolved, object.ChallengeUnresolved); !slices.Equal(got, []int{0, 2, 10, 42}) {
		t.Errorf("without a DNS record: %v", got)
	}
	if got := failOrders(x, order, 30, object.ChallengeUnanswered, object.ChallengeUnanswered); !slices.Equal(got, []int{0}) {
		t.Errorf("with a record, but without hairpin NAT: %v", got)
	}
	if got := failOrders(x, order, 10, object.ChallengeAnswered, object.ChallengeAnswered); !slices.Equal(got, []int{0, 1, 3, 7}) {
		t.Errorf("with a working path: %v", got)
	}
	if got := failOrders(x, order, 60*24*60, object.ChallengeUnanswered, object.ChallengeAnswered); len(got) > 400 {
		t.Errorf("%d orders in 60 days by nodes whose tests disagree", len(got))
	}
}

func TestOnlyPlainSitesStayPlain(t *testing.T) {
	keys, err := seal.Generate(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	ingress := func(name, host, path string) *object.Ingress {
		return &object.Ingress{Meta: object.Meta{Kind: object.KindIngress, Namespace: "default", Name: name}, Spec: object.IngressSpec{Host: host, Paths: []object.IngressPath{{Path: path}}}}
	}
	for name, c := range map[string]struct {
		before, after *object.Ingress
		plain         bool
	}{
		"gets TLS":                {ingress("a", "a.test", "/"), ingress("a", "a.test", "/app"), true},
		"is renamed":              {ingress("a", "a.test", "/"), ingress("b", "a.test", "/"), true},
		"gets a host":             {ingress("a", "", "/"), ingress("a", "a.test", "/"), true},
		"moves to a new host":     {ingress("a", "a.test", "/"), ingress("a", "b.test", "/"), false},
		"beside a default host":   {ingress("a", "", "/"), ingress("b", "b.test", "/"), false},
		"new path of a plain one": {ingress("a", "a.test", "/"), ingress("b", "a.test", "/admin"), false},
	} {
		store := state.New()
		x := Cluster{State: store.Snapshot(), Keys: keys, Format: object.Format, Now: time.Now()}
		changes := object.Changeset{Author: "test", Time: x.Now}
		x.record(&changes, x.examine([]*object.Ingress{c.before}, nil), "")
		if _, err := store.Apply(1, changes); err != nil {
			t.Fatal(err)
		}
		x.State = store.Snapshot()
		c.after.Spec.TLS = &object.IngressTLS{Redirect: true, ACME: &object.ACME{}}
		if got := x.examine([]*object.Ingress{c.after}, nil).statusOf(c.after).Plain; got != c.plain {
			t.Errorf("%s: plain is %t", name, got)
		}
	}
}

func TestChainsAreStoredWithoutKeys(t *testing.T) {
	block := func(kind string) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: []byte(kind)}))
	}
	if got := onlyCertificates(block("PRIVATE KEY") + block("CERTIFICATE")); got != block("CERTIFICATE") {
		t.Error(got)
	}
}
