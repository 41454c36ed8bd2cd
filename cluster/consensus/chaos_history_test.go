package consensus

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/clustertest/history"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// checkCaughtUp checks that a master that was just started knows what had been
// acknowledged before, as soon as it says that it has caught up.
func (r *chaosRun) checkCaughtUp(n *Node) {
	before := r.acknowledged.Load()
	for n.CaughtUp(context.Background()) != nil {
		select {
		case <-n.closing:
			return
		case <-time.After(r.election):
		}
	}
	if at := n.Snapshot().Index(); at < before {
		r.Violation("%s said that it has caught up at index %d, but index %d was acknowledged before it started", n.ID(), at, before)
	}
}

// settle ends all faults, brings every master back and commits one more write, which all
// of them must have. It returns its index, or 0 if the cluster does not recover.
func (r *chaosRun) settle() (last uint64) {
	for _, m := range r.masters {
		if err := r.rejoin(m, 100*r.election); err != nil {
			r.Violation("%s cannot join again: %v", m.Name, err)
		}
	}
	for end := time.Now().Add(100 * r.election); last == 0; time.Sleep(r.election / 20) {
		if time.Now().After(end) {
			r.Violation("no write succeeds after all faults have ended")
			return 0
		}
		l := r.leader(r.election)
		if l == nil {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), 10*r.election)
		last, _ = l.node().Propose(ctx, create(configMap(fmt.Sprintf("end-%d", time.Now().UnixNano()), "")))
		cancel()
	}
	return last
}

// describeLogs returns what Raft knows on each running master, one line for each.
func (r *chaosRun) describeLogs() (text string) {
	for _, m := range r.masters {
		if n := m.node(); n != nil {
			s := n.raft.Stats()
			text += fmt.Sprintf("\n  %s: %s in term %s, snapshot at %s, log up to %s of term %s, committed %s, applied %s, failure %v",
				m.Name, s["state"], s["term"], s["last_snapshot_index"], s["last_log_index"], s["last_log_term"], s["commit_index"], s["applied_index"], n.Failure())
		}
	}
	return text
}

// checkMasters compares every master with what was acknowledged, and with each other.
func (r *chaosRun) checkMasters(last uint64) {
	var first *chaosMaster
	for _, m := range r.masters {
		n := m.node()
		if n == nil {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), 50*r.election)
		err := n.WaitApplied(ctx, last)
		cancel()
		if err != nil {
			r.Violation("%s does not catch up with index %d: %v%s", m.Name, last, err, r.describeLogs())
			continue
		}
		if err := n.Failure(); err != nil {
			r.Violation("%s has failed: %v", m.Name, err)
		}
		v := n.Snapshot()
		is := map[string]string{}
		for o := range v.List(object.KindConfigMap) {
			is[o.Head().Name] = o.(*object.ConfigMap).Spec.Data["v"]
		}
		r.CheckPairs(m.Name, is)
		if n.Format() != object.Format {
			r.Violation("all masters know format %d, and %s still uses %d", object.Format, m.Name, n.Format())
		}
		if first == nil {
			first = m
		} else if a, b := r.atSameIndex(first.node(), n); !bytes.Equal(encoded(r.t, a), encoded(r.t, b)) {
			r.Violation("%s and %s hold different objects at the indexes %d and %d: %s", first.Name, m.Name, a.Index(), b.Index(), history.Few(differences(first.node(), n)))
		}
	}
}

// atSameIndex returns the states of two masters once both have applied the same entries. The leader goes on
// writing entries of its own, and the index is part of a state.
func (r *chaosRun) atSameIndex(a, b *Node) (x, y *state.Snapshot) {
	ctx, cancel := context.WithTimeout(context.Background(), 50*r.election)
	defer cancel()
	for {
		x, y = a.Snapshot(), b.Snapshot()
		if x.Index() == y.Index() || errors.Join(ctx.Err(), a.WaitApplied(ctx, y.Index()), b.WaitApplied(ctx, x.Index())) != nil {
			return x, y
		}
	}
}

// differences names the objects of which two masters have different versions.
func differences(a, b *Node) []string {
	versions := func(n *Node) map[string]string {
		out := map[string]string{}
		for o := range n.Snapshot().List(object.KindConfigMap) {
			out[o.Head().Name] = fmt.Sprintf("%s %v", version(o), o.Head().ChangedAt)
		}
		return out
	}
	x, y := versions(a), versions(b)
	var out []string
	for _, name := range slices.Sorted(maps.Keys(x)) {
		if x[name] != y[name] {
			out = append(out, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(y)) {
		if x[name] == "" {
			out = append(out, name)
		}
	}
	return out
}
