package clusters

import (
	"slices"
	"testing"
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
