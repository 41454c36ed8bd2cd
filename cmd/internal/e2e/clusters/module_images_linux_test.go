package clusters

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/berthdev/berth/cmd/internal/e2e"
)

// These images stand in for those that the modules postgresql and floating-address build.
const (
	patroniImage  = "lab.test/patroni:17"
	floatingImage = "lab.test/floating-address:1"
)

var patroniPackages = []string{"patroni", "python3-etcd", "etcd-server", "pgbackrest", "postgresql-17-cron", "postgresql-17-pgvector"}

func patroniArchive(t *testing.T) string {
	t.Helper()
	return officialPostgres17.archive(t, patroniImage, patroniPackages...)
}

func floatingArchive(t *testing.T, packages ...string) string {
	t.Helper()
	installed := []string{"keepalived", "libperl5.40", "iproute2", "iptables", "curl"}
	return officialDebian.archive(t, floatingImage, slices.Concat(installed, packages)...)
}

// debian13Archive returns the path of an image archive with some packages. It is cached beside the lab's systems.
func debian13Archive(t *testing.T, tag string, packages ...string) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	noError(t, err)
	run := []string{"go", "run", "./examples/database/image", "-suite", "trixie", "-tag", tag, "-cache", filepath.Join(cache, "berth", "lab", "images")}
	return once(t, e2e.Root, slices.Concat(run, packages)...)
}
