package convert

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/rogpeppe/go-internal/txtar"
	"go.yaml.in/yaml/v3"
	"pgregory.net/rapid"

	"github.com/berthdev/berth/cluster/yamlfile"
)

const (
	service  = "services:\n  web:\n    image: nginx\n"
	manifest = "apiVersion: v1\nkind: Pod\nmetadata:\n  name: web\nspec:\n  containers:\n    - {name: web, image: nginx}\n"
)

// TestEncodings saves every file of a project as editors and shells do. The result must be the same.
func TestEncodings(t *testing.T) {
	crlf := func(s string) string { return strings.ReplaceAll(s, "\n", "\r\n") }
	utf16In := func(order binary.AppendByteOrder) func(string) string {
		return func(s string) string {
			var out []byte
			for _, unit := range utf16.Encode([]rune("\ufeff" + crlf(s))) {
				out = order.AppendUint16(out, unit)
			}
			return string(out)
		}
	}
	projects := [][]txtar.File{
		{file("a.yaml", "---\n---\n"+manifest+"      \n  hostname: größe\n---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata:\n  a: |\n    one\n    two\n---\n")},
		{
			file("compose.yaml", "include: [more/more.yaml]\n"+service+"    extends: {file: base.yaml, service: base}\n    env_file: web.env\n    user: ${NAME}\n"),
			file("base.yaml", "services:\n  base:\n    command:\n      - |\n        größe\n        two\n"),
			file("more/more.yaml", "services:\n  more: {image: more}\n"), file(".env", "NAME=web\n"), file("web.env", "A=größe\nB=2\n"),
		},
	}
	for name, save := range map[string]func(string) string{
		"CRLF": crlf, "byte order mark": func(s string) string { return "\ufeff" + s },
		"UTF-16LE": utf16In(binary.LittleEndian), "UTF-16BE": utf16In(binary.BigEndian),
	} {
		for _, files := range projects {
			var saved []txtar.File
			for _, f := range files {
				saved = append(saved, file(f.Name, save(string(f.Data))))
			}
			if got, want := convert(t, project(t, saved...)), convert(t, project(t, files...)); !reflect.DeepEqual(got, want) {
				t.Errorf("%s of %s gives:\n%s\nwant:\n%s", name, files[0].Name, got.Files[0].Data, want.Files[0].Data)
			}
		}
	}
}

