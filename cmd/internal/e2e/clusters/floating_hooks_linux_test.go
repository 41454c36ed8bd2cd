package clusters

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

// TestFloatingProviderDrill lets Hetzner's client move a route through a mock of its API.
//
//tier:drill 8m
func TestFloatingProviderDrill(t *testing.T) {
	const address = "198.51.100.80"
	s := startFloatingSite(t, lab.Rented, address, "hcloud-cli")
	p := &mockProvider{address: address, machines: s.Machines}
	s.Serve(8099, nil, p.handler())
	applyToken := func(token string) {
		p.token.Store(&token)
		s.apply(fmt.Sprintf(`address = %q
			hook        = "hcloud.sh"
			hook_secret = %q
			hook_env    = { FLOATING_IP = "shop", HCLOUD_ENDPOINT = "http://%s:8099" }`, address, token, lab.InternetAddress))
		s.awaitStandbys()
	}
	applyToken(strings.Repeat("a", 64))

	moves := p.moves.Load()
	s.failsNoRequest("an update", 2, s.update)
	s.failsNoRequest("a block of VRRP", 2, func() {
		s.onAll(blockVRRP)
		s.awaitRequests(60)
		s.onAll(unblockVRRP)
	})
	if p.moves.Load() != moves {
		t.Error("the address has left a node that works")
	}
	s.failsNoRequest("a drain and a reboot", 2, func() { s.drainAndReboot(p.holder()) })

	for refusals, what := range []string{"a power cut", "a power cut and an answer of 429"} {
		holder := p.holder()
		p.refusals.Store(int64(refusals))
		s.servedWithin(15*time.Second, what, holder.CutPower)
		holder.Boot()
		s.awaitStandbys()
	}

	p.token.Store(new("expired"))
	s.awaitUnreadyPods()
	s.awaitServed()
	applyToken(strings.Repeat(`"'$(x) ;`, 8))
	s.destroy()
}

func (s *floatingSite) awaitUnreadyPods() {
	s.t.Helper()
	s.Machines[0].Await("[ $(" + floatingPods + " --jq '[.items[] | select(.status.ready | not)] | length') = 3 ]")
}

// mockProvider has one floating IP with the ID 1. The ID of a server is its position in machines, from 1.
type mockProvider struct {
	address  string
	machines []*lab.Machine
	token    atomic.Pointer[string]
	assigned atomic.Int64 // the ID of a server, or 0
	refusals atomic.Int64 // how many more assignments get the answer 429
	moves    atomic.Int64
}

const finishedAction = `{"id": 1, "status": "success", "progress": 100}`

func (p *mockProvider) holder() *lab.Machine { return p.machines[p.assigned.Load()-1] }

func (p *mockProvider) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /floating_ips", p.listAddresses)
	mux.HandleFunc("POST /floating_ips/1/actions/assign", p.assign)
	servers := map[string]string{}
	for i, m := range p.machines {
		server := fmt.Sprintf(`{"id": %d, "name": %q, "public_net": {"ipv4": {"ip": %q}}}`, i+1, m.Name, m.Address())
		servers[m.Name] = server
		mux.HandleFunc(fmt.Sprint("GET /servers/", i+1), func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, `{"server": %s}`, server) })
	}
	mux.HandleFunc("GET /servers", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"servers": [%s]}`, servers[r.FormValue("name")])
	})
	mux.HandleFunc("GET /actions", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, `{"actions": [%s]}`, finishedAction) })
	mux.HandleFunc("GET /actions/1", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, `{"action": %s}`, finishedAction) })
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.Header.Get("Authorization") != "Bearer "+*p.token.Load() {
			providerError(w, http.StatusUnauthorized, "unauthorized")
			return
		}
		mux.ServeHTTP(w, r)
	})
}

func (p *mockProvider) listAddresses(w http.ResponseWriter, _ *http.Request) {
	server := "null"
	if id := p.assigned.Load(); id != 0 {
		server = strconv.FormatInt(id, 10)
	}
	fmt.Fprintf(w, `{"floating_ips": [{"id": 1, "name": "shop", "type": "ipv4", "ip": %q, "server": %s}]}`, p.address, server)
}

func (p *mockProvider) assign(w http.ResponseWriter, r *http.Request) {
	if p.refusals.Add(-1) >= 0 {
		providerError(w, http.StatusTooManyRequests, "rate_limit_exceeded")
		return
	}
	var request struct {
		Server int64 `json:"server"`
	}
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
		providerError(w, http.StatusBadRequest, err.Error())
		return
	}
	if err := p.machines[request.Server-1].Attract(p.address); err != nil {
		providerError(w, http.StatusInternalServerError, err.Error())
		return
	}
	p.assigned.Store(request.Server)
	p.moves.Add(1)
	fmt.Fprintf(w, `{"action": %s}`, finishedAction)
}

func providerError(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, `{"error": {"code": %q, "message": %[1]q}}`, code)
}

// TestFloatingRecordDrill lets nsupdate change a record in BIND, which curl resolves through Unbound.
//
//tier:drill 6m
func TestFloatingRecordDrill(t *testing.T) {
	const name, ttl = "entrance.shop.test", 20 // longer than the default drain_delay
	s := startFloatingSite(t, lab.Rented, name, "bind9-dnsutils")
	s.outside.Run("sh names.sh " + s.outside.Address())
	s.apply(fmt.Sprintf(`dns = { name = %q, ttl = %d }
		hook        = "nsupdate.sh"
		hook_secret = %q
		hook_env    = { DNS_SERVER = %q }`, name, ttl, s.outside.Run("cat /tools/names/key"), s.outside.Address()))
	s.awaitStandbys()

	s.failsNoRequest("a drain and a reboot", 2, func() { s.drainAndReboot(s.recordHolder()) })
	holder := s.recordHolder()
	s.servedWithin((ttl+15)*time.Second, "a power cut", holder.CutPower)
	holder.Boot()
	s.awaitStandbys()

	s.outside.Run("chroot /tools tsig-keygen entrance >/tools/names/key; systemctl kill --signal HUP zone-server")
	s.awaitUnreadyPods()
	s.destroy()
	s.recordHolder()
}

// recordHolder returns the machine to which curl connects.
func (s *floatingSite) recordHolder() *lab.Machine {
	s.t.Helper()
	address := s.outside.Run("curl -sSf --max-time 10 --output /dev/null --write-out '%{remote_ip}' http://" + s.entrance + "/page")
	return s.Machines[slices.IndexFunc(s.Machines, func(m *lab.Machine) bool { return m.Address() == address })]
}
