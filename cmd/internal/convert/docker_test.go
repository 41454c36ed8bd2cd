package convert

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl"
)

func TestBuilds(t *testing.T) {
	dir := project(t, file("my api/ci/Dockerfile", ""), file("web/Dockerfile", ""), file("tool/Dockerfile", ""), file("Dockerfile", ""),
		file(".env", "FLAVOR=plain\nLICENSE=hunter1\n"), file("npmrc", "hunter2\n"), file("compose.yaml", `services:
  cron: {image: "registry.example/api:latest"}
  api:
    image: registry.example/api
    build:
      context: my api
      dockerfile: ci/Dockerfile
      target: runtime
      args: {TITLE: "it's $${a}", FLAVOR: null, UNSET: null, NPM_TOKEN: hunter3, INDEX: "https://u:hunter4@a/${FLAVOR}"}
      secrets: [npm, {source: license, target: key}]
      platforms: [linux/amd64, linux/arm64]
  web: {build: ./web/}
  worker: {build: {context: web, dockerfile: Dockerfile}, profiles: [extra]}
  mail: {build: web}
  passed: {build: {context: web, args: [FLAVOR]}}
  1st: {build: {target: debug}}
  tool: {build: tool, profiles: [extra]}
secrets:
  npm: {file: npmrc}
  license: {environment: LICENSE}
`))
	r, out := convert(t, dir), filepath.Join(dir, "berth")
	if _, err := r.Write(out, false); err != nil || r.Count(Lost) > 0 {
		t.Fatal(err, r.Notes)
	}
	checkFormatted(t, r)
	for _, f := range r.Files {
		if text := string(f.Data); !f.Private && (strings.Contains(text, "hunter") || strings.Contains(text, dir)) {
			t.Errorf("%s has a secret or an absolute path:\n%s", f.Path, text)
		}
	}
	cfg, diags := hcl.Load(out, hcl.Options{ImageRef: func(i hcl.Image) (string, error) { return i.Repository + ":1", nil }})
	if diags.HasErrors() || len(cfg.Images) != 4 {
		t.Fatalf("%v\n%s", diags, r.Files[0].Data)
	}
	images := map[string]string{}
	for _, d := range objects[*object.Deployment](cfg) {
		images[d.Name] = d.Spec.Pod.Containers[0].Image
	}
	if images["cron"] != images["api"] || images["mail"] != images["web"] || images["passed"] == images["web"] {
		t.Errorf("the services run %v", images)
	}
	api := cfg.Images[0]
	if api.Dockerfile != filepath.Join(dir, "my api/ci/Dockerfile") || api.Target != "runtime" || len(api.Platforms) != 2 {
		t.Errorf("%+v", api)
	}
	if !maps.Equal(api.Args, map[string]string{"TITLE": "it's ${a}", "FLAVOR": "plain", "NPM_TOKEN": "hunter3", "INDEX": "https://u:hunter4@a/plain"}) {
		t.Errorf("the arguments are %v", api.Args)
	}
	for id, want := range map[string]string{"key": "hunter1", "npm": "hunter2\n"} {
		if got, _ := api.Secrets[id].Reveal(); got != want {
			t.Errorf("the secret %s is %q", id, got)
		}
	}
}

func TestMissingDockerfileBecomesAVariable(t *testing.T) {
	r := convert(t, project(t, file("compose.yaml", "services: {web: {build: web}, worker: {build: web}}")))
	if main := string(r.Files[0].Data); r.Count(Value) != 1 || strings.Count(main, "var.web_image") != 2 {
		t.Errorf("want one variable for both images:\n%s", main)
	}
}

func TestDifferencesAreLosses(t *testing.T) {
	for _, keys := range []string{
		"tty: true",
		"ports: [80]",
		`ports: ["[::1]:81:80"]`,
		`ports: ["127.0.0.1:81:80", "192.0.2.1:81:80"]`,
		"restart: on-failure:3",
		"environment: {DNS: 127.0.0.11}",
		"command: ping host.docker.internal",
		"volumes: [./proxy/lb.cfg:/lb.cfg:ro]",
		"build: proxy",
		"build: {context: app, ssh: [default]}",
		"build: {context: app, no_cache: true}",
		"build: {context: app, dockerfile_inline: FROM scratch}",
		"build: {context: app, additional_contexts: {a: b}}",
		"build: https://git.example/app.git",
		"volumes: [.:/app]",
		"tmpfs: /a:nr_inodes=5",
		"tmpfs: /run\n    restart: always",
		"depends_on: {db: {condition: service_healthy}}\n  db: {image: db}",
		"volumes: [mem:/a]\n  b: {image: b, volumes: [mem:/a]}\nvolumes: {mem: {driver_opts: {type: tmpfs, device: tmpfs, o: 'size=8m,uid=5'}}}",
	} {
		r := convert(t, project(t, file("app/Dockerfile", ""), file("proxy/Dockerfile", ""), file("proxy/lb.cfg", "nameserver a 127.0.0.11:53"), file("compose.yaml", service+"    "+keys)))
		if load(t, r); r.Count(Lost) == 0 {
			t.Errorf("%s is not reported as a loss: %v", keys, r.Notes)
		}
	}
}

func TestOnePasswordNoteForAMount(t *testing.T) {
	r := convert(t, project(t, file("src/a.py", "password = one\ntoken = two\n"), file("src/b.py", "secret = three\n"), file("compose.yaml", service+"    volumes: [./src:/src:ro]")))
	if len(r.Notes) != 3 || !strings.Contains(r.Notes[2].Message, "3 such lines") {
		t.Error(r.Notes)
	}
}

func TestKeysOfExternalSecrets(t *testing.T) {
	for policy, want := range map[string][]string{"Replace": {"api_url"}, "Merge": {"api", "api_seed", "api_url"}} {
		r := convert(t, project(t, file("all.yaml", `apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata: {name: api}
spec: {data: [{secretKey: SEED}], dataFrom: [{extract: {key: a}}], target: {template: {mergePolicy: `+policy+`, data: {URL: a}}}}
---
{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {containers: [{name: a, image: a, envFrom: [{secretRef: {name: api}}]}]}}`)))
		var got []string
		for _, n := range r.Notes {
			if n.Kind == Value {
				got = append(got, n.Variable)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s asks for %s, want %s", policy, got, want)
		}
	}
}

func TestIngressClasses(t *testing.T) {
	ingress := func(class, host string) string {
		return "---\n{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: " + class + "}, spec: {ingressClassName: " + class +
			", rules: [{host: " + host + ", http: {paths: [{path: /, backend: {service: {name: a, port: {number: 80}}}}]}}]}}\n"
	}
	r := convert(t, project(t, file("all.yaml", ingress("kong", "a.example")+ingress("contour", "a.example")+ingress("staff", "b.example"))))
	if got := objects[*object.Ingress](load(t, r)); len(got) != 1 || got[0].Name != "kong" || r.Count(Lost) < 2 {
		t.Errorf("%s", r.Files[0].Data)
	}
}
