package repository

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/berthdev/berth/cmd/internal/e2e"
)

// runCIScript runs a script of .ci in a directory that has only some other files. Its bin comes first on the PATH.
func runCIScript(t *testing.T, name string, files map[string]string, env ...string) (string, error) {
	t.Helper()
	script, err := os.ReadFile(filepath.Join(e2e.Root, ".ci", name))
	if err != nil {
		t.Fatal(err)
	}
	files[".ci/"+name] = string(script)
	dir := t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, name)
		os.MkdirAll(filepath.Dir(path), 0o700)
		if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.Command("bash", filepath.Join(dir, ".ci", name))
	cmd.Env = append(env, "PATH="+dir+"/bin:"+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestCIDeletesOnlyItsOwnCluster(t *testing.T) {
	for _, ending := range []string{"true", "false"} {
		own, temporary := t.TempDir(), t.TempDir()
		out, err := runCIScript(t, "readme", map[string]string{
			"bin/go":    "",
			"bin/berth": `echo "berth $* with $HOME $BERTH_CONFIG $SUDO_USER"`,
			"bin/make": `echo "make $1 with $BERTH_DEV_DIR"
				mkdir -p "$BERTH_DEV_DIR" ~/.berth
				touch ~/.berth/config
				[ $1 = demo ] || ` + ending,
		}, "HOME="+own, "BERTH_DEV_DIR="+own, "BERTH_CONFIG="+own, "SUDO_USER="+own, "TMPDIR="+temporary)

		if (err == nil) != (ending == "true") {
			t.Errorf("make test ends with %s, and the script with %v", ending, err)
		}
		rest := out
		for _, step := range []string{"make demo with ", "make test with ", "berth dev down --dir "} {
			var found bool
			if _, rest, found = strings.Cut(rest, step+temporary); !found {
				t.Fatalf("%q is missing or out of order:\n%s", step, out)
			}
		}
		if strings.Contains(out, own) {
			t.Errorf("the script uses the contributor's settings:\n%s", out)
		}
		if left, _ := os.ReadDir(temporary); len(left) > 0 {
			t.Errorf("the script has left %v", left)
		}
	}
}

func TestOnlyANewNumberIsPublished(t *testing.T) {
	for version, want := range map[string]string{
		"1.1.0-dev": "Berth 1.1.0-dev is still in development.\n",
		"1.0.0":     "Berth 1.0.0 is already published.\n",
		"1.1.0": "make release VERSION=1.1.0 DOWNLOADS=https://git.example/fork/berth/releases/download\n" +
			"gh release create v1.1.0 dist/checksums.txt --target abc\n",
	} {
		out, err := runCIScript(t, "publish", map[string]string{
			"cmd/internal/version/releases.txt": "0.9.0 6 1234567\n" + version + " 6 -\n",

			"dist/checksums.txt": "",
			"bin/git":            `[ "$4" = refs/tags/v1.0.0 ]`,
			"bin/make":           `echo make "$@"`,
			"bin/gh":             `echo gh $1 $2 $3 $4 $5 $6`,
		}, "GITHUB_SERVER_URL=https://git.example", "GITHUB_REPOSITORY=fork/berth", "GITHUB_SHA=abc")
		if err != nil || out != want {
			t.Errorf("%s: %v\n%s", version, err, out)
		}
	}
}
