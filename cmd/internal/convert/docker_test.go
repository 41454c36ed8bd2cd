package convert

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

// TestBuildCommands lets a shell run the commands of the report, with functions in place of the programs.
func TestBuildCommands(t *testing.T) {
	r := convert(t, project(t, file("compose.yaml", `services:
  api:
    profiles: [extra]
    build:
      context: my api
      dockerfile: ci/Dockerfile
      target: runtime
      args: {TITLE: "it's $$(echo a)  *", LINES: "a\n\tb\\n", NPM_TOKEN: hunter2}
`)))
	if len(r.Notes) != 2 || r.Notes[1].Kind != Check {
		t.Fatal(r.Notes)
	}
	script := `NPM_TOKEN=own; docker() { printf '<%s>' "$@"; }; berth() { cat; docker "$@"; }; ` + strings.Join(r.Notes[1].Commands, "\n")
	got, err := exec.Command("sh", "-c", script).CombinedOutput()
	want := "<build><--tag><localhost/shop-api:latest><--file><my api/ci/Dockerfile><--target><runtime><--build-arg><TITLE=it's $(echo a)  *>" +
		"<--build-arg><LINES=a\n\tb\\n><--build-arg><NPM_TOKEN=own><my api><save><localhost/shop-api:latest><image><import><->"
	if err != nil || string(got) != want {
		t.Errorf("%s: %v\ngot  %q\nwant %q", script, err, got, want)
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
		"volumes: [.:/app]",
		"tmpfs: /a:nr_inodes=5",
		"tmpfs: /run\n    restart: always",
		"depends_on: {db: {condition: service_healthy}}\n  db: {image: db}",
		"volumes: [mem:/a]\n  b: {image: b, volumes: [mem:/a]}\nvolumes: {mem: {driver_opts: {type: tmpfs, device: tmpfs, o: 'size=8m,uid=5'}}}",
	} {
		r := convert(t, project(t, file("proxy/lb.cfg", "nameserver a 127.0.0.11:53"), file("compose.yaml", service+"    "+keys)))
		if load(t, r); r.Count(Lost) == 0 {
			t.Errorf("%s is not reported as a loss: %v", keys, r.Notes)
		}
	}
}

func TestOnePasswordNoteForAMount(t *testing.T) {
	r := convert(t, project(t, file("src/a.py", "password = one\ntoken = two\n"), file("src/b.py", "secret = three\n"), file("compose.yaml", service+"    volumes: [./src:/src:ro]")))
	if len(r.Notes) != 2 || !strings.Contains(r.Notes[1].Message, "3 such lines") {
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
