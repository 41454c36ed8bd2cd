package manual

import (
	"regexp"
	"testing"
)

// versionPlaceholder stands for the reader's version of Berth in code blocks.
const versionPlaceholder = "X.Y.Z"

var publishedVersion = regexp.MustCompile(`berthdev/berth\S*@\S+|machines \{[^}]*\bversion *= "v?\d[^"]*"`)

func TestManualAssumesNoPublishedVersion(t *testing.T) {
	for _, page := range pages(t) {
		if found := publishedVersion.FindString(readPage(t, page)); found != "" {
			t.Errorf("%s has %q. Install with make install, and write %s for a version.", page, found, versionPlaceholder)
		}
	}
}
