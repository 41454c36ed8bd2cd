//go:build unix

package buildcontext

import (
	"os"
	"testing"
)

// The checkouts have the settings that git uses on Windows, and the modes of a drive in WSL.
func TestOneCommitHasOneHash(t *testing.T) {
	for attributes, portable := range map[string]bool{"* text=auto eol=lf\n* berth-portable\n": true, "# * berth-portable\n": false} {
		original := application(t)
		put(t, original.Context, ".gitattributes", attributes)
		shell(t, original.Context, "git init -q; git add .; git -c user.name=a -c user.email=a@example.com commit -qm first")
		for name, checkout := range map[string]struct{ settings, then string }{
			"line endings":       {"-c core.autocrlf=true", ":"},
			"modes":              {"", "git config core.filemode false; chmod -R 777 ."},
			"no modes":           {"", "git config core.filemode false; chmod 644 src/run"},
			"links":              {"-c core.symlinks=false", ":"},
			"an empty directory": {"", "mkdir -p tmp/cache"},
		} {
			clone := imageIn(t.TempDir())
			shell(t, clone.Context, "git clone -q "+checkout.settings+" "+original.Context+" .; "+checkout.then)
			if same := sourceOf(t, clone).Tag == sourceOf(t, original).Tag; same != portable {
				t.Errorf("%s with %q: the hash is the same: %t", name, attributes, same)
			}
			if target, err := os.Readlink(copyOf(t, clone).Context + "/link"); portable && target != "src" {
				t.Errorf("%s: the builder gets no link: %v", name, err)
			}
		}
	}
}
