package object

import (
	"strings"
	"testing"
)

func TestHideCredentials(t *testing.T) {
	for text, want := range map[string]string{
		`Get "https://s3.example/b?X-Amz-Signature=ab&a=1": EOF`: `Get "https://s3.example/b?…": EOF`,
		"'https://a:b@git.example/r?sv=1&sig=a%2B': 403":         "'https://…@git.example/r?…': 403",
		"https://git.example/r?ref=signed-keys":                  "https://git.example/r?ref=signed-keys",
		"git::https://ci:pass@example.com/a.git?ref=v1":          "git::https://…@example.com/a.git?ref=v1",
		"https://token@example.com, http://u:p@ss@h/ more":       "https://…@example.com, http://…@h/ more",
		"ssh://git@example.com/a.git":                            "ssh://git@example.com/a.git",
		"git::ssh://git:pass@example.com/a.git":                  "git::ssh://…@example.com/a.git",
		"https://example.com/@scope/a:b@c":                       "https://example.com/@scope/a:b@c",
		"ann@example.com":                                        "ann@example.com",
	} {
		if got := HideCredentials(text); got != want {
			t.Errorf("%s becomes %s", text, got)
		}
	}
	if got := MaskCredentials(`source = "https://a:b@h/x"`); got != `source = "https://***@h/x"` {
		t.Error(got)
	}
	c := &Ingress{Meta: Meta{Kind: KindIngress, Namespace: "default", Name: "https://ann:pass@h"}}
	for _, d := range Validate(c) {
		if strings.Contains(d.Detail+d.Summary+d.Path, "pass") {
			t.Error(d.Detail)
		}
	}
}
