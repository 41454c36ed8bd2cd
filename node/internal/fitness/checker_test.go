package fitness

import (
	"context"
	"errors"
	"log/slog"
	"regexp"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// machine is the condition of a simulated node during one second.
type machine struct {
	Facts
	noMasters, noPeers, noBalancer, frozen bool
}

// simulate runs three ingress nodes, whose fault begins after a minute. It returns a character for each node and
// second since then: a dot for a passed health check, an X for a failed one, and a dash if none arrives.
func simulate(t *testing.T, fault func(node, second int) machine) (seen [3]string) {
	began := time.Now()
	second := func() int { return int(time.Since(began)/time.Second) - 60 }
	at := func(node, second int) machine {
		if second < 0 {
			return machine{}
		}
		return fault(node, second)
	}
	names := []string{"0", "1", "2"}
	var checkers [3]Checker
	for i := range checkers {
		c := &checkers[i]
		c.Log = slog.New(slog.DiscardHandler)
		c.Facts = func() Facts {
			f, heartbeat := at(i, second()).Facts, second()
			for (heartbeat+2*i)%5 != 0 || at(i, heartbeat).noMasters {
				heartbeat--
			}
			f.Contact = began.Add(time.Duration(heartbeat+60) * time.Second)
			f.Relieved, f.Peers = true, []string{names[(i+1)%3], names[(i+2)%3]}
			return f
		}
		c.Ask = func(_ context.Context, name string) (Report, error) {
			peer := int(name[0] - '0')
			time.Sleep(2 * shortWait)
			if at(i, second()).noPeers || at(peer, second()).noPeers {
				return Report{}, errors.New("no route")
			}
			report := checkers[peer].Observe()
			report.Serves = !at(peer, second()).Withdrawn
			return report, nil
		}
	}
	for tick := time.Tick(time.Second); second() < 100; <-tick {
		var wg sync.WaitGroup
		for i := range checkers {
			wg.Go(func() {
				switch m := at(i, second()); {
				case m.frozen:
					seen[i] += "-"
				case m.noBalancer:
					checkers[i].Observe()
					seen[i] += "-"
				case checkers[i].Healthy(t.Context()):
					seen[i] += "."
				default:
					seen[i] += "X"
				}
			})
		}
		wg.Wait()
	}
	return [3]string{seen[0][60:], seen[1][60:], seen[2][60:]}
}

func during(active bool, m machine) machine {
	if active {
		return m
	}
	return machine{}
}

// In each case, nodes 1 and 2 must pass all checks.
func TestOnlyTheNodeThatIsWorseOffFails(t *testing.T) {
	for name, x := range map[string]struct {
		want  string // for node 0
		fault func(node, second int) machine
	}{
		"masters down":     {`\.+`, func(_, s int) machine { return machine{noMasters: s < 40} }},
		"cut from masters": {`\.{1,10}X{55,70}\.+`, func(n, s int) machine { return machine{noMasters: n == 0 && s < 40} }},
		"view behind":      {`\.?X+`, func(n, _ int) machine { return machine{Facts: Facts{Behind: n == 0}} }},
		"all views behind": {`\.+`, func(int, int) machine { return machine{Facts: Facts{Behind: true}} }},
		"one broken path":  {`\.{1,6}X+`, func(n, _ int) machine { return during(n == 0, machine{Facts: Facts{Stranded: 1}}) }},
		"application down": {`\.+`, func(n, s int) machine {
			return during(s >= 2*n && s < 40+2*n, machine{Facts: Facts{Stranded: 1, SiteDown: true}})
		}},
		"isolated with the only database": {`X+`, func(n, _ int) machine {
			return machine{Facts: Facts{Alone: n == 0, Isolated: n == 0, Stranded: min(n, 1)}}
		}},
		"alone with all sites": {`\.+`, func(n, _ int) machine {
			return during(n == 0, machine{Facts: Facts{Alone: true}, noMasters: true, noPeers: true})
		}},
		"alone without a site": {`\.{1,10}X+`, func(n, _ int) machine {
			return during(n == 0, machine{Facts: Facts{Alone: true, SiteDown: true}, noMasters: true, noPeers: true})
		}},
		"drained":                          {`X{40}\.+`, func(n, s int) machine { return machine{Facts: Facts{Withdrawn: n == 0 && s < 40}} }},
		"drained beside handicapped nodes": {`X+`, func(n, _ int) machine { return machine{Facts: Facts{Withdrawn: n == 0, Behind: n > 0}} }},
		"drained without masters":          {`X+`, func(n, _ int) machine { return machine{Facts: Facts{Withdrawn: n == 0}, noMasters: true} }},
		"drained sole survivor": {`X{1,10}\.+`, func(n, _ int) machine {
			return during(n == 0, machine{Facts: Facts{Withdrawn: true}, noMasters: true, noPeers: true})
		}},
		"flapping": {`-+X+-+X+\.+`, func(n, s int) machine {
			return during(n == 0 && s < 48 && s%28 < 20, machine{Facts: Facts{Alone: s%28 > 6}, noMasters: true, noPeers: true, noBalancer: true})
		}},
		"frozen": {`-+X+\.+`, func(n, s int) machine {
			return during(n == 0 && s < 40, machine{noMasters: true, noPeers: true, frozen: true})
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			seen := simulate(t, x.fault)
			for i, want := range []string{x.want, `\.+`, `\.+`} {
				if !regexp.MustCompile("^" + want + "$").MatchString(seen[i]) {
					t.Errorf("%s: node %d answered %s, want %s", name, i, seen[i], want)
				}
			}
		})
	}
}
