package convert

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl"
)

func git(t *testing.T, dir string, args ...string) string {
	t.Helper()
	out, err := exec.Command("git", append([]string{"-C", dir}, args...)...).CombinedOutput()
	if err != nil {
		t.Fatalf("git %s: %v\n%s", args, err, out)
	}
	return string(out)
}

// evaluated returns all values of a configuration as one text.
func evaluated(cfg *hcl.Configuration) string {
	text, _ := json.Marshal(cfg.Objects)
	for _, s := range objects[*object.Secret](cfg) {
		for _, value := range s.Spec.Data {
			plain, _ := value.Reveal()
			text = append(text, " "+plain...)
		}
	}
	return string(text)
}

// TestPrivateValuesStayOutOfGit makes the first file of each project private in three ways, and asks git what
// it would commit of the result. Every private value contains "hush" or 4711.
func TestPrivateValuesStayOutOfGit(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("git is not installed")
	}
	compose := func(keys string) txtar.File { return file("compose.yaml", service+keys) }
	for name, c := range map[string]struct {
		files    []txtar.File
		want     []string // in the evaluated result
		withheld bool
	}{
		"env_file": {files: []txtar.File{file("web.env", "HOOK=https://a.example/hush1\nURL='pg://a:hush$2@db'\nBOTH=hush3/${HOOK}\n"), compose("    env_file: web.env\n")},
			want: []string{"pg://a:hush$2@db", "hush3/https://a.example/hush1"}},
		"interpolation": {files: []txtar.File{file(".env", "A=hush1\nWORDS=hush2 hush3\nN=4711\nMEM=4711m\nCOMPOSE_PROJECT_NAME=hush4\n"), file("hush1/a.conf", "a"),
			file("web.env", "B=\"x\n${A}\"\nA\n"), compose(`    env_file: web.env
    environment: {C: "${UNSET:-${A}}", P: "${COMPOSE_PROJECT_NAME}"}
    command: run ${WORDS}
    container_name: ${A}
    mem_limit: ${MEM}
    ports: ["${N}:${N}"]
    extra_hosts: ["${A}:192.0.2.1"]
    build: {context: ., target: "${A}", args: [A]}
    volumes: ["./${A}:/conf", "data:/${A}"]
    deploy: {placement: {constraints: ["node.labels.rack == ${A}"]}}
    labels: ["traefik.http.routers.${A}.rule=PathPrefix(` + "`/${A}`" + `)"]
volumes: {data: {}}
`)}, want: []string{`x\nhush1`, `"hush2","hush3"`, `"C":"hush1"`, `"P":"hush4"`, "4711"}},
		"repeated values": {files: []txtar.File{file(".env", "A=hush1\nB=hush2\nC=hush3\nD=hush4\n"), compose(`    hostname: ${A}
    container_name: ${B}
  api: {build: ., image: "api:${C}", volumes: ["/srv/${D}:/a"], networks: {default: {aliases: ["${A}"]}}}
`)}, want: []string{`"aliases":["hush2","hush1"]`}},
		"override": {files: []txtar.File{file("compose.override.yaml", `services:
  web:
    image: hush1
    environment: [A=hush2, "B=${B:-hush3}", "C=${B:+hush4}"]
    command: run hush5
    ports: ["4711:80"]
    configs: [site]
configs: {site: {content: hush6}}
`), compose("")}, want: []string{"hush1", `"A":"hush2"`, `"B":"hush3"`, "hush5", "hush6", "4711"}},
		"mount":        {files: []txtar.File{file("conf/local.ini", "hush1"), file("conf/a.ini", "a"), compose("    volumes: [./conf:/conf]\n")}, want: []string{"hush1"}},
		"config map":   {files: []txtar.File{file("local.yaml", `{apiVersion: v1, kind: ConfigMap, metadata: {name: local, annotations: {a: hush1}}, data: {a: "hush2\n\nb"}}`), file("all.yaml", manifest)}, want: []string{"hush1", "hush2"}},
		"workload":     {files: []txtar.File{file("pod.yaml", `{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {containers: [{name: a, image: hush1}]}}`)}, want: []string{"hush1"}, withheld: true},
		"Compose file": {files: []txtar.File{compose("    command: ['${A:-hush1}']\n")}, want: []string{"hush1"}, withheld: true},
	} {
		for _, way := range []string{"mode", "ignored", "ignored without a repository"} {
			t.Run(name+"/"+way, func(t *testing.T) {
				dir, out := project(t, c.files...), t.TempDir()
				switch way {
				case "mode":
					os.Chmod(filepath.Join(dir, c.files[0].Name), 0o600)
				case "ignored":
					git(t, filepath.Dir(dir), "init")
					fallthrough
				default:
					os.WriteFile(filepath.Join(dir, "../.gitignore"), []byte("**/"+c.files[0].Name), 0o644)
				}
				r := convert(t, dir)
				if _, err := r.Write(out, false); err != nil {
					t.Fatal(err)
				}
				git(t, out, "init")
				tracked := strings.Fields(git(t, out, "ls-files", "--others", "--exclude-standard"))
				for _, name := range tracked {
					data, _ := os.ReadFile(filepath.Join(out, name))
					if text := name + "\n" + string(data); strings.Contains(text, "hush") || strings.Contains(text, "4711") {
						t.Errorf("git would track %s", text)
					}
				}
				if slices.Contains(tracked, "main.hcl") == c.withheld {
					t.Errorf("git would track %s", tracked)
				}
				wantAll(t, evaluated(load(t, r)), c.want...)
			})
		}
	}
}

