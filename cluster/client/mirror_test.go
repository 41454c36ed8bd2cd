package client

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
)

func TestMirror(t *testing.T) {
	pod := func(op object.WatchOp, name string, version uint64) object.WatchEvent {
		p := &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "default", Name: name, Version: version}}
		e := object.WatchEvent{Op: op, Ref: p.Ref()}
		if op != object.WatchDelete {
			e.Object.Object = p
		}
		return e
	}
	const unwanted = 9
	m := Mirror{Keep: func(o object.Object) bool { return o.Head().Version != unwanted }}
	for i, step := range []struct {
		event          object.WatchEvent
		changes, holds string
		synced         bool
	}{
		{pod(object.WatchCreate, "c", 1), "", "", false},
		{pod(object.WatchCreate, "b", 1), "", "", false},
		{pod(object.WatchCreate, "a", 1), "", "", false},
		{pod(object.WatchCreate, "x", unwanted), "", "", false},
		{object.WatchEvent{Op: object.WatchSynced}, "create c, create b, create a", "a b c", true},
		{object.WatchEvent{Op: object.WatchBookmark}, "", "a b c", true},
		{pod(object.WatchDelete, "x", 0), "", "a b c", true},
		{pod(object.WatchCreate, "d", 2), "create d", "a b c d", true},
		{pod(object.WatchUpdate, "d", unwanted), "delete d", "a b c", true},
		{object.WatchEvent{Op: object.WatchReset}, "", "a b c", false},
		{pod(object.WatchCreate, "y", 1), "", "a b c", false},
		{object.WatchEvent{Op: object.WatchReset}, "", "a b c", false},
		{pod(object.WatchCreate, "a", 1), "", "a b c", false},
		{pod(object.WatchCreate, "b", 3), "", "a b c", false},
		{object.WatchEvent{Op: object.WatchSynced}, "delete c, create b", "a b", true},
		{pod(object.WatchDelete, "a", 0), "delete a", "b", true},
	} {
		var changes, holds []string
		for _, e := range m.Apply(step.event) {
			changes = append(changes, fmt.Sprint(e.Op, " ", e.Ref.Name))
		}
		for _, ref := range slices.SortedFunc(maps.Keys(m.Objects), object.Ref.Compare) {
			holds = append(holds, ref.Name)
		}
		if strings.Join(changes, ", ") != step.changes || strings.Join(holds, " ") != step.holds || m.Synced() != step.synced {
			t.Fatalf("step %d: changes %q, objects %q, synced %v; want %q, %q, %v", i, changes, holds, m.Synced(), step.changes, step.holds, step.synced)
		}
	}
}

func TestWatchUntilShowsWholeEntries(t *testing.T) {
	pod := func(index uint64, name string) object.WatchEvent {
		p := &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "default", Name: name, Version: index}}
		return object.WatchEvent{Index: index, Op: object.WatchCreate, Ref: p.Ref(), Object: object.Any{Object: p}}
	}
	a, b, c, d, e, f, g := pod(2, "a"), pod(2, "b"), pod(3, "c"), pod(3, "d"), pod(4, "e"), pod(4, "f"), pod(5, "g")
	connections := make(chan []object.WatchEvent, 3) // the first two end within an entry
	connections <- []object.WatchEvent{{Index: 1, Op: object.WatchSynced}, a, b, c}
	connections <- []object.WatchEvent{c, d, e, {Op: object.WatchError, Error: &object.Error{Code: object.CodeGone}}}
	connections <- []object.WatchEvent{a, b, c, d, e, f, {Index: 4, Op: object.WatchSynced}, g, {Index: 5, Op: object.WatchBookmark}}
	close(connections)
	ours := newCluster(t, "ours")
	master := ours.serve(ours.identity("m1", pki.RoleMaster).ServerTLS(), func(w http.ResponseWriter, _ *http.Request) {
		for _, line := range <-connections {
			if err := json.NewEncoder(w).Encode(line); err != nil {
				t.Error(err)
			}
		}
	})
	k, err := New(Config{Addrs: []string{master}, TLS: ours.identity("n1", pki.RoleNode).ClientTLS(pki.RoleMaster, "")})
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()

	var m Mirror
	var sizes []int
	changed := map[object.Ref]bool{}
	err = k.WatchUntil(t.Context(), WatchOptions{}, &m, func(changes []object.WatchEvent) (bool, error) {
		for _, x := range changes {
			changed[x.Ref] = true
		}
		sizes = append(sizes, len(m.Objects))
		return m.Objects[g.Ref] != nil, nil
	})
	if want := []int{0, 2, 4, 6, 7}; err != nil || !slices.Equal(sizes, want) || len(changed) != 7 {
		t.Errorf("saw states with %v pods and the changes of %d pods (%v), want %v and 7", sizes, len(changed), err, want)
	}
}
