package version

import (
	_ "embed"
	"fmt"
	"strings"

	"golang.org/x/mod/semver"
)

// Release is a line of releases.txt.
type Release struct {
	Number string // "-" for the first releases, which have none
	Format int
	Commit string // abbreviated
}

//go:embed releases.txt
var releasesFile string

// Releases are the earlier releases, oldest first, and upcoming is the one that this source will become.
var Releases, upcoming = parseReleases(releasesFile)

// Downloads is the URL below which each published release has a directory with the name of its tag. The release workflow
// sets it through the linker, and it is empty in other builds.
var Downloads string

func parseReleases(text string) (earlier []Release, last Release) {
	var all []Release
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		var r Release
		if _, err := fmt.Sscan(line, &r.Number, &r.Format, &r.Commit); err != nil {
			panic(fmt.Sprintf("releases.txt: %q: %v", line, err)) // The file is embedded.
		}
		r.Number = strings.TrimSuffix(r.Number, "-dev")
		all = append(all, r)
	}
	return all[:len(all)-1], all[len(all)-1]
}

// IsNumber reports whether a version is the number of a release, and not the version of a development build.
func IsNumber(v string) bool { return semver.Canonical("v"+v) == "v"+v && !strings.Contains(v, "-dev") }

// Revision returns the Git commit or tag of a version, or "" if the version does not identify its source.
func Revision(v string) string {
	if strings.HasSuffix(v, "dirty") || strings.HasSuffix(v, "-dev") {
		return ""
	}
	if _, commit, ok := strings.Cut(v, "+"); ok {
		return commit
	}
	for _, r := range Releases {
		if r.Number == v {
			return r.Commit // A clone may lack the tag.
		}
	}
	return "v" + v
}

// Format returns the storage format of a version. It returns 0 unless that is this binary's version or an earlier release.
func Format(v string) int {
	if v == Current {
		return upcoming.Format
	}
	revision := Revision(v)
	for _, r := range Releases {
		if strings.HasPrefix(revision, r.Commit[:shortCommit]) {
			return r.Format
		}
	}
	return 0
}
