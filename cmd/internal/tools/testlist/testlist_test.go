package testlist

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestTestsNameTheirTiers(t *testing.T) {
	t.Chdir(t.TempDir())
	os.WriteFile("go.mod", []byte("module p\n"), 0o600)
	for _, c := range []struct{ comment, tests, want string }{
		{"", "func TestMain() {}\nfunc TestA() {}\n// Slow.\n//\n//tier:long\nfunc FuzzB() {}", "[{p TestA basic 0s false} {p FuzzB long 0s false}]"},
		{"//tier:long", "func TestA() {}\n//tier:basic\nfunc TestB() {}", "[{p TestA long 0s false} {p TestB basic 0s false}]"},
		{"", "func ExampleA() {}\nfunc ExampleB() {\n// Output: b\n}", "[{p ExampleB basic 0s false}]"},
		{"", "//tier:drill 90s\nfunc TestADrill() {}", "[{p TestADrill drill 1m30s false}]"},
		{"", "//tier:drill 2m alone\nfunc TestADrill() {}", "[{p TestADrill drill 2m0s true}]"},
		{"", "func TestADrill() {}", "p_test.go: TestADrill: a drill needs both"},
		{"", "//tier:drill 1m\nfunc TestA() {}", "a drill needs both"},
		{"", "//tier:slow\nfunc TestA() {}", `"slow" is not a tier`},
		{"//tier:drill 1m", "", "the only tier of a package"},
	} {
		os.WriteFile("p.go", []byte(c.comment+"\npackage p\n"), 0o600)
		os.WriteFile("p_test.go", []byte("package p\n"+c.tests), 0o600)
		if got := fmt.Sprint(Load(".")); !strings.Contains(got, c.want) {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}
