package access

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/seal"
)

func TestReencryptingKeepsOtherBytes(t *testing.T) {
	ring, err := seal.Generate("")
	if err != nil {
		t.Fatal(err)
	}
	key := ring.PublicKey()
	old, _ := key.Encrypt([]byte("hunter2"), []string{"pr-*"}, []string{"secret.db"})
	next, _ := key.Encrypt([]byte("hunter2"), []string{"pr-*"}, []string{"secret.db"})
	wrap := func(c, with string) string { return c[:15] + with + c[15:100] + with + c[100:] }
	wide := func(text string) string { return strings.Join(strings.Split(text, ""), "\x00") }
	for name, file := range map[string]func(string) string{
		"alone":          func(c string) string { return c },
		"in a URL":       func(c string) string { return "\uFEFF# ü\r\nurl = \"db://a:" + c + "abc@db\"\n" },
		"heredoc":        func(c string) string { return "p = <<E\r\n  " + wrap(c, "\r\n\t\u00a0") + "\r\nE" },
		"JSON":           func(c string) string { return `{"p": "` + wrap(c, `\r\n`) + `\n"}` },
		"continued YAML": func(c string) string { return `p: "` + wrap(c, "\\\n  ") + `"` },
		"Latin-1":        func(c string) string { return "# \xfc\xe4\r" + c },
		"UTF-16LE":       func(c string) string { return "\xff\xfe" + wide(wrap(c, "\r\n")) + "\x00" },
		"UTF-16BE":       func(c string) string { return "\xfe\xff\x01\x41\x00" + wide(wrap(c, `\n`)) },
	} {
		f := scanSecretFile(name, []byte(file(old)), key)
		if f == nil || len(f.ciphertexts) != 1 || f.ciphertexts[0].Text != old || len(f.damaged) > 0 {
			t.Errorf("%s: found %+v", name, f)
		} else if f.overwrite(f.ciphertexts[0].Start, next); string(f.updated) != file(next) {
			t.Errorf("%s: got %q", name, f.updated)
		}
	}
	if f := scanSecretFile("archive", []byte("PK\x03\x04\x00\xff"+old), key); f != nil {
		t.Error("a binary file would be changed")
	}
}

func TestLargeFilesAreNotSearched(t *testing.T) {
	dir := t.TempDir()
	large := filepath.Join(dir, "large")
	os.WriteFile(large, nil, 0o600)
	if err := os.Truncate(large, maxSecretFile+1); err != nil {
		t.Fatal(err)
	}
	if _, err := readSecretFiles(dir, []string{"large"}, seal.PublicKey{}); err == nil || !strings.Contains(err.Error(), "at most 64 MiB") {
		t.Errorf("a named file: %v", err)
	}
	if _, err := readSecretFiles(dir, nil, seal.PublicKey{}); err != nil {
		t.Errorf("its directory: %v", err)
	}
}
