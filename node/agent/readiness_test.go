package agent_test

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/probe"
)

// pageProber is the real prober with a command in place of the network. With the status 0, connections are refused.
type pageProber struct {
	*probe.Prober
	status atomic.Int64
}

func (p *pageProber) WatchReviewed(ctx context.Context, key, address string, x object.Probe, _ probe.Exec, review func(int, error) error, verdict func(bool, string)) {
	x.HTTP, x.Exec = nil, &object.ExecProbe{Command: []string{"get"}}
	get := func(context.Context, []string) error {
		switch status := int(p.status.Load()); {
		case status == 0:
			return review(0, errors.New("connection refused"))
		case status >= http.StatusInternalServerError:
			return review(status, errors.New(http.StatusText(status)))
		default:
			return review(status, nil)
		}
	}
	p.Watch(ctx, key, address, x, get, verdict)
}

func TestFrontPage(t *testing.T) {
	inBubble(t, nil, func(w *world) {
		page := &pageProber{Prober: probe.New(0)}
		w.stop()
		w.prober = page
		w.listeners = func(string) ([]netip.AddrPort, error) {
			return []netip.AddrPort{netip.MustParseAddrPort("127.0.0.1:80")}, nil
		}
		w.start()
		create := func(name string, needed, allowed bool) object.Ref {
			pod := one("web")
			pod.Containers[0].Readiness = &object.Probe{Failure: 5, HTTP: &object.HTTPProbe{Port: "80", Path: "/", FrontPage: true, Allow4xx: allowed}}
			return w.m.create(name, pod, func(p *object.Pod) { p.Spec.NeedsFrontPage = needed })
		}
		fails := func(pod object.Ref, within time.Duration, why string) {
			w.m.wait(w.t, pod, within, why, func(s object.PodStatus) bool {
				return !s.Ready && len(s.Containers) > 0 && strings.Contains(s.Containers[0].Message, why)
			})
		}
		answers := func(pod object.Ref, status int) {
			w.m.wait(w.t, pod, time.Minute, "ready", func(s object.PodStatus) bool { return s.Ready && s.Containers[0].HTTPStatus == status })
		}
		successor := create("successor", true, false)
		fails(successor, 10*time.Second, "connection refused; the pod listens on 127.0.0.1:80, which is unreachable")

		page.status.Store(401)
		fails(successor, time.Minute, "add allow_4xx = true")
		answers(create("first", false, false), 401)
		answers(create("intended", true, true), 401)

		page.status.Store(200)
		answers(successor, 200)
		page.status.Store(404) // the site stays up without its front page, also after a reboot
		answers(successor, 404)
		w.stop()
		w.killAll()
		page.status.Store(410)
		w.start()
		answers(successor, 410)
	})
}

func TestFirstReadinessOutlastsLapses(t *testing.T) {
	inBubble(t, nil, func(w *world) {
		page := &pageProber{Prober: probe.New(0)}
		page.status.Store(200)
		w.stop()
		w.prober = page
		w.start()
		template := one("web")
		template.Containers[0].Readiness = &object.Probe{HTTP: &object.HTTPProbe{Port: "80", Path: "/"}}
		pod := w.m.create("web", template)
		first := w.m.wait(w.t, pod, time.Minute, "ready", ready).ReadySince
		for range 2 {
			page.status.Store(0)
			w.m.wait(w.t, pod, time.Minute, "not ready", func(s object.PodStatus) bool { return !s.Ready })
			w.stop()
			page.status.Store(200)
			w.start()
			if s := w.m.wait(w.t, pod, time.Minute, "ready", ready); !s.FirstReady.Equal(first) {
				t.Errorf("the pod was ready at %s, but reports %s", first, s.FirstReady)
			}
		}
	})
}

func TestServerErrorsAreReportedWhileTheyLast(t *testing.T) {
	inBubble(t, nil, func(w *world) {
		page := &pageProber{Prober: probe.New(0)}
		page.status.Store(http.StatusInternalServerError)
		w.stop()
		w.prober = page
		w.start()
		template := one("web")
		template.Containers[0].Readiness = &object.Probe{HTTP: &object.HTTPProbe{Port: "80", Path: "/", FrontPage: true}}
		began := time.Now()
		pod := w.m.create("web", template, func(p *object.Pod) { p.Spec.NeedsFrontPage = true })
		hasErrors := func(s object.PodStatus) bool { return len(s.Containers) > 0 && s.Containers[0].ServerErrors }
		status := w.m.wait(w.t, pod, 28*time.Second, "server errors", hasErrors)
		if took := time.Since(began); took < 15*time.Second || strings.Contains(status.Containers[0].Message, "allow_4xx") {
			w.t.Errorf("after %s, the status is %+v", took, status)
		}
		page.status.Store(http.StatusServiceUnavailable)
		w.m.wait(w.t, pod, time.Minute, "no server errors", func(s object.PodStatus) bool { return !hasErrors(s) })
	})
}
