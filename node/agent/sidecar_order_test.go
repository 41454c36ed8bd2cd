package agent_test

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/fake"
)

// ordered is a pod that starts proxy, fetch, mesh and main in this order. mesh is ready only after an hour.
func ordered(initImage, restart string) object.PodTemplate {
	pod := attended("web", restart)
	pod.Init[0].Image = initImage
	pod.Containers[1].StartBefore = "fetch"
	late := *pod.Containers[1].Startup
	late.Delay = object.Duration(time.Hour)
	pod.Containers = append(pod.Containers, object.Container{Name: "mesh", Image: "slow", Sidecar: true, StartBefore: "main", Readiness: &late})
	return pod
}

func TestOrderedSidecars(t *testing.T) {
	for name, duringInit := range map[string]func(*world){
		"undisturbed":        func(*world) {},
		"the agent restarts": func(w *world) { w.stop(); w.start() },
		"power cut":          func(w *world) { w.cutPower(); w.start() },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, fake.Script{"work": {Exit: time.Minute}, "slow": {Stop: 2 * time.Second}}, func(w *world) {
				pod := ordered("work", "always")
				pod.Containers[0].StopDelay = object.Duration(4 * time.Second)
				ref := w.m.create("p", pod)
				w.m.wait(t, ref, time.Minute, "the init container has its proxy", runs("proxy", "fetch"))
				duringInit(w)
				w.m.wait(t, ref, 5*time.Minute, "all run", runs("proxy", "mesh", "main"))
				stop := time.Now()
				w.m.stop(ref)
				s := w.m.wait(t, ref, time.Minute, "stopped", phase(object.PodStopped))
				proxy, fetch, mesh, main := containerStatus(s, "proxy"), containerStatus(s, "fetch"), containerStatus(s, "mesh"), containerStatus(s, "main")
				for rule, holds := range map[string]bool{
					"fetch waits for the startup probe": fetch.Started.Sub(proxy.Started) >= 3*time.Second,
					"mesh waits for the end of fetch":   mesh.Started.Sub(fetch.Started) >= time.Minute,
					"main stops after its delay":        main.Finished.Sub(stop) >= 4*time.Second,
					"mesh stops after main":             mesh.Finished.Sub(main.Finished) >= 2*time.Second,
					"proxy stops last":                  !proxy.Finished.Before(mesh.Finished),
				} {
					if !holds {
						t.Errorf("want that %s: %+v", rule, s.Containers)
					}
				}
			})
		})
	}
}

func TestFailedInitContainerStopsItsSidecar(t *testing.T) {
	inBubble(t, sidecars, func(w *world) {
		w.m.wait(t, w.m.create("p", ordered("fails", "never")), 5*time.Minute, "failed", phase(object.PodFailed))
		if r := w.running(); len(r) > 0 {
			t.Errorf("still running: %v", r)
		}
	})
}
