package machine

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

func TestNeedrestartExemption(t *testing.T) {
	dir := needrestartSettings(filepath.Join(t.TempDir(), "needrestart", "conf.d"))
	expect := func(change func() error, path string, want []byte) {
		t.Helper()
		if err := change(); err != nil {
			t.Fatal(err)
		}
		if got, _ := os.ReadFile(path); !bytes.Equal(got, want) {
			t.Errorf("%s has %q, want %q", path, got, want)
		}
	}
	expect(dir.exemptNode, dir.own(), needrestartExemption)

	edited := []byte("# edited\n")
	os.WriteFile(dir.own(), edited, 0o644)
	expect(dir.exemptNode, dir.own(), edited)
	expect(dir.forgetNode, dir.own(), nil)

	os.WriteFile(dir.packaged(), needrestartExemption, 0o644)
	expect(dir.exemptNode, dir.own(), nil)
	expect(dir.forgetNode, dir.packaged(), needrestartExemption)
}
