package scaffold

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// simulatedClock replaces the time of Bash. Each sleep takes a second, and the script ends after two minutes. From the
// second N on, the other node answers its health check with the status in the variable HEALTH_N.
const simulatedClock = `
unset SECONDS EPOCHSECONDS
SECONDS=0
EPOCHSECONDS=0
export NOW=0
sleep() {
	NOW=$((++SECONDS))
	((SECONDS < 120)) || exit 0
	local status=HEALTH_$SECONDS
	[[ -z ${!status-} ]] || echo "other ${!status}" >nodes
}
`

// recordingHook stands in for a provider. It prints the time of each move.
const recordingHook = `#!/bin/sh
case $1 in
read) cat holder ;;
write) echo "$NODE_ADDRESS" >holder && echo "$NOW" ;;
esac
`

// The node is already elected, as it may be after VRRP was blocked, so no election delays the move.
func TestElectedNodeTakesTheAddressWhenItsHolderCanSpareIt(t *testing.T) {
	for _, c := range []struct{ holder, health, wantMove string }{
		{"stays healthy", "", "60"},
		{"fails", "HEALTH_3=000", "3"},
		{"is drained", "HEALTH_3=503", "8"},
		{"fails while it is drained", "HEALTH_3=503 HEALTH_4=000", "4"},
		{"is drained twice", "HEALTH_3=503 HEALTH_5=200 HEALTH_20=503", "25"},
	} {
		t.Run("the holder "+c.holder, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), "bash", "repeat-hook.sh")
			cmd.Dir = writeHookFiles(t)
			cmd.Env = append(os.Environ(), "BASH_ENV=./clock", "NODE_ADDRESS=this", "ADDRESS=floating", "HOOK_TIMEOUT=600", "HOOK_INTERVAL=10")
			cmd.Env = append(cmd.Env, strings.Fields(c.health)...)
			var log strings.Builder
			cmd.Stderr = &log
			out, err := cmd.Output()
			if err != nil {
				t.Fatalf("%v\n%s", err, &log)
			}
			if moves := strings.TrimSpace(string(out)); moves != c.wantMove {
				t.Errorf("the address moves at second %s, want %s\n%s", cmp.Or(moves, "(never)"), c.wantMove, &log)
			}
		})
	}
}

// writeHookFiles returns a directory with the module's scripts and the files that they share in a pod.
func writeHookFiles(t *testing.T) string {
	t.Helper()
	files := map[string]string{
		"clock":   simulatedClock,
		"hook":    recordingHook,
		"holder":  "other\n",
		"nodes":   "other 200\n",
		"elected": "0\n",
	}
	relocate := strings.NewReplacer("/scripts/", "./", "/run/pod/", "./")
	for _, name := range []string{"common.sh", "repeat-hook.sh"} {
		script, err := os.ReadFile(filepath.Join("modules/floating-address/scripts", name))
		if err != nil {
			t.Fatal(err)
		}
		files[name] = relocate.Replace(string(script))
	}
	dir := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}
