package clusters

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/berthdev/berth/cluster/timing"
	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

var stressDuration = flag.Duration("stress", 10*time.Minute, "how long TestFalseAlarmDrill slows its machines down")

// TestFalseAlarmDrill slows all machines down without breaking any. Berth must not treat that as a failure.
//
//tier:drill 12m alone
func TestFalseAlarmDrill(t *testing.T) {
	t.Parallel()
	for name, stress := range map[string]func(*drillSite){"cpu_starvation": starveMachines, "delay_and_loss": delayPackets} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startDrillSite(t, lab.Options{}, "--var singles=true")
			services := []*watchedService{watchService(s, "web", 3), watchService(s, "single", 1), watchService(s, "leased", 1)}
			for _, m := range s.Machines {
				s.recordings[healthOf(m)] = s.Record(watchInterval, func() lab.Result { return s.Client.Get("http://" + m.Address() + lab.HealthPath) })
			}

			s.fault = s.note("the stress begins")
			stress(s)
			s.note("the stress has ended")
			time.Sleep(timing.ShortestLease) // a late reaction counts, too

			for _, service := range services {
				service.check()
			}
			checkSomeNodeWasHealthy(s)
		})
	}
}

// starveMachines leaves each master and agent about a twentieth of a CPU.
func starveMachines(s *drillSite) {
	const percent, loops = 40, 6
	for _, m := range s.Machines {
		m.Starve(percent, loops)
	}
	time.Sleep(*stressDuration)
	for _, m := range s.Machines {
		// The kernel records how long each thread has run, and how long it has waited for a CPU.
		const waitPerRun = "cat /proc/$(systemctl show -P MainPID busy-1)/schedstat | awk '{ print $2 / $1 }'"
		slowdown, err := strconv.ParseFloat(m.Run(waitPerRun), 64)
		noError(s.t, err)
		s.note(fmt.Sprintf("a busy service on %s has waited %.0f times as long as it has run", m.Name, slowdown))
		if slowdown < loops {
			s.t.Errorf("%s was not starved", m.Name)
		}
		m.EndStarvation()
	}
}

// delayPackets delays and drops packets in each direction.
func delayPackets(s *drillSite) {
	const delay, loss = 200 * time.Millisecond, 0.02
	awaitRoundTrips := func(slow bool) {
		for i, m := range s.Machines {
			peer := s.Machines[(i+1)%len(s.Machines)]
			s.Eventually("the network has the delay that the drill needs", func() error {
				began := time.Now()
				err := dialFrom(m, peer.Address()+":80")
				if took := time.Since(began); (took >= 2*delay) != slow {
					return fmt.Errorf("a connection from %s to %s takes %s", m.Name, peer.Name, took)
				}
				return err
			})
		}
	}
	relay := s.StartRelay(delay, loss)
	awaitRoundTrips(true)
	time.Sleep(*stressDuration)
	delivered, dropped := relay.Stop()
	s.note(fmt.Sprintf("the relay has delivered %d packets and dropped %d", delivered, dropped))
	if dropped == 0 {
		s.t.Error("the relay has dropped no packet")
	}
	awaitRoundTrips(false)
}

const watchInterval = 500 * time.Millisecond

// watchedService is a service whose address and headless DNS name are requested on each machine.
type watchedService struct {
	*drillSite
	name, url         string
	processes         []string // the answers before the stress
	requests, queries []string // the names of its recordings
}

func watchService(s *drillSite, name string, pods int) *watchedService {
	w := &watchedService{drillSite: s, name: name, url: s.serviceURL(name)}
	w.processes = w.awaitProcesses(pods)
	for _, m := range s.Machines {
		client := m.Client()
		server := m.Run("awk '/^nameserver/ { print $2; exit }' /proc/$(pgrep -xo whoami)/root/etc/resolv.conf")
		requests, queries := "the service "+name+" on "+m.Name, "the DNS name of "+name+" on "+m.Name
		s.recordings[requests] = s.Record(watchInterval, func() lab.Result { return client.Get(w.url) })
		s.recordings[queries] = s.Record(watchInterval, func() lab.Result {
			began := time.Now()
			err := resolveOnce(client, server, name+"-pods.default.svc.cluster.local.")
			return lab.Result{Start: began, End: time.Now(), Err: err}
		})
		w.requests = append(w.requests, requests)
		w.queries = append(w.queries, queries)
	}
	return w
}

// awaitProcesses returns the answers of a number of different processes.
func (w *watchedService) awaitProcesses(count int) []string {
	var results lab.Results
	w.Eventually("all pods of "+w.name+" answer", func() error {
		results = append(results, w.Machines[0].Client().Get(w.url))
		if got := distinctAnswers(results); len(got) < count {
			return fmt.Errorf("only %q have answered", got)
		}
		return nil
	})
	return distinctAnswers(results)
}

// check fails the test if a pod was replaced or restarted, or if the service or its name was ever empty.
func (w *watchedService) check() {
	if after := w.awaitProcesses(len(w.processes)); !slices.Equal(after, w.processes) {
		w.t.Errorf("%s is served by %q, and was served by %q", w.name, after, w.processes)
	}
	for _, name := range w.requests {
		for _, answer := range distinctAnswers(w.recordings[name].Stop()) {
			if !slices.Contains(w.processes, answer) {
				w.t.Errorf("%s: a new process has answered: %s", name, answer)
			}
		}
	}
	// An empty service refuses connections, and an empty name has no records. The stress itself may cause a rare timeout.
	for _, name := range slices.Concat(w.requests, w.queries) {
		results := w.recordings[name].Stop().Since(w.fault)
		failed := results.Failed()
		refused := slices.ContainsFunc(failed, func(r lab.Result) bool { return !os.IsTimeout(r.Err) })
		if refused || len(failed) > len(results)/200 {
			w.t.Errorf("%s: %d of %d requests have failed", name, len(failed), len(results))
		}
	}
}

// resolveOnce sends one query, and returns an error unless the answer has an address.
func resolveOnce(client *lab.Client, server, name string) error {
	conn, err := client.Dial(context.Background(), "udp", server+":53")
	if err != nil {
		return err
	}
	defer conn.Close()
	resolver := dns.Client{Timeout: client.HTTP.Timeout}
	reply, _, err := resolver.ExchangeWithConn(new(dns.Msg).SetQuestion(name, dns.TypeA), &dns.Conn{Conn: conn})
	if err == nil && len(reply.Answer) == 0 {
		return fmt.Errorf("%s without an address", dns.RcodeToString[reply.Rcode])
	}
	return err
}

func healthOf(m *lab.Machine) string { return "the health path of " + m.Name }

// checkSomeNodeWasHealthy fails the test if the health path has failed on all machines within one interval.
func checkSomeNodeWasHealthy(s *drillSite) {
	failedAt := func(m *lab.Machine, at time.Time) bool {
		failed := s.recordings[healthOf(m)].Stop().Failed()
		return slices.ContainsFunc(failed, func(r lab.Result) bool { return r.Start.Sub(at).Abs() <= watchInterval })
	}
	for _, r := range s.recordings[healthOf(s.Machines[0])].Stop().Failed() {
		if failedAt(s.Machines[1], r.Start) && failedAt(s.Machines[2], r.Start) {
			s.t.Errorf("the health path has failed on all nodes at %s", s.offset(r.Start))
			return
		}
	}
}
