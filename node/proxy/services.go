package proxy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/internal/lostpods"
)

// Services forwards connections to virtual addresses and node ports to ready pods. It stores no
// state except the kernel's rules. They stay effective while the process is down, and the first
// Apply of the next process writes only the differences.
type Services struct {
	Node   string       // name of this node
	Bridge string       // the interface that connects its pods; the node itself uses it to connect to services
	Range  netip.Prefix // this node's pods, if the masters have not sent their range
	// Gateway is the node's address in the pod network. Connections from outside that are sent to a
	// pod of another node get it as source. If it is not valid, the address of the outgoing link is
	// used.
	Gateway netip.Addr
	Logger  *slog.Logger // default: discard
	// Namespaces is a pattern for filepath.Glob that matches the network namespaces of the node's pods. Without it,
	// their direct connections to lost pods are not reset.
	Namespaces string

	mu         sync.Mutex
	k          *kernel
	builder    builder
	have       ruleSet  // content of our chains as far as known; nil: they must be read
	want       ruleSet  // nil before the first Apply
	kept       []string // chains that are not needed but cannot be removed
	printed    prints
	verified   uint32     // the kernel's generation when all rules were last correct
	known      bool       // whether verified is valid
	pending    [][]change // changes whose UDP flows and connections to former primaries have not been ended yet
	begun      bool       // whether flows of an earlier process have been checked
	sessions   sessions
	lostPods   lostpods.Tracker
	losses     []lostpods.Loss // whose connections have not been reset yet
	problems   []string
	looked     time.Time       // when all rules were last read
	rest       time.Duration   // pause until they are read again, since reading many takes long
	configured map[string]bool // settings of the machine that were changed before
	routed     bool            // whether the route was added before
}

// restMax is the longest pause between two checks if another program keeps changing rules.
const restMax = 4 * time.Second

const commentServices = "berth: services"

// serviceJumps are added in this order. Those to the tree come last, since as soon as they exist
// the kernel checks the whole tree whenever a rule is added.
var serviceJumps = []rule{
	{"nat", "POSTROUTING", []string{"-m", "comment", "--comment", commentServices, "-j", chainMasq}},
	{"nat", "PREROUTING", []string{"-m", "comment", "--comment", commentServices, "-j", chainServices}},
	{"nat", "OUTPUT", []string{"-m", "comment", "--comment", commentServices, "-j", chainServices}},
	{"filter", "FORWARD", []string{"-m", "comment", "--comment", commentServices, "-j", chainReject}},
	{"filter", "FORWARD", []string{"-m", "comment", "--comment", commentServices, "-j", chainPass}},
	{"filter", "OUTPUT", []string{"-m", "comment", "--comment", commentServices, "-j", chainReject}},
	{"filter", "INPUT", []string{"-m", "comment", "--comment", commentServices, "-j", chainClosed}},
}

// Apply applies the services and endpoints of a view. It changes nothing before the masters have
// sent the network.
func (s *Services) Apply(ctx context.Context, v *object.NetworkView) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if v.Network == nil {
		return nil
	}
	jumps, err := s.open(ctx)
	if err != nil {
		return err
	}
	l, err := s.layout(ctx, v)
	if err != nil {
		return err
	}
	want, changes := s.builder.build(l, v.Services, v.Endpoints)
	for _, name := range s.kept {
		if _, ok := want["nat"][name]; !ok {
			want["nat"][name] = nil
		}
	}
	s.want = want
	s.pending = append(s.pending, changes)
	if err := s.put(ctx); err != nil {
		return err
	}
	if jumps != nil { // only now the chains are complete
		if _, err := s.ensureJumps(jumps); err != nil {
			s.have = nil // read again the next time
			return err
		}
	}
	if loss, found := s.lostPods.Update(v); found {
		s.losses = append(s.losses, loss)
	}
	if err := s.endLost(); err != nil {
		return err
	}
	if err := s.forget(); err != nil {
		return err
	}
	_, problems := s.configureMachine()
	s.report(append(problems, s.builder.problems...))
	return nil
}

// forget deletes UDP flows to pods that were removed by the changes since its last success. The
// first time it also deletes flows to addresses without a service. Drain and Ensure handle TCP
// connections.
func (s *Services) forget() error {
	for _, changes := range s.pending {
		s.sessions.recordLeft(changes, time.Now())
	}
	flows := staleFlows(s.pending)
	if !s.begun {
		flows.services = s.builder.layout.services
	}
	if err := flows.forget(); err != nil {
		return err
	}
	s.pending, s.begun = nil, true
	return nil
}

// open finds the iptables programs and, if necessary, reads our chains and the jumps to them.
func (s *Services) open(ctx context.Context) (jumps map[string][]string, err error) {
	if s.k == nil {
		k, err := openKernel()
		if err != nil {
			return nil, err
		}
		if err := k.diagnose(ctx); err != nil {
			return nil, err
		}
		s.k = k
	}
	if s.have == nil {
		s.known = false
		s.have, jumps, err = s.k.read(ctx)
	}
	return jumps, err
}

