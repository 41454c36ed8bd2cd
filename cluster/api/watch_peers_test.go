package api_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/clustertest/seeds"
	"github.com/berthdev/berth/cluster/object"
)

func addressRange(from, to int) (list []string) {
	for i := from; i < to; i++ {
		list = append(list, fmt.Sprintf("10.78.%d.%d", i/250, i%250))
	}
	return list
}

func rulesAdmitting(n int, peers []string) *object.PolicyRules {
	return &object.PolicyRules{
		Meta: object.Meta{Kind: object.KindPolicyRules, Namespace: "default", Name: fmt.Sprint("policy-", n)},
		Spec: object.PolicyRulesSpec{Ingress: &object.PolicyRuleSet{Rules: []object.PolicyRule{{Peers: peers}}}},
	}
}

// replaceRules updates rules in an entry of their own.
func (w *world) replaceRules(r *object.PolicyRules) {
	var c object.Changeset
	c.Update(w.get(r.Ref()), r)
	w.propose(c)
}

// nodeRules are the rules that a node has received.
type nodeRules struct {
	index uint64
	rules map[object.Ref]*object.PolicyRules
}

// catchUp follows the watch up to the current state, compares the rules with it, and returns the bytes received.
func (n *nodeRules) catchUp(w *world) (size int) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute)
	defer cancel()
	v := w.shared.store.Snapshot()
	err := w.as("n1", "node").WatchNetworkChanges(ctx, n.index, func(e object.WatchEvent) error {
		line, err := json.Marshal(e)
		size += len(line)
		var changed []*object.PolicyRules
		if r, ok := e.Object.Object.(*object.PolicyRules); ok {
			changed = append(changed, r)
		} else if e.Peers != nil {
			changed, err = e.Peers.Apply(func(r object.Ref) *object.PolicyRules { return n.rules[r] })
		}
		for _, r := range changed {
			n.rules[r.Ref()] = r
		}
		if n.index = e.Index; err == nil && n.index >= v.Index() {
			return errDone
		}
		return err
	})
	if !errors.Is(err, errDone) {
		w.t.Fatal(err)
	}
	for want := range v.List(object.KindPolicyRules) {
		if got := n.rules[want.Ref()]; got == nil || !reflect.DeepEqual(got.SpecPtr(), want.SpecPtr()) {
			w.t.Fatalf("the node's copy of %s differs from the stored one", want.Ref())
		}
	}
	return size
}

func TestSharedPeersAreSentOnce(t *testing.T) {
	const policies, peers = 100, 900
	w := newWorld(t, "m1")
	for i := range policies {
		w.write(rulesAdmitting(i, addressRange(0, peers)))
	}
	node := nodeRules{rules: map[object.Ref]*object.PolicyRules{}}
	if size := node.catchUp(w); size > 400*policies+20*peers {
		t.Errorf("the list has %d bytes", size)
	}
	since := node.index
	for i := range policies {
		w.replaceRules(rulesAdmitting(i, addressRange(1, peers+1)))
	}
	if size := node.catchUp(w); size > 50*policies {
		t.Errorf("the replacement of one peer takes %d bytes", size)
	}

	// A node of format 3 sends the same request, and must get whole objects.
	for _, since := range []uint64{0, since} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, fmt.Sprintf("https://%s/v1/watch?kinds=policy_rules&network=true&since=%d", w.addrs[0], since), nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set(object.FormatHeader, "3")
		response, err := w.connection(w.identity("n1", "node")).RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		var e object.WatchEvent
		err = json.NewDecoder(response.Body).Decode(&e)
		response.Body.Close()
		if got, ok := e.Object.Object.(*object.PolicyRules); !ok || !slices.Equal(got.Spec.Ingress.Rules[0].Peers, addressRange(1, peers+1)) {
			t.Errorf("since %d, an older node gets %+v and %v", since, e, err)
		}
	}
}

// Few distinct lists make policies share changes in different orders, between changes that need whole objects.
func TestPatchedPeersEqualTheStoredOnes(t *testing.T) {
	lists := [][]string{nil, addressRange(0, 20), slices.Concat(addressRange(2, 9), addressRange(12, 30)), slices.Concat(addressRange(5, 9), addressRange(0, 7))}
	w := newWorld(t, "m1")
	w.write(rulesAdmitting(0, nil), rulesAdmitting(1, nil), rulesAdmitting(2, nil))
	for seed := range seeds.Each(t, 10) {
		random := rand.New(rand.NewPCG(seed, 0))
		draw := func() []string { return lists[random.IntN(len(lists))] }
		node := nodeRules{rules: map[object.Ref]*object.PolicyRules{}}
		node.catchUp(w)
		for range 100 {
			r := rulesAdmitting(random.IntN(3), draw())
			port := object.ResolvedPort{Protocol: "tcp", From: 80 + random.IntN(20)/19, To: 81, Addresses: draw()}
			r.Spec.Egress = &object.PolicyRuleSet{Rules: []object.PolicyRule{{Peers: draw(), Ports: []object.ResolvedPort{port}}}}
			w.replaceRules(r)
		}
		node.catchUp(w)
	}
}
