package agent_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/timing"
	"github.com/berthdev/berth/node/agent"
)

// ingressTool has open ports as soon as it has a view.
type ingressTool struct {
	tool
	resumes bool
}

func (*ingressTool) SetHealthCheck(func(context.Context) bool) {}
func (*ingressTool) Withdrawn() bool                           { return false }
func (x *ingressTool) Serving() bool                           { return x.last() != nil }
func (x *ingressTool) Resumes() bool                           { return x.resumes }

// bootWorld is a node whose agent has saved a view and stopped.
type bootWorld struct {
	*world
	routes  *tool
	ingress *ingressTool
}

func (w *bootWorld) wantOpen(open bool, after time.Duration) {
	w.t.Helper()
	time.Sleep(after)
	synctest.Wait()
	if w.ingress.Serving() != open {
		w.t.Fatalf("the ports are open: %t, want %t", !open, open)
	}
}

func TestPortsOpenWhenRequestsCanBeAnswered(t *testing.T) {
	site := &object.Ingress{Meta: object.Meta{Kind: object.KindIngress, Namespace: "default", Name: "shop"}}
	for name, scenario := range map[string]func(*bootWorld){
		"late view": func(w *bootWorld) {
			w.start()
			w.wantOpen(false, 2*timing.BootWait)
			w.m.told(object.WatchSynced, 6, site)
		},
		"lagging master": func(w *bootWorld) {
			w.m.networkIndex.Store(7)
			w.start()
			w.m.told(object.WatchSynced, 6, site)
			w.wantOpen(false, time.Second)
			w.m.told(object.WatchBookmark, 7)
		},
		"late answer of the leader": func(w *bootWorld) {
			w.m.setDeaf(true)
			w.start()
			w.m.told(object.WatchSynced, 6, site)
			w.wantOpen(false, time.Second)
			w.m.setDeaf(false)
		},
		"late routes": func(w *bootWorld) {
			w.routes.fail = errors.New("the link is down")
			w.start()
			w.m.told(object.WatchSynced, 6, site)
			w.wantOpen(false, time.Second)
			w.routes.set(func() { w.routes.fail = nil })
		},
		"stopped pod": func(w *bootWorld) {
			stale := endpoints("web", 6, "web-0")
			stale.Spec.Ready[0].Node = "n1"
			w.start()
			w.m.told(object.WatchSynced, 6, site, stale)
			w.wantOpen(false, time.Second)
			w.m.told(object.WatchBookmark, 7, endpoints("web", 7))
		},
		"no masters": func(w *bootWorld) {
			w.m.setAway(true)
			w.start()
			w.wantOpen(false, timing.BootWait-time.Second)
		},
		"restart without masters": func(w *bootWorld) {
			w.m.setAway(true)
			w.ingress.resumes = true
			w.start()
			w.wantOpen(true, 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := &bootWorld{routes: &tool{drained: make(chan struct{})}, ingress: &ingressTool{}}
				w.ingress.drained = w.routes.drained
				close(w.routes.drained)
				w.world = newWorld(t, nil, agent.NamedTool{Name: "routes", NetworkTool: w.routes}, agent.NamedTool{Name: "ingress", NetworkTool: w.ingress})
				w.m.told(object.WatchSynced, 5, site)
				w.wantOpen(true, time.Second)
				w.stop()
				w.ingress.views = nil
				scenario(w)
				w.wantOpen(true, 4*time.Second)
			})
		})
	}
}
