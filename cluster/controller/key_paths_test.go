package controller

import (
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func withTree(c *object.ConfigMap) *object.ConfigMap {
	c.Spec.Data["conf.d/site.conf"] = "x"
	return c
}

func mounting(name string, m object.Mount) func(*object.Deployment) {
	return func(d *object.Deployment) {
		m.Volume, m.Path = "c", "/c"
		d.Spec.Pod.Volumes, d.Spec.Pod.Containers[0].Mounts = []object.Volume{{Name: "c", ConfigMap: name}}, []object.Mount{m}
	}
}

// The mark keeps pods from older nodes, also when running pods get such keys by a reload.
func TestPodsSayThatTheyReadKeyPaths(t *testing.T) {
	w := started(t, signalling("a"), web("ok:1", 1, mounting("conf", object.Mount{})))
	for i, step := range []struct {
		conf *object.ConfigMap
		want bool
	}{{withTree(signalling("b")), true}, {withTree(signalling("b")), true}, {signalling("c"), false}} {
		w.waitForPhase(w.commit(one(step.conf, web("ok:1", i+1, mounting("conf", object.Mount{})))), object.RevisionHealthy)
		w.assertIdle()
		n := 0
		for p := range state.All[*object.Pod](w.view(), object.KindPod) {
			if n++; object.Needs(&p.Spec).Format > 2 != step.want {
				t.Errorf("step %d: pod %s needs %+v", i, p.Name, object.Needs(&p.Spec))
			}
		}
		if n != i+1 {
			t.Errorf("step %d has %d pods", i, n)
		}
	}
}

func TestKeyPathsThatCannotBeUsed(t *testing.T) {
	for want, how := range map[string]func(*object.Deployment){
		`has no key below the directory "conf"`: mounting("conf", object.Mount{Directory: "conf"}),
		`has no key "conf.d"`:                   mounting("conf", object.Mount{File: "conf.d"}),
		`"conf.d/site.conf", which is not the name of an environment variable`: func(d *object.Deployment) {
			d.Spec.Pod.Containers[0].EnvFrom = []object.EnvFrom{{ConfigMap: "conf"}}
		},
	} {
		w := newWorld(t, 1)
		n := w.commit(one(withTree(configMap("conf", "a"))), one(web("ok:1", 1, how)))
		w.waitForPhase(n, object.RevisionReverted)
		if st := w.revision(n).Status; st.Reason != object.ReasonConfig || !strings.Contains(st.Message, want) {
			t.Errorf("status %+v, want %q", st, want)
		}
	}
}
