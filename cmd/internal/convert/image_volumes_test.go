package convert

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func readTestImages([]string) map[string]Image {
	return map[string]Image{
		"app":                 {},
		"db":                  {Volumes: []string{"/data/db"}},
		"trigger":             {OnBuild: []string{"VOLUME /data"}},
		"hushed.example/gone": {Unknown: "the registry hushed.example has no such image"},
	}
}

func convertWithImages(t *testing.T, dir string, read ImageReader) *Result {
	t.Helper()
	r, diags := Convert(t.Context(), Options{Paths: []string{dir}, Out: filepath.Join(dir, "berth"), ReadImages: read})
	if diags.HasErrors() {
		t.Fatal(diags)
	}
	return r
}

func TestOnlyServicesWithDataGetVolumes(t *testing.T) {
	const stages = "FROM app AS one\nVOLUME /data\nFROM one AS two\nFROM app"
	const argument = "ARG BASE=app\nFROM ${BASE}"
	for name, c := range map[string]struct {
		keys, dockerfile, note string
		volume                 bool
	}{
		"no VOLUME":           {keys: "image: app"},
		"published port":      {keys: "image: app, ports: ['80:80']", note: "can move to other nodes"},
		"VOLUME":              {keys: "image: db", volume: true},
		"VOLUME in a tmpfs":   {keys: "image: db, tmpfs: [/data]"},
		"tmpfs in a VOLUME":   {keys: "image: db, tmpfs: [/data/db/tmp]", volume: true},
		"data of the project": {keys: "image: app, volumes: ['./data:/data']", volume: true},
		"data of the host":    {keys: "image: db, volumes: ['/srv/db:/data']", volume: true},
		"file of the system":  {keys: "image: app, volumes: ['/etc/localtime:/etc/localtime:ro']"},
		"read-only file":      {keys: "image: app, volumes: ['./Dockerfile:/a:ro']", dockerfile: "text"},
		"missing image":       {keys: "image: hushed.example/gone", volume: true, note: "no such image"},
		"local image":         {keys: "image: app, pull_policy: never", volume: true, note: "not come from a registry"},
		"unset variable":      {keys: "image: 'app${SUFFIX}'", volume: true, note: "without a value"},
		"scratch":             {keys: "build: .", dockerfile: "FROM scratch"},
		"VOLUME of the base":  {keys: "build: ., image: app", dockerfile: "FROM db", volume: true},
		"ONBUILD of the base": {keys: "build: .", dockerfile: "FROM trigger", volume: true},
		"ONBUILD of a stage":  {keys: "build: .", dockerfile: "FROM app AS a\nONBUILD VOLUME /a\nFROM a", volume: true},
		"variable path":       {keys: "build: .", dockerfile: "FROM app\nvolume [\"$HOME\"]", volume: true},
		"last stage":          {keys: "build: .", dockerfile: stages},
		"target":              {keys: "build: {target: two}", dockerfile: stages, volume: true},
		"default argument":    {keys: "build: .", dockerfile: argument},
		"given argument":      {keys: "build: {args: [BASE=db]}", dockerfile: argument, volume: true},
		"unknown argument":    {keys: "build: .", dockerfile: "FROM app$TARGETARCH", volume: true, note: "build argument"},
		"no Dockerfile":       {keys: "build: ./other", volume: true, note: "cannot be read"},
		"inline Dockerfile":   {keys: "build: {dockerfile_inline: FROM db}", dockerfile: "FROM app", volume: true, note: "its build has"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := project(t, file("compose.yaml", "services: {web: {"+c.keys+"}}"), file("Dockerfile", c.dockerfile))
			r := convertWithImages(t, dir, readTestImages)
			main, notes := string(r.Files[0].Data), fmt.Sprint(r.Notes)
			if strings.Contains(main, `volume "web-state"`) != c.volume || strings.Contains(main, "image_volumes") != c.volume {
				t.Errorf("want a volume: %v, but the result is:\n%s", c.volume, main)
			}
			if !strings.Contains(notes, c.note) || c.note == "" && strings.Contains(notes, "are unknown") {
				t.Errorf("the notes are %s, want %q", notes, c.note)
			}
		})
	}
}

func TestKindsOfReplicatedServices(t *testing.T) {
	dir := project(t, file("compose.yaml", `services:
  web: {image: app, scale: 2}
  proxy: {image: app, scale: 2}
  cache: {image: db, network_mode: "service:proxy"}
  files: {image: other, scale: 2, volumes: [/data]}
`))
	var asked []string
	cfg := load(t, convertWithImages(t, dir, func(references []string) map[string]Image {
		asked = append(asked, references...)
		return readTestImages(references)
	}))
	if want := []string{"app", "db"}; !slices.Equal(asked, want) {
		t.Errorf("asked for %q, want %q", asked, want)
	}
	deployments := objects[*object.Deployment](cfg)
	if len(deployments) != 1 || deployments[0].Name != "web" || deployments[0].Spec.Update.Strategy == "recreate" {
		t.Errorf("only web must be a deployment, with rolling updates: %+v", deployments)
	}
}

func TestNotesHidePrivateRegistries(t *testing.T) {
	if runtime.GOOS == "windows" {
		return // Its files have no modes.
	}
	dir := project(t, file("compose.yaml", "services: {web: {image: '${REGISTRY}/gone'}}"))
	if err := os.WriteFile(filepath.Join(dir, ".env"), []byte("REGISTRY=hushed.example\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	r := convertWithImages(t, dir, readTestImages)
	if text := fmt.Sprint(r.Notes, string(r.Files[0].Data)); strings.Contains(text, "hushed") || !strings.Contains(text, "could not be read") {
		t.Error(text)
	}
}
