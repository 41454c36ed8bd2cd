package api_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
)

// beforeNextProposal runs a function between the rules and the commit of the next write.
func (w *world) beforeNextProposal(f func()) {
	w.shared.mu.Lock()
	defer w.shared.mu.Unlock()
	w.shared.before = func(object.Changeset) { f() }
}

func TestRemovalOfANodeWithAWriterNeedsConfirmation(t *testing.T) {
	w := newWorld(t, "m1")
	ctx, admin, node := t.Context(), w.admin(), readyNode("n1", "127.0.0.1:1")
	for _, onDisk := range []bool{false, true} {
		w.reset(node, writerOn("n1"))
		r := client.NodeRemoval{Name: "n1", Node: w.get(node.Ref()).(*object.Node)}
		if onDisk {
			w.write(dataOn("n1"))
			r.Volumes = append(r.Volumes, w.get(data).(*object.PersistentVolume))
		}
		if e := wantCode(t, admin.RemoveNode(ctx, r), object.CodeForbidden); !strings.Contains(e.Hint, "?off=n1") {
			t.Errorf("hint: %s", e.Hint)
		}
		r.Off = true
		outdated := r
		outdated.Node = changed(r.Node, func(n *object.Node) { n.Version++ })
		wantCode(t, admin.RemoveNode(ctx, outdated), object.CodeConflict)
		if err := admin.RemoveNode(ctx, r); err != nil || w.has(node.Ref()) || w.has(data) {
			t.Errorf("data on its disk %t: %v", onDisk, err)
		}
	}
}

// The berth node remove of format 2 sends no parameter for --off.
func TestReleasedClientsRemoveNodes(t *testing.T) {
	w := newWorld(t, "m1")
	id, ready := w.identity("admin", "admin"), readyNode("n1", "127.0.0.1:1")
	lost := changed(ready, func(n *object.Node) { n.Status.Condition = object.NodeLost })
	reader := changed(writerOn("n1"), func(p *object.Pod) { p.Spec.Volumes = nil })
	for _, test := range []struct {
		name      string
		node, pod object.Object
		reason    string // of a changeset that also deletes a volume; empty: DELETE
		want      int
	}{
		{"no writer", ready, reader, "", http.StatusOK},
		{"a DELETE shows no confirmation", lost, writerOn("n1"), "", http.StatusForbidden},
		{"given up with its data", lost, writerOn("n1"), "node n1 was given up", http.StatusOK},
		{"a ready node may have got a writer since the question", ready, writerOn("n1"), "node n1 was given up", http.StatusForbidden},
		{"the changeset of another program", lost, writerOn("n1"), "cleanup", http.StatusForbidden},
	} {
		w.reset(test.node, test.pod)
		method, path, body := http.MethodDelete, "/v1/nodes/n1", []byte(nil)
		if test.reason != "" {
			w.write(dataOn("n1"))
			c := object.Changeset{Reason: test.reason}
			c.Delete(w.get(data))
			c.Delete(w.get(ready.Ref()))
			var err error
			if body, err = json.Marshal(c); err != nil {
				t.Fatal(err)
			}
			method, path = http.MethodPost, "/v1/changesets"
		}
		if status, b, _ := w.raw(id, w.addrs[0], method, path, body, object.FormatHeader, "2"); status != test.want {
			t.Errorf("%s: %d %s", test.name, status, b)
		}
	}
}

func TestAWriterThatIsBoundBeforeTheCommitKeepsItsNode(t *testing.T) {
	w := newWorld(t, "m1")
	ctx, admin, node := t.Context(), w.admin(), readyNode("n1", "127.0.0.1:1")
	for _, format := range []int{object.Format, 2} {
		w.shared.format.Store(int64(format))
		w.reset(node)
		w.shared.mu.Lock()
		w.shared.before = func(c object.Changeset) {
			if need := object.Needs(object.Changeset{ExpectWithin: c.ExpectWithin}); need.Format > format {
				t.Errorf("format %d cannot store %s", format, need.What)
			}
			w.write(writerOn("n1"))
		}
		w.shared.mu.Unlock()
		wantCode(t, second(admin.Delete(ctx, node.Ref(), 0)), object.CodeForbidden)
	}
}

// Of two writes that are each admitted alone, the second is evaluated again.
func TestTwoSchedulingsAtOnce(t *testing.T) {
	w := newWorld(t, "m1")
	create := func(name string) error {
		return second(w.admin().Create(t.Context(), &object.Scheduling{Meta: object.Meta{Kind: object.KindScheduling, Name: name}, Spec: object.SchedulingSpec{Namespaces: []string{"shop"}}}))
	}
	w.beforeNextProposal(func() {
		if err := create("a"); err != nil {
			t.Error(err)
		}
	})
	wantCode(t, create("b"), object.CodeInvalid)
}

func TestTheLastTwoFullGrantsAreNotRemovedAtOnce(t *testing.T) {
	w := newWorld(t, "m1")
	full := func(name, to string) *object.Grant {
		return changed(grant(name, to, object.MayGrant, "*"), func(g *object.Grant) { g.Spec.Host = true })
	}
	w.write(full("a", "uma"), full("b", "kim"))
	w.beforeNextProposal(func() { w.withdraw("b") })
	wantCode(t, second(w.as("uma", "user").Delete(t.Context(), full("a", "").Ref(), 0)), object.CodeForbidden)
}

// The masters repeat a changeset for their own expectations, but not for the client's versions.
func TestAnOutdatedChangesetIsProposedOnce(t *testing.T) {
	w := newWorld(t, "m1")
	settings := configMap("default", "settings", nil)
	w.write(settings)
	var c object.Changeset
	c.Update(settings, settings)
	index := w.shared.store.Snapshot().Index()
	wantCode(t, second(w.admin().Propose(t.Context(), c)), object.CodeConflict)
	if n := w.shared.store.Snapshot().Index() - index; n != 1 {
		t.Errorf("%d proposals", n)
	}
}

func TestChangesetsCannotWriteAnInstanceAsAStatus(t *testing.T) {
	w, _, _, db := withDatabase(t)
	var status, missing object.Changeset
	status.SetStatus(w.get(db), &object.InstanceStatus{Cleaned: true})
	wantCode(t, second(w.admin().Propose(t.Context(), status)), object.CodeForbidden)
	missing.Delete(&object.Instance{Meta: inDefault(db.Kind, "none")})
	wantCode(t, second(w.admin().Propose(t.Context(), missing)), object.CodeNotFound)
}

func TestResultsOfControllers(t *testing.T) {
	w := newWorld(t, "m1")
	w.servers["m1"].Policies = refuses{object.PolicyHard}
	x := violation{by: w.admin(), put: configMap("default", "settings", nil), made: true}

	w.reset(&object.Freeze{Meta: object.Meta{Kind: object.KindFreeze, Name: "long"}, Spec: object.FreezeSpec{From: "2000-01-01 00:00", To: "2200-01-01 00:00", TimeZone: "UTC"}})
	if err := byResult(w, x); err != nil || !w.has(x.put.Ref()) {
		t.Errorf("during a freeze: %v", err)
	}

	w.reset(&object.Policy{Meta: object.Meta{Kind: object.KindPolicy, Name: "p"}, Spec: object.PolicySpec{Source: "x"}})
	e := wantCode(t, byResult(w, x), object.CodePolicy)
	if shown := w.get(controlled).(*object.Instance).Status.Error; !strings.Contains(shown, e.Message) {
		t.Errorf("the instance shows %q after the refusal %q", shown, e.Message)
	}
}
