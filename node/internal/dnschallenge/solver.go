// Package dnschallenge solves the DNS challenge of ACME with Cloudflare's API or with dynamic updates (RFC 2136). It
// follows a CNAME to another zone, leaves other records of the same name alone, and waits for all authoritative servers.
package dnschallenge

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"github.com/berthdev/berth/cluster/object"
)

const (
	// Patience is how long a name server may lack the record. The CA is asked afterwards anyway, because it may see other
	// servers than the node does.
	Patience = 5 * time.Minute
	// blindPatience replaces it for a server that does not answer, which may be due to the node's firewall.
	blindPatience = 30 * time.Second
	pollInterval  = time.Second
	cleanUpTime   = 10 * time.Second
	recordTTL     = time.Minute // the minimum at Cloudflare
)

// record is a TXT record. Its names end with a dot.
type record struct{ zone, name, text string }

type provider interface {
	add(context.Context, record) error
	remove(context.Context, record) error
}

// Solver solves the challenge of one order. It implements acmez.Solver and acmez.Waiter.
type Solver struct {
	resolver resolver
	provider provider
	record   record

	failure error
	lagging string // a name server that did not get the record
}

// New returns a solver.
func New(access object.DNSAccess, client *http.Client) *Solver {
	s := &Solver{resolver: systemResolver(), provider: dynamicUpdates(access)}
	if access.Settings.Provider == object.DNSCloudflare {
		s.provider = newCloudflare(access.Token, client)
	}
	return s
}

// Present creates the record.
func (s *Solver) Present(ctx context.Context, c acme.Challenge) error {
	s.failure = s.create(ctx, c.DNS01TXTRecordName()+".", c.DNS01KeyAuthorization())
	return s.failure
}

func (s *Solver) create(ctx context.Context, name, text string) error {
	name, err := s.resolver.follow(ctx, name)
	if err != nil {
		return err
	}
	zone, err := s.resolver.zoneOf(ctx, name)
	if err != nil {
		return err
	}
	s.record = record{zone, name, text}
	if err := s.provider.add(ctx, s.record); err != nil {
		return fmt.Errorf("cannot create the TXT record %s in the zone %s: %w", plain(name), plain(zone), err)
	}
	return nil
}

// Wait waits until the zone's name servers have the record. A failed validation counts against the CA's rate limits.
func (s *Solver) Wait(ctx context.Context, _ acme.Challenge) error {
	for began := time.Now(); ; {
		lagging, unknown := s.resolver.propagation(ctx, s.record)
		s.lagging = lagging
		waitsForServer := lagging != "" && time.Since(began) < Patience
		waitsBlindly := unknown && time.Since(began) < blindPatience
		if !waitsForServer && !waitsBlindly {
			return nil
		}
		select {
		case <-time.After(pollInterval):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// CleanUp deletes the record, also if the order was canceled.
func (s *Solver) CleanUp(ctx context.Context, _ acme.Challenge) error {
	if s.record == (record{}) {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUpTime)
	defer cancel()
	return s.provider.remove(ctx, s.record)
}

// Failure returns why the record could not be created, or nil.
func (s *Solver) Failure() error { return s.failure }

// Outcome says what became of the record, to explain a failed validation.
func (s *Solver) Outcome() string {
	if s.lagging != "" {
		return fmt.Sprintf("the TXT record %s was created and did not reach the name server %s within %s", plain(s.record.name), plain(s.lagging), object.Duration(Patience))
	}
	return "the TXT record " + plain(s.record.name) + " was created"
}
