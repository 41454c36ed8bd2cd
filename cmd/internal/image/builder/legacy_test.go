package builder

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestFailureOfLegacyBuilderNamesBuildx(t *testing.T) {
	for name, c := range map[string]struct {
		failing  string // the subcommands of docker that fail, as a shell pattern
		platform string
		wantHint bool
	}{
		"the build fails":                {failing: "buildx|build", wantHint: true},
		"the build for a platform fails": {failing: "buildx|build", platform: "linux/arm64", wantHint: true},
		"the export fails":               {failing: "buildx|save", platform: "linux/arm64", wantHint: true},
		"buildx is installed":            {failing: "build"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			t.Setenv("PATH", dir)
			os.WriteFile(filepath.Join(dir, docker), []byte("#!/bin/sh\ncase $1 in "+c.failing+") exit 1 ;; esac\necho 29.0.0\n"), 0o755)
			os.WriteFile(filepath.Join(dir, "Dockerfile"), []byte("FROM scratch\n"), 0o600)
			b, err := Find(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			image, err := b.Build(t.Context(), Request{Ref: "web:1", Context: dir, Dockerfile: filepath.Join(dir, "Dockerfile"), Platforms: []string{c.platform}})
			if err == nil {
				defer image.Close()
				_, err = image.Open(t.Context(), nil)
			}
			if err == nil || !strings.Contains(err.Error(), "failed") {
				t.Fatalf("got the error %v, want that of Docker", err)
			}
			e, ok := errors.AsType[*object.Error](err)
			if hasHint := ok && strings.Contains(e.Hint, "buildx"); hasHint != c.wantHint {
				t.Errorf("the error %q names the plugin: %t, want %t", err, hasHint, c.wantHint)
			}
		})
	}
}
