package client

import (
	"encoding/json"
	"errors"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/timing"
)

// awayFor is how long an unreachable master is tried after the others.
const awayFor = time.Hour

// masters has the addresses of the masters, in the order in which a client tries them. The
// configured ones are always among them; with a file it adds those from the masters' answers.
type masters struct {
	file      string // empty: only the configured addresses are used
	authority string
	given     []string

	mu      sync.Mutex
	list    []string             // in the order in which they are tried
	away    map[string]time.Time // unreachable ones, and since when
	silent  map[string]time.Time // when they last failed to answer a ping
	reached map[string]bool      // that have answered this client
	leader  string               // an address of list; empty: not known
	newest  object.History       // that a master has responded with

	saving  sync.Mutex
	writing atomic.Bool // a write of the file has not ended
	saved   known       // content of the file
}

// known is the content of the file. It is valid for one cluster and for the addresses that were
// configured when it was written, so that a changed configuration starts without it. Only History
// outlives such a change.
type known struct {
	Authority string               `json:"authority,omitempty"`
	Given     []string             `json:"given"`
	Masters   []string             `json:"masters"`
	Away      map[string]time.Time `json:"away,omitempty"`
	History   object.History       `json:"history,omitempty"`
}

// newMasters returns the configured masters and those in the file.
func newMasters(given []string, file, authority string) *masters {
	m := &masters{file: file, authority: authority, given: given, away: map[string]time.Time{}, silent: map[string]time.Time{}, reached: map[string]bool{}}
	if file != "" {
		m.read()
	}
	m.list = slices.Clone(given)
	shuffle(m.list) // distribute clients among the masters
	others := slices.Clone(m.saved.Masters)
	shuffle(others)
	m.add(others)
	for _, a := range slices.Clone(m.list) {
		if !m.away[a].IsZero() {
			m.moveLast(a)
		}
	}
	return m
}

func shuffle(list []string) {
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
}

// read reads the file. If it is missing, damaged or of another cluster, it counts as empty: the
// next answer has all addresses again.
func (m *masters) read() {
	b, err := os.ReadFile(m.file)
	if err != nil {
		return
	}
	var k known
	if json.Unmarshal(b, &k) != nil || k.Authority != m.authority {
		return
	}
	if m.newest = k.History; !slices.Equal(k.Given, m.given) {
		return
	}
	m.saved = k
	for a, since := range k.Away {
		if ago := time.Since(since); ago >= 0 && ago < awayFor {
			m.away[a] = since
		}
	}
}

// add appends the addresses that are not in the list yet.
func (m *masters) add(addrs []string) {
	for _, a := range addrs {
		if a, err := withPort(a); err == nil && !slices.Contains(m.list, a) {
			m.list = append(m.list, a)
		}
	}
}

// moveLast moves an address to the end of the list.
func (m *masters) moveLast(addr string) {
	if i := slices.Index(m.list, addr); i >= 0 {
		m.list = append(slices.Delete(m.list, i, i+1), addr)
	}
}

// order returns the addresses in the order in which to try them. For a write the leader comes
// first, so that no other master has to forward it. Masters that have recently been silent come last, because
// each try there takes seconds.
func (m *masters) order(write bool) []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := slices.Clone(m.list)
	if i := slices.Index(out, m.leader); write && i > 0 {
		out = slices.Insert(slices.Delete(out, i, i+1), 0, m.leader)
	}
	var answering, silent []string
	for _, addr := range out {
		if time.Since(m.silent[addr]) < timing.HoldDown {
			silent = append(silent, addr)
		} else {
			answering = append(answering, addr)
		}
	}
	return append(answering, silent...)
}

// fellSilent records that a master has not answered a ping.
func (m *masters) fellSilent(addr string) {
	m.failed(addr, true)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.silent[addr] = time.Now()
}

// isUnverified reports whether an address only comes from another master's answer: it may be
// reachable only within the cluster's network, so it gets a shorter timeout.
func (m *masters) isUnverified(addr string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return !m.reached[addr] && !slices.Contains(m.given, addr)
}

// failed moves a master behind the others. away reports that it is unreachable, which is stored for
// later clients.
func (m *masters) failed(addr string, away bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.moveLast(addr)
	if m.leader == addr {
		m.leader = ""
	}
	if away {
		m.away[addr] = time.Now().UTC().Truncate(time.Second)
	}
}

// history returns the newest history that the client has seen. It follows no master with an earlier one.
func (m *masters) history() object.History {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.newest
}

// outdated returns the error for a master of an earlier history.
func (m *masters) outdated(addr string, seen object.History) *object.Error {
	e := object.OutdatedMaster(addr, seen)
	if m.file != "" {
		e.Hint += " If that recovery was only a test, delete " + m.file + "."
	}
	return e
}

// concernsRecovery reports whether an error is that of a master whose state is outdated or has yet to be restored.
func concernsRecovery(err error) bool {
	e, ok := errors.AsType[*object.Error](err)
	return ok && (e.Reason == object.ReasonOutdatedMaster || e.Reason == object.ReasonAwaitsRestore)
}

// sawHistory records the history of a response.
func (m *masters) sawHistory(h object.History) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.newest = max(m.newest, h)
}

// answered records what comes with a master's answer: that it is reachable, the leader and, unless
// all is empty, the addresses of all masters.
func (m *masters) answered(addr, leader, all string) {
	m.mu.Lock()
	m.reached[addr] = true
	delete(m.away, addr)
	delete(m.silent, addr)
	if m.file != "" && all != "" {
		now := strings.Split(all, ",")
		m.list = slices.DeleteFunc(m.list, func(a string) bool { return !slices.Contains(now, a) && !slices.Contains(m.given, a) })
		m.add(now)
		maps.DeleteFunc(m.away, func(a string, _ time.Time) bool { return !slices.Contains(m.list, a) })
	}
	if slices.Contains(m.list, leader) && m.away[leader].IsZero() {
		m.leader = leader
	}
	m.mu.Unlock()
	if m.file != "" {
		m.save()
	}
}

// save writes the file if its content has changed. It ignores errors, for example in a read-only
// home: the next answers have all addresses again.
func (m *masters) save() {
	m.saving.Lock()
	defer m.saving.Unlock()
	if m.writing.Load() {
		return
	}
	m.mu.Lock()
	k := known{Authority: m.authority, Given: m.given, Masters: slices.Sorted(slices.Values(m.list)), Away: maps.Clone(m.away), History: m.newest}
	m.mu.Unlock()
	same := slices.Equal(k.Masters, m.saved.Masters) && len(k.Away) == len(m.saved.Away)
	for a := range k.Away {
		_, was := m.saved.Away[a]
		same = same && was && k.Away[a].Sub(m.saved.Away[a]) < awayFor
	}
	if k.History == m.saved.History && (same || len(k.Masters) == len(m.given) && len(k.Away) == 0 && m.saved.Masters == nil) {
		return // the configuration has the same addresses
	}
	m.saved = k
	m.writing.Store(true)
	written := make(chan struct{})
	go func() {
		defer close(written)
		defer m.writing.Store(false)
		if b, err := json.MarshalIndent(k, "", "  "); err == nil {
			_ = durable.Replace(m.file, append(b, '\n')) // see above
		}
	}()
	select {
	case <-written:
	case <-time.After(timing.SecondTry): // a disk that hangs must not block all requests
	}
}
