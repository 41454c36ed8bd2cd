package preflight

import (
	"strings"
	"testing"
)

func TestProgramsOfFeaturesOnlyWarn(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	for node, want := range map[bool]string{false: "restic", true: "restic rsync catatonit"} {
		var missing []string
		for _, x := range Run(t.Context(), Needs{Containers: node, Dir: t.TempDir()}).With(Warning) {
			if program, _, ok := strings.Cut(x.Detail, " is not installed"); ok && strings.HasSuffix(x.Fix, " install "+program) {
				missing = append(missing, program)
			}
		}
		if got := strings.Join(missing, " "); got != want {
			t.Errorf("node = %v: warned of %q, want %q", node, got, want)
		}
	}
}
