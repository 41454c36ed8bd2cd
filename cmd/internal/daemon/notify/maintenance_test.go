package notify

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// startMaintenance adds a site whose maintenance page counts as errors. The result removes the page, as an apply does.
func (w *world) startMaintenance() (end func() *object.Ingress) {
	closed := &object.Ingress{Meta: meta(object.KindIngress, "site")}
	closed.Stack = "shop"
	closed.Spec.Paths = []object.IngressPath{{Path: "/", Response: &object.FixedResponse{Status: 503}}}
	closed.Status.Errors = object.IngressErrors{Since: time.Now(), Requests: 100, Failed: 100}
	w.put(closed)
	return func() *object.Ingress {
		open := *closed
		open.Spec.Paths = []object.IngressPath{{Path: "/", Response: &object.FixedResponse{Status: 200}}}
		change := object.RevisionChange{Op: object.OpUpdate, Ref: open.Ref(), Before: object.Any{Object: closed}, After: object.Any{Object: &open}}
		w.put(&object.Revision{
			Meta:   object.Meta{Kind: object.KindRevision, Name: object.RevisionName("shop", 2)},
			Spec:   object.RevisionSpec{Stack: "shop", Number: 2, Cause: "apply", Time: time.Now(), Changes: []object.RevisionChange{change}},
			Status: object.RevisionStatus{Phase: object.RevisionHealthy, Ended: time.Now()},
		})
		w.put(&open)
		return &open
	}
}

func TestEndOfMaintenanceIsNoOutage(t *testing.T) {
	inWorld(t, func(w *world) {
		end := w.startMaintenance()
		w.pass(5 * time.Minute)
		w.expect("ops/url", "25 +ingress/shop/site #errors")

		recovered := *end()
		w.pass(90 * time.Second)
		w.expect("ops/url")

		recovered.Status.Errors = object.IngressErrors{}
		w.put(&recovered)
		w.pass(5 * time.Minute)
		w.expect("ops/url", "455 -ingress/shop/site #errors")
	})
}

func TestErrorsThatOutlastMaintenanceAreReported(t *testing.T) {
	inWorld(t, func(w *world) {
		end := w.startMaintenance()
		w.pass(5 * time.Minute)
		w.expect("ops/url", "25 +ingress/shop/site #errors")

		end()
		w.pass(5 * time.Minute)
		w.expect("ops/url", "425 +ingress/shop/site #errors")
	})
}
