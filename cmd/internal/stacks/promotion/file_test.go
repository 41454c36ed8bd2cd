package promotion

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"
)

var (
	digestA = "sha256:" + strings.Repeat("a", 64)
	digestB = "sha256:" + strings.Repeat("b", 64)
)

func readText(t *testing.T, text string) (map[string]string, error) {
	t.Helper()
	name := filepath.Join(t.TempDir(), "images.json")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return ReadFile(name)
}

func TestFilesAsEditorsSaveThem(t *testing.T) {
	want := map[string]string{"shop/web:1": digestA, "localhost:5000/db": digestB}
	var written bytes.Buffer
	if err := Write(&written, want); err != nil {
		t.Fatal(err)
	}
	var wide []byte
	for _, u := range utf16.Encode([]rune("\ufeff" + written.String())) {
		wide = append(wide, byte(u), byte(u>>8))
	}
	for name, text := range map[string]string{
		"as written":   written.String(),
		"BOM and CRLF": "\ufeff" + strings.ReplaceAll(written.String(), "\n", "\r\n"),
		"UTF-16":       string(wide),
	} {
		if got, err := readText(t, text); err != nil || !maps.Equal(got, want) {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
}

func TestInvalidFiles(t *testing.T) {
	entry := `"web:1": "` + digestA + `"`
	for _, c := range []struct{ text, want string }{
		{"\n", "it is empty"},
		{`{"images": {}}`, "it lists no images"},
		{`{` + entry + `}`, "does not have the form"},
		{`{"images": ["web:1"]}`, "does not have the form"},
		{`{"images": {` + entry + `}, "more": 1}`, `unknown field "more"`},
		{`{"images": {` + entry + `, ` + entry + `}}`, `"web:1" is listed twice`},
		{`{"images": {` + entry + `}} {}`, "line 1"},
		{"{\"images\": {\n<<<<<<< HEAD\n" + entry + "}}", "line 2"},
		{`{"images": {"web:1": 1}}`, "is not a string"},
		{`{"images": {"web:1": "sha256:abc"}}`, `the digest of web:1 is "sha256:abc"`},
		{`{"images": {"web@` + digestA + `": "` + digestA + `"}}`, "is not an image reference"},
		{`{"images": {"web\u001b[2J": "` + digestA + `"}}`, `"web\x1b[2J" is not an image reference`},
		{strings.Repeat(" ", maxFileSize+1), "it is larger than"},
	} {
		if _, err := readText(t, c.text); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.60q: got %v, want %q", c.text, err, c.want)
		}
	}
	if _, err := ReadFile(t.TempDir()); err == nil || !strings.Contains(err.Error(), "directory") {
		t.Errorf("a directory: got %v", err)
	}
}