func TestMistakes(t *testing.T) {
	laughs := "x-0: &a0 [a, a, a, a, a, a, a, a, a]\n"
	for i := 1; i < 30; i++ {
		laughs += fmt.Sprintf("x-%d: &a%[1]d [%s]\n", i, strings.Repeat(fmt.Sprintf("*a%d, ", i-1), 9))
	}
	compose := func(text string) []txtar.File { return []txtar.File{file("compose.yaml", text)} }
	manifests := func(text string) []txtar.File { return []txtar.File{file("a.yaml", text)} }
	for _, c := range []struct {
		files []txtar.File
		want  string // FILE:LINE: SUMMARY: a part of the detail
	}{
		{compose("services:\n\tweb:\n\t\timage: nginx\n"), "compose.yaml:2: Invalid YAML: indented with a tab"},
		{compose(service + "    image: other\n"), "compose.yaml:4: Duplicate key: line 3 already"},
		{compose(service + "    image: nginx\n"), "compose.yaml:4: Duplicate key: line 3 already"},
		{manifests(manifest + "spec: {}\n"), "a.yaml:8: Duplicate key: line 5 already"},
		{compose(laughs + service), "compose.yaml:6: Invalid YAML: aliases stand for too much"},
		{compose("x: &a [*a]\n" + service), "compose.yaml:1: Invalid YAML: contains itself"},
		{compose("services:\n  a: {extends: b}\n  b: {extends: a}\n"), "compose.yaml:2: Cycle of extends: a extends b extends a"},
		{append(compose("services:\n  a:\n    extends: {file: b.yaml, service: b}\n"), file("b.yaml", "services:\n  b:\n    extends: {file: compose.yaml, service: a}\n")),
			"compose.yaml:3: Cycle of extends: a extends b extends a"},
		{append(compose(service+"    extends: {file: b.yaml, service: b}\n"), file("b.yaml", "services:\n\tb: {}\n")), "b.yaml:2: Invalid YAML: tab"},
		{compose("include: [compose.yaml]\n" + service), "compose.yaml:0: Invalid Compose file: include cycle"},
		{compose("include: [oci://registry.example/app]\n"), "compose.yaml:1: Missing file: downloads nothing"},
		{compose("services:\n  a: {image: a, depends_on: [b]}\n  b: {image: b, depends_on: [a]}\n"), "compose.yaml:2: Cycle of dependencies: depends on itself"},
		{compose(service + "    depends_on: [db]\n"), "compose.yaml:4: Unknown service: depends on db"},
		{compose(service + "    enviroment: {A: b}\n"), "compose.yaml:4: Invalid Compose file: no key services.web.enviroment"},
		{compose(service + "    ports:\n      - 80:80\n      - 80:http\n"), "compose.yaml:6: Invalid Compose file: http"},
		{compose(service + "    command: echo ${1}\n"), "compose.yaml:4: Invalid interpolation: Write $$"},
		{compose("services:\n  web: {ports: [80]}\n"), "compose.yaml:2: Missing image: overrides another"},
		{append(compose(service), file(".env", "A=1\nB='hunter2\n")), ".env:3: Invalid environment file: NAME=VALUE"},
		{compose("name: \xe9\n" + service), "compose.yaml:1: Invalid encoding: UTF-8"},
		{compose(service + "    secrets: [{target: null}]\n"), "compose.yaml:4: Invalid Compose file: services.web.secrets"},
		{compose(""), "compose.yaml:0: Empty input: no content"},
		{compose("web:\n  image: nginx\n"), "compose.yaml:1: Unknown format: the key services"},
		{manifests(strings.Replace(manifest, "name: web", "name: {{ .Release.Name }}", 1)), "a.yaml:4: Unrendered Helm template: helm template"},
		{manifests("{{- if .Values.enabled }}\n" + manifest + "{{- end }}\n"), "a.yaml:1: Unrendered Helm template: helm template"},
		{manifests(strings.Replace(manifest, "nginx", `"{{ .Values.image }}"`, 1)), "a.yaml:7: Unrendered Helm template: helm template"},
		{append(manifests(manifest), file("Chart.yaml", "name: a\n")), "shop/Chart.yaml:0: Unrendered Helm template: helm template"},
		{append(manifests(manifest), file("kustomization.yaml", "resources: [a.yaml]\n")), "kustomization.yaml:0: Unrendered kustomization: kustomize build"},
		{manifests(manifest + "---\nNOTES: enjoy\n"), "a.yaml:9: Not a Kubernetes object: apiVersion and kind"},
		{manifests("apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: a}\nspec: {replicas: 2}\n"), "a.yaml:1: Missing containers: patch"},
		{append(manifests(manifest), file("stack.yaml", service)), "a.yaml:1: Two formats: stack.yaml"},
		{[]txtar.File{file("a.yaml", service), file("b.yaml", service)}, "b.yaml:1: Several Compose files: berth convert a.yaml b.yaml"},
		{[]txtar.File{file("README.md", "")}, ":0: Nothing to convert: no Compose file"},
	} {
		_, diags := Convert(t.Context(), Options{Paths: []string{project(t, c.files...)}})
		if len(diags) != 1 {
			t.Errorf("want one error %s, got %v", c.want, diags)
			continue
		}
		d, at := diags[0], diags[0].Path+":0"
		if d.Range != nil {
			at = fmt.Sprintf("%s:%d", d.Range.File, d.Range.Start.Line)
		}
		detail, ok := strings.CutPrefix(c.want, filepath.ToSlash(at)+": "+d.Summary+": ")
		if !ok || !strings.Contains(d.Detail, detail) || strings.Contains(d.Detail+d.Snippet, "hunter2") {
			t.Errorf("got %s: %s: %s\nwant %s", at, d.Summary, d.Detail, c.want)
		}
	}
}

