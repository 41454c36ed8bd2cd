package agent_test

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func TestJobStartsOnlyAfterTheMastersKnow(t *testing.T) {
	inBubble(t, nil, func(w *world) {
		w.m.wait(w.t, w.m.create("first", one("web")), time.Minute, "ready", ready)
		w.m.setDeaf(true)
		server := w.m.create("web", one("web"))
		job := w.m.create("migrate", one("web"), func(p *object.Pod) { p.Owner = object.Ref{Kind: object.KindJob, Name: "migrate"} })
		time.Sleep(time.Minute)
		heard := time.Now()
		w.m.setDeaf(false)
		for pod, waits := range map[object.Ref]bool{server: false, job: true} {
			if s := w.m.wait(w.t, pod, time.Minute, "ready", ready); s.Started.Before(heard) == waits {
				t.Errorf("%s has started %s after the masters could hear of it", pod, s.Started.Sub(heard))
			}
		}
	})
}
