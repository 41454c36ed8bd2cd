package clusters

import (
	"slices"
	"testing"

	"github.com/berthdev/berth/cmd/internal/e2e"
)

// floatingImage stands in for the image that the module floating-address builds.
const floatingImage = "lab.test/floating-address:1"

// floatingArchive returns the path of an archive of floatingImage, which it makes from the packages of Debian 13.
func floatingArchive(t *testing.T, packages ...string) string {
	t.Helper()
	run := []string{"go", "run", "./examples/database/image", "-suite", "trixie", "-tag", floatingImage}
	base := []string{"bash", "coreutils", "grep", "libc-bin", "sed", "util-linux"}
	installed := []string{"keepalived", "libperl5.40", "iproute2", "iptables", "curl"}
	return once(t, e2e.Root, slices.Concat(run, base, installed, packages)...)
}
