package controller

import (
	"maps"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// The record of a certificate goes when nothing can be done with the certificate any more,
// nor with a token that was made with it.
func TestCertificateRecordsGo(t *testing.T) {
	s := state.New()
	var c object.Changeset
	kept := map[object.Role]time.Duration{object.RoleNode: time.Hour, object.RoleAdmin: object.CertificateKept}
	for role := range kept {
		c.Create(&object.Certificate{Meta: object.Meta{Kind: object.KindCertificate, Name: string(role)}, Spec: object.CertificateSpec{Holder: "a", Role: role, Expires: epoch, Revoked: epoch}})
	}
	if _, err := s.Apply(1, c); err != nil {
		t.Fatal(err)
	}
	for role, after := range kept {
		for now, goes := range map[time.Time]bool{epoch: false, epoch.Add(after - 1): false, epoch.Add(after): true} {
			r, err := garbage{}.Reconcile(s.Snapshot(), ref(object.KindCertificate, string(role)), now)
			if err != nil {
				t.Fatal(err)
			}
			if (len(r.Changes.Changes) == 1) != goes || !goes && !r.Wake.Equal(epoch.Add(after)) {
				t.Errorf("%s, %s after its end: %+v", role, now.Sub(epoch), r)
			}
		}
	}
}

// Events go when they are old, and the oldest when their namespace has far too many. Deciding that none has to
// go does not collect the others.
func TestEventsGoByAgeAndNumber(t *testing.T) {
	const full = eventLimit + eventSlack
	for _, x := range []struct{ events, old, deleted int }{{10, 0, 0}, {10, 10, 10}, {full, 0, 0}, {full + 1, 0, eventSlack + 1}, {full + 1, 1, 1}, {full + 5, 2, eventSlack + 5}} {
		var all []object.Object
		for _, namespace := range []string{"a", "b", "c"} {
			for i := range x.events {
				all = append(all, &object.Event{Meta: object.Meta{Kind: object.KindEvent, Namespace: namespace, Name: strconv.Itoa(-i)}, Spec: object.EventSpec{Last: epoch.Add(time.Duration(i) * time.Second)}})
			}
		}
		v := state.Load(1, all).Snapshot()
		var r Result
		allocations := testing.AllocsPerRun(1, func() {
			r, _ = garbage{}.Reconcile(v, object.Ref{Kind: object.KindEvent, Namespace: "b"}, epoch.Add(eventAge+time.Duration(x.old-1)*time.Second))
		})
		wake := epoch.Add(time.Duration(x.deleted)*time.Second + eventAge + time.Minute)
		if x.deleted == x.events {
			wake = time.Time{}
		}
		if len(r.Changes.Changes) != x.deleted || !r.Wake.Equal(wake) || x.deleted == 0 && allocations > 10 {
			t.Errorf("%+v: %d deleted with %v allocations, next at %s", x, len(r.Changes.Changes), allocations, r.Wake)
		}
		for _, c := range r.Changes.Changes {
			if i, _ := strconv.Atoi(c.Ref.Name); c.Ref.Namespace != "b" || -i >= x.deleted {
				t.Errorf("%+v: %s is deleted", x, c.Ref)
			}
		}
	}
}

// Warnings outlast other events, however many of those follow.
func TestWarningsLastAWeek(t *testing.T) {
	for _, x := range []struct {
		age                      time.Duration
		warnings, others         int
		wantWarnings, wantOthers int
	}{
		{6 * 24 * time.Hour, 10, 10, 10, 10},
		{7 * 24 * time.Hour, 10, 10, 0, 10},
		{24 * time.Hour, 10, 2000, 10, 990},
		{24 * time.Hour, 2000, 2000, 500, 500},
		{24 * time.Hour, 2000, 10, 990, 10},
	} {
		now := epoch.Add(x.age)
		var all []object.Object
		add := func(level string, n int, at time.Time) {
			for i := range n {
				all = append(all, &object.Event{Meta: object.Meta{Kind: object.KindEvent, Namespace: "a", Name: level + "-" + strconv.Itoa(i)}, Spec: object.EventSpec{Level: level, Last: at}})
			}
		}
		add("warning", x.warnings, epoch)
		add("stale", 1, now.Add(-2*time.Hour))
		add("info", x.others, now)
		r, err := garbage{}.Reconcile(state.Load(1, all).Snapshot(), object.Ref{Kind: object.KindEvent, Namespace: "a"}, now)
		left := map[string]int{"warning": x.warnings, "stale": 1, "info": x.others}
		for _, c := range r.Changes.Changes {
			level, _, _ := strings.Cut(c.Ref.Name, "-")
			left[level]--
		}
		if err != nil || !maps.Equal(left, map[string]int{"warning": x.wantWarnings, "stale": 0, "info": x.wantOthers}) {
			t.Errorf("%+v: %v are left, %v", x, left, err)
		}
	}
}
