package controller

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestQueueBacksOff(t *testing.T) {
	const ms = time.Millisecond
	a := echo("a")
	key := object.Ref{Kind: object.KindConfigMap, Namespace: "default", Name: "x"}
	for code, want := range map[object.Code]struct {
		delays   []time.Duration
		reported bool
	}{
		object.CodeConflict: {[]time.Duration{0, 0, 10 * ms, 20 * ms}, false},
		object.CodeExists:   {[]time.Duration{0, 0, 10 * ms, 20 * ms}, false},
		object.CodeInvalid:  {[]time.Duration{10 * ms, 20 * ms, 40 * ms}, true},
		object.CodeNoLeader: {[]time.Duration{10 * ms, 20 * ms, 40 * ms}, false},
	} {
		q, now := NewQueue([]Controller{a}), epoch
		for range 2 { // a success starts the series again
			var delays []time.Duration
			reported := false
			for range want.delays {
				reported = q.Refused(a, key, object.Errorf(code, key, "refused"), now) != nil || reported
				q = q.Clone()
				at, _ := q.NextWake()
				delays, now = append(delays, at.Sub(now)), at
				if _, _, ok := q.Next(now); !ok {
					t.Fatalf("%s: the key is not retried", code)
				}
			}
			if !slices.Equal(delays, want.delays) || reported != want.reported {
				t.Errorf("%s: delays %v, reported %t", code, delays, reported)
			}
			q.Succeeded(a, key)
		}
	}
}

func TestOnlyItsOwnSpecEndsTheWaitOfAKey(t *testing.T) {
	a := echo("a")
	key := object.Ref{Kind: object.KindConfigMap, Namespace: "default", Name: "x"}
	q := NewQueue([]Controller{a})
	if r := q.Failed(a, key, errors.New("a defect"), epoch); r == nil || !r.Defect {
		t.Errorf("refusal: %+v", r)
	}
	q.Observe(nil, []state.Event{{Op: object.OpUpdate, Part: object.PartStatus, Ref: key}})
	if _, _, ok := q.Next(epoch); ok {
		t.Error("another event ran the key early")
	}
	if at, ok := q.NextWake(); !ok || !at.After(epoch) {
		t.Error("the retry was lost")
	}
	q.Observe(nil, []state.Event{{Op: object.OpUpdate, Part: object.PartSpec, Ref: key}})
	if _, _, ok := q.Next(epoch); !ok {
		t.Error("a new spec is not tried at once")
	}
}
