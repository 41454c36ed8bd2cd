package version

import (
	"runtime/debug"
	"testing"

	hashicorp "github.com/hashicorp/go-version"
	"golang.org/x/mod/semver"
)

// TestVersion: however a binary was built, it has a version that can be compared.
func TestVersion(t *testing.T) {
	const commit = "1795696857 5b5c85754133aa0102030405060708090a0b0c0d"
	for _, c := range []struct{ name, built, archived, module, want string }{
		{name: "a package", built: "1.2.3", module: "(devel)", want: "1.2.3"},
		{name: "a tag, by make", built: commit + " v0.2.0", want: "0.2.0"},
		{name: "a tag with changes", built: commit + " v0.2.0-dirty", want: "0.2.0+dirty"},
		{name: "a commit without tags", built: commit + " 5b5c857", want: "0.2.0-dev.20261126124057+5b5c857"},
		{name: "with changes", built: commit + " 5b5c857-dirty", want: "0.2.0-dev.20261126124057+5b5c857.dirty"},
		{name: "a commit behind a tag", built: commit + " v0.2.0-5-g5b5c857", want: "0.2.1-dev.20261126124057+5b5c857"},
		{name: "a tag that is no version", built: commit + " nightly", want: "0.2.0-dev.20261126124057+5b5c857"},
		{name: "git archive of a tag", archived: commit + " v0.2.0\n", module: "(devel)", want: "0.2.0"},
		{name: "git archive", archived: commit + " \n", want: "0.2.0-dev.20261126124057+5b5c857"},
		{name: "make without git", built: " ", archived: "$Format:%ct %H %(describe:tags=true)$", module: "(devel)", want: "0.2.0-dev"},
		{name: "go install of a tag", module: "v0.2.0", want: "0.2.0"},
		{name: "go install of a commit", module: "v0.0.0-20261126124057-5b5c85754133", want: "0.2.0-dev.20261126124057+5b5c857"},
		{name: "go build with changes", module: "v0.3.1-0.20261126124057-5b5c85754133+dirty", want: "0.3.1-dev.20261126124057+5b5c857.dirty"},
	} {
		got := versionOf("0.2.0", c.built, c.archived, &debug.BuildInfo{Main: debug.Module{Version: c.module}})
		if got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
		if _, err := hashicorp.NewVersion(got); err != nil || !semver.IsValid("v"+got) {
			t.Errorf("%s: required_version cannot compare %s: %v", c.name, got, err)
		}
	}
}