// TestNoKeyIsDroppedSilently adds an unknown key to each mapping of the example manifests in turn. The report
// must change, unless the key is in a part that is ignored or reported as a whole.
func TestNoKeyIsDroppedSilently(t *testing.T) {
	a, err := txtar.ParseFile("testdata/kubernetes-workloads.txtar")
	if err != nil {
		t.Fatal(err)
	}
	text := string(a.Files[0].Data)
	before := convert(t, project(t, a.Files[0]))
	var silent []string
	for i := range text {
		if text[i] != '{' || strings.ContainsAny(text[i-1:i], `$%'`) || text[i+1] == '"' {
			continue
		}
		changed := file(a.Files[0].Name, text[:i+1]+"unknown: 1, "+text[i+1:])
		if after, _ := Convert(t.Context(), Options{Paths: []string{project(t, changed)}}); reflect.DeepEqual(after, before) {
			silent = append(silent, strings.Trim(text[strings.LastIndexAny(text[:i-1], " \n{")+1:i], ": ["))
		}
	}
	// These are the workload's own selector, parts that are lost, and objects that are left out.
	const want = "selector matchLabels fieldRef fieldRef valueFrom fieldRef resourceFieldRef postStart exec - csi csi metadata spec metadata metadata annotations spec metadata spec template"
	if got := strings.Join(strings.Fields(strings.Join(silent, " ")), " "); got != want {
		t.Errorf("an unknown key has no effect in:\n%s\nwant only in:\n%s", got, want)
	}
}

// TestValuesOfTheWrongShape replaces values of the examples by others. The result is an error or a configuration
// in valid syntax.
func TestValuesOfTheWrongShape(t *testing.T) {
	names, _ := filepath.Glob("testdata/*.txtar")
	names = slices.DeleteFunc(names, func(name string) bool { return strings.Contains(name, "export") }) // it is JSON
	others := []string{"null", "{}", "[]", "[null]", "[{}]", "{a: b}", `""`, "-1", "1e99", "true", "a:b", "/", `"\0"`, "${UNSET}", "${UNSET:-}", `"$(A) $$"`}
	rapid.Check(t, func(rt *rapid.T) {
		a, err := txtar.ParseFile(rapid.SampledFrom(names).Draw(rt, "example"))
		if err != nil {
			rt.Fatal(err)
		}
		files := slices.DeleteFunc(a.Files, func(f txtar.File) bool { return strings.HasPrefix(f.Name, "want/") })
		main := &files[slices.IndexFunc(files, func(f txtar.File) bool { return isYAMLName(f.Name) })]
		parsed, _ := yamlfile.Parse(main.Data, yamlfile.Options{AliasValues: 1000, Repetitions: true})
		var values []*yaml.Node
		var collect func(*yaml.Node)
		collect = func(n *yaml.Node) {
			for i, c := range n.Content {
				if n.Kind == yaml.SequenceNode || i%2 == 1 {
					values = append(values, c)
				}
				collect(c)
			}
		}
		for _, doc := range parsed.Documents {
			collect(doc)
		}
		for range rapid.IntRange(1, 3).Draw(rt, "changes") {
			var other yaml.Node
			yaml.Unmarshal([]byte(rapid.SampledFrom(others).Draw(rt, "value")), &other)
			*values[rapid.Uint32().Draw(rt, "place")*2654435761%uint32(len(values))] = *other.Content[0] // rapid prefers small numbers
		}
		main.Data = nil
		for _, doc := range parsed.Documents {
			text, _ := yaml.Marshal(doc)
			main.Data = append(append(main.Data, "---\n"...), text...)
		}
		rt.Logf("%s", main.Data)
		if r, _ := Convert(t.Context(), Options{Paths: []string{project(t, files...)}}); r != nil {
			checkFormatted(rt, r)
		}
	})
}

// FuzzConvert requires an error with a cause, or files that are valid HCL syntax and stay in their directory.
func FuzzConvert(f *testing.F) {
	names, _ := filepath.Glob("testdata/*.txtar")
	for _, name := range names {
		a, err := txtar.ParseFile(name)
		if err != nil {
			f.Fatal(err)
		}
		for _, x := range a.Files {
			if !strings.HasPrefix(x.Name, "want/") && isYAMLName(x.Name) {
				for doc := range bytes.SplitSeq(x.Data, []byte("\n---\n")) {
					f.Add(doc)
				}
			}
		}
	}
	dir := filepath.Join(f.TempDir(), "empty")
	if err := os.Mkdir(dir, 0o755); err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		r, diags := Convert(t.Context(), Options{Paths: []string{"-"}, Dir: dir, Stdin: bytes.NewReader(text), Out: "a"})
		if r == nil {
			if len(diags) != 1 || diags[0].Detail == "" {
				t.Fatalf("want one error about the input, got %v", diags)
			}
			return
		}
		for _, x := range r.Files {
			if !filepath.IsLocal(x.Path) {
				t.Errorf("the file %q is outside the directory", x.Path)
			}
		}
		checkFormatted(t, r)
	})
}
