package envfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/textfile"
)

func read(t *testing.T, text string) (map[string]string, error) {
	path := filepath.Join(t.TempDir(), ".env")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return Read(path)
}

func TestValues(t *testing.T) {
	utf16 := string(textfile.Encode([]byte("A=é\n"), []byte("\xff\xfe")))
	for text, want := range map[string]string{
		"\ufeff# it's B=\"\r\n\r\nexport A = x # why\r\n": "x",
		utf16:                   "é",
		"B=1\rA=x#y\r":          "x#y",
		"A='a$b$$'":             "a$b$$",
		"A=\"a\n\\\"b\"\nB=1":   "a\n\"b",
		"B=1\nA=${B}${HOME:-2}": "12",
	} {
		if values, err := read(t, text); err != nil || values["A"] != want {
			t.Errorf("%q: got %q, %v", text, values, err)
		}
	}
}

func TestRefusals(t *testing.T) {
	for text, want := range map[string]string{
		"B=1\nA=a$hidden":      "line 2",
		"A=a$$hidden":          "line 1",
		"B='1\n2'\nA=\"hidden": "line 3",
		"hidden":               "line 1",
		"a.b=hidden":           "line 1",
		"A=1\n" + strings.Repeat("A=$A$A\n", 100): "line 19",
		strings.Repeat("#", maxSize+1):            "256 KiB",
	} {
		if _, err := read(t, text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hidden") {
			t.Errorf("%.40q: got %v, want %s", text, err, want)
		}
	}
}
