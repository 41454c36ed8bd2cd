package programs

import (
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/version"
)

// releasedFormats has the format of each release, by its revision.
var releasedFormats = map[string]int{"5b5c857": 1, "e9513fc": 2, "764d957": 3, "2c9ac99": 4}

// Format returns the storage format of a version. It returns 0 unless that is the client's version or an earlier release.
func Format(v string) int {
	if v == version.Current {
		return object.Format
	}
	return releasedFormats[revision(v)]
}

// revision returns the Git commit or tag of a version, or "" if the version does not identify its source.
func revision(v string) string {
	if strings.HasSuffix(v, "dirty") || strings.HasSuffix(v, "-dev") {
		return ""
	}
	if _, commit, ok := strings.Cut(v, "+"); ok {
		return commit
	}
	return "v" + v
}
