package version

import (
	"cmp"
	_ "embed"
	"regexp"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	modules "golang.org/x/mod/module"
	"golang.org/x/mod/semver"
)

// Current is the version of this binary.
var Current = func() string {
	build, _ := debug.ReadBuildInfo()
	return versionOf(upcoming.Number, built, archived, build)
}()

// built is set by the linker flags in the Makefile: a version, or the commit in the form of
// version.txt, with "-dirty" after it if files were changed.
var built string

// archived is filled in by git archive: the commit's time, its hash, and the last tag.
//
//go:embed version.txt
var archived string

// shortCommit is the length of the commit in a version.
const shortCommit = 7

// versionOf returns the version from the linker, or else from the archive's commit, or else from
// the module or commit that the Go command has recorded. A commit without a tag has the next
// release's version with its own time and hash: 1.2.0-dev.20261126124057+5b5c857.
func versionOf(nextRelease, built, archived string, build *debug.BuildInfo) string {
	if built != "" && !strings.Contains(built, " ") {
		return strings.TrimPrefix(built, "v")
	}
	noted := cmp.Or(ofCommit(built), ofCommit(archived))
	if noted == "" && build != nil && build.Main.Version != "(devel)" {
		noted = build.Main.Version
	}
	plain, _, dirty := strings.Cut(noted, "+dirty")
	if noted == "" || !modules.IsPseudoVersion(plain) {
		return cmp.Or(strings.TrimPrefix(noted, "v"), nextRelease+"-dev")
	}
	// A pseudo-version follows the last tag, or 0.0.0 without one.
	next, _, _ := strings.Cut(strings.TrimPrefix(plain, "v"), "-")
	if semver.Compare("v"+next, "v"+nextRelease) < 0 {
		next = nextRelease
	}
	at, _ := modules.PseudoVersionTime(plain)
	commit, _ := modules.PseudoVersionRev(plain)
	out := next + "-dev." + at.Format(modules.PseudoVersionTimestampFormat) + "+" + commit[:min(shortCommit, len(commit))]
	if dirty {
		out += ".dirty"
	}
	return out
}

// ofCommit converts a commit, in the form of version.txt, to a version of the Go command: its tag,
// or a pseudo-version. It returns "" if git has not filled in the text.
func ofCommit(text string) string {
	f := append(strings.Fields(text), "")
	if len(f) < 3 || len(f[1]) < 12 {
		return ""
	}
	seconds, err := strconv.ParseInt(f[0], 10, 64)
	if err != nil {
		return ""
	}
	tag, dirty := strings.CutSuffix(f[2], "-dirty")
	suffix := ""
	if dirty {
		suffix = "+dirty"
	}
	last, behind := tag, describedBehind.MatchString(tag)
	if behind {
		last = describedBehind.ReplaceAllString(tag, "")
	}
	if !semver.IsValid(last) {
		last = ""
	} else if !behind {
		return tag + suffix
	}
	return modules.PseudoVersion(cmp.Or(semver.Major(last), "v0"), last, time.Unix(seconds, 0).UTC(), f[1][:12]) + suffix
}

// describedBehind matches what git describe adds to the tag of an earlier commit.
var describedBehind = regexp.MustCompile(`-[0-9]+-g[0-9a-f]+$`)
