package clusters

import (
	"testing"

	"github.com/berthdev/berth/cmd/internal/e2e"
)

// patroniImage stands in for the image that the module postgresql-replicated builds. It has PostgreSQL 17.
const patroniImage = "lab.test/patroni:17"

// patroniArchive returns the path of an archive of patroniImage, which it makes from the packages of Debian 13.
func patroniArchive(t *testing.T) string {
	t.Helper()
	return once(t, e2e.Root, "go", "run", "./examples/database/image", "-suite", "trixie", "-tag", patroniImage,
		"postgresql-17", "patroni", "python3-etcd", "etcd-server")
}
