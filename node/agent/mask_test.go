package agent_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/fake"
)

func TestOutputHasNoSecrets(t *testing.T) {
	printed := []string{"cannot connect to db://u:planted%2Fword@db", "planted/word", "cGxhbnRlZC93b3Jk", "key: planted-line-two", "port 80"}
	inBubble(t, fake.Script{"bad": {Crash: 20 * time.Second, ExitCode: 3, Log: printed}}, func(w *world) {
		pod := one("bad")
		pod.Reads = map[string]string{"secret/db": "v1"}
		w.m.put("default/secret.db.v1", map[string]string{"password": "planted/word\n", "key": "planted-line-one\nplanted-line-two", "port": "80"})
		ref := w.m.create("p", pod)
		w.m.wait(t, ref, time.Minute, "ready", ready)
		w.stop() // the next agent adopts the container, and has no secrets in memory
		w.start()
		s := w.m.wait(t, ref, time.Minute, "last lines", func(s object.PodStatus) bool { return len(s.Containers[0].LastLog) > 0 })
		want := []string{"cannot connect to db://u:(sensitive value)@db", "(sensitive value)", "(sensitive value)", "key: (sensitive value)", "port 80"}
		if got := s.Containers[0].LastLog; !slices.Equal(got, want) {
			t.Errorf("the last lines are %q", got)
		}
		if all, err := json.Marshal(w.m.past(ref)); err != nil || strings.Contains(string(all), "planted") {
			t.Errorf("reported: %s %v", all, err)
		}
	})
}
