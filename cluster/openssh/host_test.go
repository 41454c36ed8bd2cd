package openssh

import (
	"strings"
	"testing"
)

func TestDestinations(t *testing.T) {
	for text, want := range map[string]string{
		"web_1":                  "-- web_1",
		"ops@a.example:2222":     "-l ops -p 2222 -- a.example",
		"ssh://kim@corp@a":       "-l kim@corp -- a",
		"ops@2001:db8::1":        "-l ops -- 2001:db8::1",
		"[2001:db8::1]":          "-- 2001:db8::1",
		"ops@[fe80::1%eth0]:220": "-l ops -p 220 -- fe80::1%eth0",
	} {
		host, err := ParseHost(text)
		if got := strings.Join(host.arguments(), " "); err != nil || got != want {
			t.Errorf("%s: got %q, %v; want %q", text, got, err, want)
		}
	}
	for _, text := range []string{
		"", "-v", "ops@-v", "-v@a", "a -v", "a;b", "$(a)@b", "a\nb", "fe80::1%`a`", "@a", "a:", "a:0", "a:65536", "a%h",
		"a SHA256:abc", "a ssh-ed25519 AAAA", "a ssh-rsa c3NoLXJzYQ==\n* ssh-rsa c3NoLXJzYQ==",
	} {
		if _, err := Via([]string{text}, ""); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}
