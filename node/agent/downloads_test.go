package agent_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/fake"
)

func TestDownloadsBlockNoPresentImage(t *testing.T) {
	inBubble(t, fake.Script{"": {Pull: time.Hour}, "small:1": {}}, func(w *world) {
		small := w.m.create("small", one("small:1"))
		w.m.wait(t, small, time.Minute, "ready", ready)
		var last object.Ref
		for i := range 5 {
			last = w.m.create(fmt.Sprint("large-", i), one(fmt.Sprint("large:", i)))
			synctest.Wait()
		}
		w.m.wait(t, last, time.Minute, "queued", func(s object.PodStatus) bool { return s.Message == "waiting for other downloads before large:4" })

		w.r.Kill(w.running()[0].ID, 1, false)
		w.m.wait(t, small, 5*time.Second, "restarted", func(s object.PodStatus) bool { return s.Ready && s.Containers[0].Restarts == 1 })
		always := one("small:1")
		always.Containers[0].Pull = "always"
		w.m.wait(t, w.m.create("always", always), time.Second, "ready", ready)
		w.m.wait(t, last, 3*time.Hour, "ready", ready)
	})
}

func TestPodsShareADownload(t *testing.T) {
	inBubble(t, fake.Script{"large:1": {Pull: 10 * time.Minute}}, func(w *world) {
		var pods []object.Ref
		for i := range 8 {
			pods = append(pods, w.m.create(fmt.Sprint("large-", i), one("large:1")))
			synctest.Wait()
		}
		w.m.wait(t, w.m.create("other", one("other:1")), time.Second, "ready", ready)
		w.m.remove(pods[0]) // it has begun the download
		for _, p := range pods[1:] {
			if s := w.m.wait(t, p, 11*time.Minute, "ready", ready); s.Download != nil || s.Message != "" {
				t.Errorf("%s still shows %q", p.Name, s.Message)
			}
			shown := slices.DeleteFunc(w.m.past(p), func(s object.PodStatus) bool { return !strings.HasPrefix(s.Message, "downloading large:1: ") })
			if len(shown) < 10 || len(shown) > 35 {
				t.Errorf("%s reports its progress %d times in ten minutes", p.Name, len(shown))
			}
		}
		if n := w.r.Pulls(); n != 2 {
			t.Errorf("%d downloads of two images", n)
		}
	})
}
