package agent_test

import (
	"fmt"
	"io/fs"
	"os"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func TestProjectedVolume(t *testing.T) {
	inBubble(t, nil, func(w *world) {
		w.m.put("default/config_map.base.one", map[string]string{"a": "base", "b": "base"})
		w.m.put("default/config_map.site.one", map[string]string{"x": "site", "unselected": ""})
		pod := one("web:1")
		pod.Reads = map[string]string{"config_map/base": "one", "config_map/site": "one"}
		sources := []object.FileSource{{ConfigMap: "base"}, {ConfigMap: "site", Key: "x", Path: "b", Mode: 0o400}}
		pod.Volumes = []object.Volume{{Name: "c", Mode: 0o644, Projected: &object.Projection{Sources: sources}}}
		pod.Containers[0].Mounts = []object.Mount{{Volume: "c", Path: "/etc/app"}}
		s := w.m.wait(t, w.m.create("p", pod), time.Minute, "ready", ready)
		spec, _ := w.r.Spec(s.Containers[0].ID)
		dir, got := os.DirFS(spec.Mounts[0].Source), ""
		names, _ := fs.Glob(dir, "*")
		for _, name := range names {
			info, _ := fs.Stat(dir, name)
			text, _ := fs.ReadFile(dir, name)
			got += fmt.Sprintf("%s %o %s; ", name, info.Mode(), text)
		}
		if want := "a 644 base; b 400 site; "; got != want || !spec.Mounts[0].ReadOnly {
			t.Errorf("got %q in %+v, want %q and read-only", got, spec.Mounts[0], want)
		}
	})
}
