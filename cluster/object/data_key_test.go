package object

import (
	"strings"
	"testing"
)

func TestFilePaths(t *testing.T) {
	for path, want := range map[string]string{
		"conf.d/site one.conf": "", ".env": "", "größe/日本語": "", "getty@.service": "", "c++/a..b": "", "backup~": "",
		"": "empty", "/etc/x": "absolute", "../x": "leads out", "a/../b": "leads out", "a//b": `write "a/b"`, "./a": `write "a"`, "a/": `write "a"`,
		".": "the volume itself", "a\nb": "control character", "\xff": "UTF-8", strings.Repeat("x", 256): "at most", strings.Repeat("x/", 512) + "x": "at most",
	} {
		if got := wrongFilePath(path); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%q: %q, want %q", path, got, want)
		}
	}
}

// Releases of format 2 would refuse or ignore these values of fields that they know.
func TestLaterFormsOfFields(t *testing.T) {
	withVolume := func(v Volume) *PodTemplate { return &PodTemplate{Volumes: []Volume{v}} }
	for _, c := range []struct {
		value any
		later string
	}{
		{&ConfigMap{Meta: Meta{Kind: KindConfigMap}, Spec: ConfigMapSpec{Data: map[string]string{"a.conf": ""}}}, ""},
		{&ConfigMap{Meta: Meta{Kind: KindConfigMap}, Spec: ConfigMapSpec{Data: map[string]string{"a/b": ""}}}, "data (paths)"},
		{&SecretSpec{BinaryData: map[string]Sensitive{"a b": {}}}, "binary_data (paths)"},
		{&ContentSpec{Keys: map[string]Sensitive{"a/b": {}}}, "keys (paths)"},
		{withVolume(Volume{EmptyDir: &EmptyDir{}, Owner: ":1000", Mode: 0o2775}), ""},
		{withVolume(Volume{Size: 1}), ""},
		{withVolume(Volume{Size: 1, Owner: ":1000"}), "volumes.owner (persistent)"},
		{withVolume(Volume{Volume: "v", Mode: 0o2775}), "volumes.mode (persistent)"},
	} {
		if need := Needs(c.value); need.Format > 2 != (c.later != "") || c.later != "" && need.What != c.later {
			t.Errorf("%+v needs %+v, want %q", c.value, need, c.later)
		}
	}
}