func wantAll(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%s is not in %s", part, text)
		}
	}
}

func TestEqualSecretsStaySeparate(t *testing.T) {
	r := convert(t, project(t, file("web.env", "MAIL_PASSWORD=initial\n"),
		file("compose.yaml", service+"    env_file: web.env\n    environment: {ROOT_PASSWORD: initial, SESSION_SECRET: initial}\n")))
	if got := evaluated(load(t, r, hcl.VarArgument{Assignment: "root_password=rotated"})); strings.Count(got, "initial") != 2 || strings.Count(got, "rotated") != 1 {
		t.Error(got)
	}
}

func TestReferencesInEnvironmentFiles(t *testing.T) {
	const lines = "DB_PASSWORD=initial\nexport URL=\"pg://web:${DB_PASSWORD}@db\" # comment\nRAW='${DB_PASSWORD}'\nA=${B:-a}\nB=${A}\n"
	for _, c := range [][3]string{
		{".env", `environment: {URL: "${URL}", B: "${B}"}`, "pg://web:${secret.db.data.password}@db"},
		{".env", "env_file: .env", "pg://web:rotated@db"},
		{"web.env", "env_file: web.env", "pg://web:rotated@db"},
	} {
		r := convert(t, project(t, file(c[0], lines), file("compose.yaml", service+"    "+c[1])))
		got := evaluated(load(t, r, hcl.VarArgument{Assignment: "db_password=rotated"}))
		if wantAll(t, got, c[2], `"B":"a"`); strings.Contains(got, "initial") {
			t.Errorf("%s keeps the old password: %s", c[1], got)
		}
	}
}

func TestOnlyPublicRoutesAreEnabled(t *testing.T) {
	for _, c := range []struct {
		proxy, entry string
		want         int
	}{
		{`command: [--entrypoints.a.address=:80], ports: ["80:80"]`, "a", 1},
		{`command: --entryPoints.internal.address :8000, ports: ["80:8000"]`, "internal", 1},
		{`ports: ["80:80"]`, "", 1},
		{`command: [--entrypoints.a.address=:80, --entrypoints.web.address=:90], ports: ["80:80", "127.0.0.1:90:90"]`, "web", 0},
		{`command: [--entrypoints.a.address=:80, --entrypoints.b.address=:90, --entrypoints.b.asDefault], ports: ["80:80"]`, "", 0},
		{`command: [--entrypoints.a.address=127.0.0.1:80], network_mode: host`, "a", 0},
		{`ports: ["80:80"]`, "unknown", 0},
		{`ports: ["[::1]:80:80"]`, "", 0},
	} {
		r := convert(t, project(t, file(".env", "BASE=wiki"), file("compose.yaml", service+"    expose: [80]\n    labels:\n      traefik.http.routers.a.rule: PathPrefix(`/${BASE}/`)\n"+
			"      traefik.http.routers.a.entrypoints: '"+c.entry+"'\n  proxy: {image: traefik, volumes: [/run/docker.sock:/run/docker.sock], "+c.proxy+"}")))
		if cfg := load(t, r); len(objects[*object.Ingress](cfg)) != c.want || r.Count(Lost) != 1-c.want || strings.Count(evaluated(cfg), `"/wiki"`) != c.want {
			t.Errorf("%s: want %d ingresses:\n%s", c.proxy, c.want, r.Files[0].Data)
		}
	}
}
