package convert

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/unicode/norm"
	"pgregory.net/rapid"

	"github.com/berthdev/berth/cluster/object"
)

// awkwardText generates texts of the pieces that have a meaning in HCL, YAML or Compose.
var awkwardText = rapid.Custom(func(t *rapid.T) string {
	pieces := []string{"$", "$$", "${", "%", "%{", "{", "}", "~", `"`, "'", `\`, "\n", "\n", "\r", "\t", " ", "  ", "EOT", "<<-EOT", "#", "*/", "a", "é", "e\u0301", "🚢",
		"\u2028", "\ufeff", "\x1b", "${self.name}", "${var.x}", "%{ if true }", "${secret.x.data.y}"}
	return strings.Join(rapid.SliceOfN(rapid.SampledFrom(pieces), 1, 12).Draw(t, "pieces"), "") + rapid.SampledFrom([]string{"", "\n"}).Draw(t, "end")
})

func quoted(s string) string {
	b, _ := json.Marshal(s)
	return string(b)
}

// TestTextStaysText converts awkward values, and finds them unchanged in the evaluated result. HCL normalizes
// strings to NFC, so a value that this changes has to be reported, or to be stored in another way.
func TestTextStaysText(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		text := awkwardText.Draw(rt, "text")
		doubled := quoted(strings.ReplaceAll(text, "$", "$$")) // both formats escape $ in this way
		same := func(r *Result, what, got, want string) {
			if strings.Contains(want, "${secret.") { // it is moved to a secret, whose value the node inserts as it is
				if strings.Contains(got, "${secret.x") {
					rt.Errorf("%s is %q, which the node would take for a reference", what, got)
				}
			} else if got != want && (norm.NFC.IsNormalString(want) || !slices.ContainsFunc(r.Notes, func(n Note) bool { return strings.Contains(n.Message, "NFC") })) {
				rt.Errorf("%s is %q, want %q\n%s", what, got, want, r.Files[0].Data)
			}
		}

		r := convert(t, project(t, file("a.json", `{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": {"key": `+quoted(text)+`}}
			{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "a"}, "stringData": {"key": `+quoted(text)+`}}
			{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"}, `+quoted(text)+`: 1,
				"spec": {"containers": [{"name": "a", "image": "a", "args": [`+doubled+`, `+doubled+`], "env": [{"name": "A", "value": `+doubled+`}]}]}}`)))
		cfg := load(t, r)
		c := objects[*object.Pod](cfg)[0].Spec.Pod.Containers[0]
		for _, got := range append(c.Args, string(c.Env["A"])) {
			same(r, "a value of the container", got, text)
		}
		if len(c.Placeholders) > 0 {
			rt.Errorf("the node would replace a part of %q", text)
		}
		if got := objects[*object.ConfigMap](cfg)[0].Spec.Data["key"]; got != text {
			rt.Errorf("the config map has %q, want %q", got, text)
		}
		secret := objects[*object.Secret](cfg)[0].Spec
		got, _ := secret.Data["key"].Reveal()
		if encoded, _ := secret.BinaryData["key"].Reveal(); encoded != "" {
			b, _ := object.Binary(encoded).Bytes()
			got = string(b)
		}
		if got != text {
			rt.Errorf("the secret has %q, want %q", got, text)
		}

		around := quoted(strings.ReplaceAll(text, "$", "$$") + "${V:-v}" + strings.ReplaceAll(text, "$", "$$"))
		r = convert(t, project(t, file("compose.yaml", `{"services": {"a": {"image": "a", "command": [`+doubled+`], "environment": {"A": `+around+`}}}}`)))
		c = objects[*object.Deployment](load(t, r))[0].Spec.Pod.Containers[0]
		same(r, "the argument", c.Args[0], text)
		same(r, "the variable", string(c.Env["A"]), text+"v"+text)
	})
}
