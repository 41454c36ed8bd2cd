package version

import (
	"slices"
	"testing"

	"golang.org/x/mod/semver"

	"github.com/berthdev/berth/cluster/object"
)

func TestReleasesAreInOrder(t *testing.T) {
	if upcoming.Format != object.Format {
		t.Errorf("releases.txt ends with format %d, but this source has format %d", upcoming.Format, object.Format)
	}
	all := append(slices.Clone(Releases), upcoming)
	for i, next := range all[1:] {
		previous := all[i]
		if len(previous.Commit) < shortCommit {
			t.Errorf("%s has no commit", previous.Number)
		}
		if next.Number == "-" {
			continue
		}
		if !IsNumber(next.Number) || semver.Compare("v"+previous.Number, "v"+next.Number) >= 0 {
			t.Errorf("%s cannot follow %s", next.Number, previous.Number)
		}
		isPatch := semver.MajorMinor("v"+previous.Number) == semver.MajorMinor("v"+next.Number)
		if isPatch && next.Format != previous.Format {
			t.Errorf("the patch release %s changes the format", next.Number)
		}
	}
}

// TestVersionsOfMachineFiles uses the values that released clients have written, and those of their manual.
func TestVersionsOfMachineFiles(t *testing.T) {
	for _, c := range []struct {
		version, revision string
		format            int
	}{
		{"0.1.0-dev.20261231104407+2c9ac99", "2c9ac99", 4},
		{"0.2.0-dev.20270101195352+ef38018", "ef38018", 5},
		{"0.2.0", "ef38018e", 5},
		{"0.3.0-dev.20270103175015+154a64e", "154a64e", 6},
		{"0.3.0", "154a64ea", 6},
		{"0.2.0-dev.20270101120000+acb8288", "acb8288", 0},
		{"0.2.0-dev.20270101195352+ef38018.dirty", "", 0},
		{"0.2.0-dev", "", 0},
		{"99.0.0", "v99.0.0", 0},
		{Current, Revision(Current), object.Format},
	} {
		if revision, format := Revision(c.version), Format(c.version); revision != c.revision || format != c.format {
			t.Errorf("%s has the revision %q and the format %d", c.version, revision, format)
		}
	}
}