// layout returns the layout for a view and this machine.
func (s *Services) layout(ctx context.Context, v *object.NetworkView) (layout, error) {
	l := layout{node: s.Node, own: s.Range.Masked(), gateway: s.Gateway}
	l.pods, _ = object.Prefix(v.Network.Spec.Pods)
	l.services, _ = object.Prefix(v.Network.Spec.Services)
	if i, ok := slices.BinarySearchFunc(v.Nodes, s.Node, func(n *object.Node, name string) int { return strings.Compare(n.Name, name) }); ok {
		for _, text := range []string{v.Nodes[i].Spec.PodRange, v.Nodes[i].Status.PodRange} { // the latter is in use
			if own, ok := object.Prefix(text); ok {
				l.own = own
			}
		}
	}
	var err error
	for _, svc := range v.Services {
		if svc.Spec.Affinity == "client_ip" && !l.lacks.affinity {
			ok, e := s.k.supports(ctx, "-m recent --set --name BERTH-TRY --mask 255.255.255.255 --rsource")
			l.lacks.affinity, err = !ok, errors.Join(err, e)
		}
		for i := range svc.Spec.Ports {
			if svc.Spec.Ports[i].Protocol == "sctp" && !l.lacks.sctp {
				ok, e := s.k.supports(ctx, "-p sctp -m sctp --dport 1 -j DNAT --to-destination 192.0.2.1:1")
				l.lacks.sctp, err = !ok, errors.Join(err, e)
			}
		}
	}
	return l, err
}

// put writes the differences between s.have and s.want.
func (s *Services) put(ctx context.Context) error {
	script, written := s.have.script(s.want)
	if len(script) == 0 {
		s.have = s.want
		return nil
	}
	before, counted := s.k.generation()
	err := s.k.write(ctx, script)
	if err != nil && ctx.Err() == nil && s.keepUnremovable() {
		// A rule that is not ours may jump to a chain that is no longer needed. Then the chain
		// stays, without rules.
		script, _ = s.have.script(s.want)
		refusal := err
		if err = s.k.write(ctx, script); err == nil {
			s.log().Warn("chains of removed services cannot be deleted; does a rule of another program jump to them?", "chains", s.kept, "error", refusal)
		}
	}
	if err != nil {
		s.have, s.kept = nil, nil
		return fmt.Errorf("cannot write the rules of services: %w", err)
	}
	s.have = s.want
	// Each table is one change. If no others were counted, no other program has changed the rules
	// since they were last found correct.
	after, _ := s.k.generation()
	s.known = s.known && counted && before == s.verified && after == before+uint32(bytes.Count(script, []byte("COMMIT\n")))
	s.verified = after
	s.log().Debug("rules of services", "chains", len(written))
	return nil
}

// keepUnremovable makes unneeded chains stay, without rules; it reports whether there are any.
func (s *Services) keepUnremovable() bool {
	n := len(s.kept)
	for table, chains := range s.have {
		for name := range chains {
			if _, ok := s.want[table][name]; !ok {
				s.want[table][name] = nil
				s.kept = append(s.kept, name)
			}
		}
	}
	return len(s.kept) > n
}

// ensureJumps adds missing jumps to our chains and describes them.
func (s *Services) ensureJumps(have map[string][]string) (mended []string, err error) {
	for _, j := range serviceJumps {
		line := "-A " + j.chain + " " + strings.Join(j.spec, " ")
		at := slices.Index(have[j.table], line)
		// A rule before it that accepts the pods' packets would also accept those to addresses
		// without a service.
		late := at >= 0 && slices.ContainsFunc(have[j.table][:at], func(other string) bool {
			return strings.HasPrefix(other, "-A "+j.chain+" ") && strings.HasSuffix(other, "-j "+chainForward)
		})
		if at >= 0 && !late {
			continue
		}
		s.known = false
		if late {
			if err := s.k.t.Delete(j.table, j.chain, j.spec...); err != nil {
				return mended, fmt.Errorf("iptables: %s %s: %w", j.table, j.chain, err)
			}
		}
		if err := s.k.t.Insert(j.table, j.chain, 1, j.spec...); err != nil {
			return mended, fmt.Errorf("iptables: %s %s: %w", j.table, j.chain, err)
		}
		if !late {
			mended = append(mended, fmt.Sprintf("the rule of %s %s that leads to the services was missing", j.table, j.chain))
		}
	}
	return mended, nil
}

// Ensure restores rules and settings of the machine that other programs have changed. If no rule
// has changed, it costs one request to the kernel (with the legacy backend it reads the tables); if
// rules do change, it takes at most a tenth of the time.
//
// It also ends connections to removed pods, by one pass over all tracked connections. That takes
// time, so Apply does not do it.
func (s *Services) Ensure(ctx context.Context) ([]string, error) {
	mended, err := s.repair(ctx)
	s.mu.Lock()
	k := s.sessions.next(time.Now(), true, s.builder.layout, s.builder.memo)
	s.mu.Unlock()
	if k != nil { // Drain may run at the same time, Apply does not
		err = errors.Join(err, s.runPass(k))
	}
	return mended, err
}

