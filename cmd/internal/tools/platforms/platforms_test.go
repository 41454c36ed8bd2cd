package platforms

import (
	"os"
	"testing"

	"golang.org/x/tools/go/packages"

	"github.com/berthdev/berth/cluster/clustertest/testenv"
	_ "github.com/berthdev/berth/cmd/internal/cli/root" // The cached result ends when the program changes.
)

func TestMain(m *testing.M) { os.Exit(testenv.Run(m)) }

// TestOtherPlatforms type-checks the program and all its dependencies for the other operating systems of a release.
// That finds what their compilers would refuse, in a fraction of the time of make cross.
func TestOtherPlatforms(t *testing.T) {
	if testing.Short() {
		t.Skip("reads all dependencies")
	}
	for _, system := range []string{"darwin", "windows"} {
		env := append(os.Environ(), "GOOS="+system, "GOARCH=amd64", "CGO_ENABLED=0")
		program, err := packages.Load(&packages.Config{Mode: packages.LoadAllSyntax &^ packages.NeedTypesInfo, Dir: "../../../..", Env: env}, "./cmd/berth")
		if err != nil || len(program) != 1 {
			t.Fatalf("%s: found %d packages: %v", system, len(program), err)
		}
		for p := range packages.Postorder(program) {
			for _, e := range p.Errors {
				t.Errorf("%s: %v", system, e)
			}
		}
	}
}
