package convert

import (
	"os"
	"path/filepath"
	"testing"
)

func losses(r *Result) (text string) {
	for _, n := range r.Notes {
		if n.Kind == Lost {
			text += n.Message + "\n"
		}
	}
	return text
}

func TestWindowsPaths(t *testing.T) {
	r := convert(t, project(t, file("html/index.html", "the page"), file("conf/a.ini", "the settings"), file("conf/b", "the config"), file("a.env", "A=one"),
		file("compose.yaml", service+`    env_file: .\a.env
    environment: {B: 'a\b'}
    volumes: ['.\html:/www', '.\conf\a.ini:/a.ini:ro', 'C:\data:/data']
    configs: [b]
configs: {b: {file: conf\b}}
`)))
	wantAll(t, evaluated(load(t, r)), "the page", "the settings", "the config", `"A":"one"`, `"B":"a\\b"`)
	if wantAll(t, losses(r), "/data", "Windows"); r.Count(Lost) != 1 || r.Count(Value) != 0 {
		t.Error(r.Notes)
	}
}

func TestLinksDoNotEmptyAMount(t *testing.T) {
	dir := project(t, file("site/d/x", "page"), file("other", "outside"), file("compose.yaml", service+"    volumes: [./site:/www]"))
	for link, target := range map[string]string{"current": "d", "d/cycle": ".", "out": "../other", "broken": "nothing"} {
		if err := os.Symlink(target, filepath.Join(dir, "site", link)); err != nil {
			t.Fatal(err)
		}
	}
	r := convert(t, dir)
	wantAll(t, evaluated(load(t, r)), `{"current/x":"page","d/x":"page"}`)
	wantAll(t, losses(r), "link d/cycle ", "link out ", "link broken ")
}

func TestPrefixWithinASegmentIsALoss(t *testing.T) {
	for rule, want := range map[string]int{"PathPrefix(`/api`)": 1, "PathPrefix(`/api/`)": 0, "Path(`/api`)": 0} {
		r := convert(t, project(t, file("compose.yaml", service+"    expose: [80]\n    labels: ['traefik.http.routers.a.rule="+rule+"']\n"+
			"  proxy: {image: traefik, volumes: [/run/docker.sock:/run/docker.sock], ports: ['80:80']}")))
		if r.Count(Lost) != want {
			t.Errorf("%s: want %d losses, got %q", rule, want, losses(r))
		}
	}
}