func (s *Services) repair(ctx context.Context) ([]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.want == nil {
		return nil, nil
	}
	mended, problems := s.configureMachine()
	s.report(append(problems, s.builder.problems...))
	at, counted := s.k.generation()
	if counted && s.known && at == s.verified || s.have != nil && time.Since(s.looked) < s.rest {
		return mended, nil
	}
	began := time.Now()
	have, jumps, err := s.k.read(ctx)
	if err != nil {
		return mended, err
	}
	s.looked = time.Now()
	s.rest = min(10*s.looked.Sub(began), restMax)
	s.printed.undo(have, s.want)
	s.have = have
	if _, wrong := have.script(s.want); len(wrong) > 0 {
		if err := s.put(ctx); err != nil {
			return mended, err
		}
		again, _, err := s.k.read(ctx)
		if err != nil {
			return mended, err
		}
		s.printed = notPrints(again, s.want)
		wrong = slices.DeleteFunc(wrong, func(chain string) bool {
			return slices.ContainsFunc(tables, func(t string) bool {
				before, there := have[t][chain]
				after, still := again[t][chain]
				return there && still && sameRules(before, after)
			})
		})
		if len(wrong) > 0 {
			mended = append(mended, s.describe(wrong))
		}
	}
	s.known, s.verified = counted, at
	led, err := s.ensureJumps(jumps)
	mended = append(mended, led...)
	if len(mended) > 0 {
		s.known = false // check again: another program may be changing rules now
	}
	return mended, err
}

// prints has the rules of chains that this version of iptables prints differently from how we write
// them.
type prints map[string]struct{ written, printed []string }

// notPrints returns the differences right after writing.
func notPrints(have, want ruleSet) prints {
	p := prints{}
	for table := range want {
		for chain, rules := range want[table] {
			if !sameRules(have[table][chain], rules) {
				p[chain] = struct{ written, printed []string }{rules, have[table][chain]}
			}
		}
	}
	return p
}

// undo replaces rules as iptables prints them by rules as we write them.
func (p prints) undo(have, want ruleSet) {
	for chain, words := range p {
		for table := range have {
			if rules, ok := have[table][chain]; ok && sameRules(rules, words.printed) && sameRules(want[table][chain], words.written) {
				have[table][chain] = words.written
			}
		}
	}
}

// describe names the services whose chains had to be restored.
func (s *Services) describe(chains []string) string {
	whose := map[string]string{}
	for _, m := range s.builder.memo {
		for chain := range m.part.chains {
			whose[chain] = m.svc.Namespace + "/" + m.svc.Name
		}
	}
	var names []string
	for _, c := range chains {
		if svc := whose[c]; svc != "" {
			c = "service " + svc
		}
		if !slices.Contains(names, c) {
			names = append(names, c)
		}
	}
	more := ""
	if n := len(names) - 3; n > 0 {
		names, more = names[:3], fmt.Sprintf(" and %d more", n)
	}
	return "another program had changed the iptables rules of " + strings.Join(names, ", ") + more
}

// Problems returns messages about what does not work for services on this node, such as a protocol
// that the kernel cannot forward or a port that two services claim.
func (s *Services) Problems() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.problems)
}

func (s *Services) report(problems []string) {
	for _, p := range problems {
		if !slices.Contains(s.problems, p) {
			s.log().Warn("services", "problem", p)
		}
	}
	s.problems = slices.Clone(problems)
}

func (s *Services) log() *slog.Logger {
	if s.Logger == nil {
		return slog.New(slog.DiscardHandler)
	}
	return s.Logger
}

// Purge removes our chains, the jumps to them, and the route.
func (s *Services) Purge() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	k, err := openKernel()
	if err != nil {
		return err
	}
	ctx := context.Background()
	have, _, err := k.read(ctx)
	if err != nil {
		return err
	}
	for _, j := range slices.Backward(serviceJumps) {
		if _, ok := have[j.table][j.spec[len(j.spec)-1]]; !ok {
			continue // the chain does not exist
		}
		for {
			if ok, err := k.t.Exists(j.table, j.chain, j.spec...); err != nil || !ok {
				break
			}
			if err := k.t.Delete(j.table, j.chain, j.spec...); err != nil {
				return fmt.Errorf("iptables: %s %s: %w", j.table, j.chain, err)
			}
		}
	}
	if script, _ := have.script(newRuleSet()); len(script) > 0 {
		if err := k.write(ctx, script); err != nil {
			return fmt.Errorf("cannot remove the rules of services: %w", err)
		}
	}
	s.k, s.have, s.want, s.kept, s.printed, s.builder = nil, nil, nil, nil, nil, builder{}
	s.pending, s.begun, s.sessions = nil, false, sessions{}
	s.lostPods, s.losses = lostpods.Tracker{}, nil
	s.known, s.configured, s.routed, s.rest = false, nil, false, 0
	return removeServiceRoutes()
}
