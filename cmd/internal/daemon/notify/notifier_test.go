package notify

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// password is in the URLs and in the output of programs, and must appear nowhere else.
const password = "twelve-knots"

var inService, drained = object.NodeSpec{}, object.NodeSpec{Drain: true}

func (w *world) setBackup(failure string) {
	w.put(&object.Backup{Meta: meta(object.KindBackup, "all"), Status: object.BackupStatus{Good: time.Now(), Failure: failure}})
}

func (w *world) setRevision(number int, phase object.RevisionPhase) {
	w.put(&object.Revision{
		Meta:   object.Meta{Kind: object.KindRevision, Name: object.RevisionName("shop", number)},
		Spec:   object.RevisionSpec{Stack: "shop", Number: number, Time: time.Now(), Changes: []object.RevisionChange{{Ref: object.Ref{Namespace: "shop"}}}},
		Status: object.RevisionStatus{Phase: phase, Ended: time.Now(), Message: password, LastLog: []string{password}},
	})
}

func TestProblemsAreGroupedAndReportedOnce(t *testing.T) {
	inWorld(t, func(w *world) {
		w.addReceiver("team", "shop")
		w.addReceiver("other", "bank")
		w.setNode("n1", object.NodeLost, inService)
		w.pass(10 * time.Second)
		w.setBackup("the key " + password + " is wrong")
		w.pass(2 * time.Minute)
		w.expect("ops/url", "65 +backup/shop/all +node/n1")
		w.expect("team/url", "75 +backup/shop/all")

		for range 5 {
			w.setNode("n1", object.NodeReady, inService)
			w.pass(30 * time.Second)
			w.setNode("n1", object.NodeLost, inService)
			w.pass(30 * time.Second)
		}
		w.elect()
		w.pass(2*time.Minute + time.Second)
		w.expect("ops/url")

		w.setNode("n1", object.NodeReady, inService)
		w.setBackup("")
		w.pass(5 * time.Minute)
		w.expect("ops/url", "616 -backup/shop/all -node/n1")
		w.expect("other/url")
	})
}

func TestRoutineWorkSendsNothing(t *testing.T) {
	inWorld(t, func(w *world) {
		w.setRevision(1, object.RevisionHealthy)
		w.setNode("n1", object.NodeReady, drained)
		w.pass(10 * time.Minute)
		w.setNode("n1", object.NodeLost, drained)
		w.pass(150 * time.Second)
		w.setNode("n1", object.NodeReady, inService)
		w.setNode("n2", object.NodeNotReady, inService)
		w.pass(50 * time.Second)
		w.setNode("n2", object.NodeReady, inService)
		w.pass(5 * time.Minute)
		w.expect("ops/url")
		if index := w.Snapshot().Index(); index != 9 {
			w.t.Errorf("the notifier has written %d times", index-9)
		}
	})
}

func TestFailedReleaseIsReportedAtOnce(t *testing.T) {
	inWorld(t, func(w *world) {
		w.addReceiver("team", "shop")
		w.setRevision(1, object.RevisionReverting)
		w.pass(10 * time.Second)
		w.setRevision(1, object.RevisionReverted)
		w.elect()
		w.pass(time.Minute)
		w.setRevision(2, object.RevisionHealthy)
		w.pass(5 * time.Minute)
		want := "5 +revision/" + object.RevisionName("shop", 1)
		w.expect("ops/url", want)
		w.expect("team/url", want)
	})
}

func TestNothingIsResolvedWithoutCurrentState(t *testing.T) {
	inWorld(t, func(w *world) {
		w.change(func() { w.disk = &object.DiskUsage{Capacity: 100, Free: 1} })
		w.pass(2 * time.Minute)
		w.expect("ops/heartbeat_url", "0", "60", "120")
		w.change(func() { w.disk = nil })
		w.setNode("n1", object.NodeLost, inService)
		w.elect()
		w.pass(150 * time.Second)
		w.expect("ops/url", "120 +node/n1 #disk", "181 +node/n1")

		w.change(func() { w.noQuorum = true })
		w.setNode("n1", object.NodeReady, inService)
		w.pass(10 * time.Minute)
		w.expect("ops/url")
		w.expect("ops/heartbeat_url", "121", "181", "241")
	})
}

// A problem that ends while its receiver is down is still reported, and the other requests are on time.
func TestBrokenReceiver(t *testing.T) {
	for status, x := range map[int]struct{ failure, delivery, end string }{
		http.StatusInternalServerError: {"answered 500", "200", "205"},
		http.StatusFound:               {"answered 302", "200", "205"},
		http.StatusTooManyRequests:     {"answered 429", "365", "370"},
		hangs:                          {"did not answer within 10s", "180", "185"},
	} {
		inWorld(t, func(w *world) {
			broken := w.addReceiver("broken")
			w.change(func() { w.answers["broken"] = status })
			w.setNode("n1", object.NodeLost, inService)
			w.pass(70 * time.Second)
			w.setNode("n1", object.NodeReady, inService)
			w.pass(100 * time.Second)
			w.expect("ops/url", "65 +node/n1", "135 -node/n1")
			w.expect("broken/heartbeat_url", "5", "65", "125")
			stored, _ := state.Find[*object.Notification](w.Snapshot(), broken.Ref())
			if text := stored.Status.Failure; !strings.Contains(text, x.failure) || strings.Contains(text, password) {
				w.t.Errorf("the status has the failure %q, want %q", text, x.failure)
			}

			w.change(func() { clear(w.answers) })
			w.pass(10 * time.Minute)
			w.expect("broken/url", x.delivery+" +node/n1", x.end+" -node/n1")
			w.expect("elsewhere/")
		})
	}
}

func TestOpenProblemsAreRepeatedDaily(t *testing.T) {
	inWorld(t, func(w *world) {
		w.setNode("n1", object.NodeLost, inService)
		w.setRevision(1, object.RevisionReverted)
		w.pass(time.Hour - time.Second)
		w.elect()
		w.pass(25 * time.Hour)
		w.expect("ops/url", "5 +revision/"+object.RevisionName("shop", 1), "65 +node/n1", "86465 =node/n1")
	})
}

func TestBackupThatGetsWorseIsReportedAgain(t *testing.T) {
	inWorld(t, func(w *world) {
		b := object.Backup{Meta: meta(object.KindBackup, "all"), Spec: object.BackupSpec{Schedule: "0 * * * *"}, Status: object.BackupStatus{Good: time.Now(), Failure: "no space"}}
		w.put(new(b))
		w.pass(3 * time.Hour)
		b.Status.Damage = "a pack is missing"
		w.put(new(b))
		w.pass(time.Minute)
		w.expect("ops/url", "65 +backup/shop/all", "7205 +backup/shop/all", "10805 +backup/shop/all")
	})
}
