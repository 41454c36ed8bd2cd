package agent_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/fake"
	"github.com/berthdev/berth/node/runtime/container"
)

// repairable is a runtime whose containers crash until a client has run a command in one.
type repairable struct{ *fake.Runtime }

func (r repairable) Attach(_ context.Context, id string, c container.Command) (int, error) {
	spec, _ := r.Spec(id)
	fmt.Fprint(c.Stdout, spec.Attached.Args)
	r.Behave("web", fake.Behavior{})
	r.Kill(id, 0, false)
	return 0, nil
}

func TestCommandRunsInPlaceOfACrashingContainer(t *testing.T) {
	w := newWorld(t, fake.Script{"web": {Crash: time.Millisecond}})
	w.stop()
	w.runtime = repairable{w.r}
	w.start()
	ref := w.m.create("p", one("web"))
	w.m.wait(t, ref, time.Minute, "crashing", func(s object.PodStatus) bool { return s.Reason == object.ReasonCrashLoop })

	x := dialCommand(t, w.asMaster(), "/v1/exec/default/p/web?start&command=repair")
	x.say(object.CommandMessage{Start: true})
	if out, _, m := x.hear(everything); out != "[repair]" || m.Exit == nil {
		t.Fatalf("%q, %+v", out, m)
	}
	w.m.wait(t, ref, time.Minute, "ready", ready)
}
