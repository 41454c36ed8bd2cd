package scaffold

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// printExpired prints the stanzas that the module deletes. Its arguments are their ages in days.
const printExpired = `
import sys, time, archive, archiver
archive.stanzas = lambda: [f"{int(time.time()) - int(age) * archive.DAY}-{age}" for age in sys.argv[1:]]
archive.run = lambda *command: "stanza-delete" in command and print(command[-1].split("-")[-1])
archiver.delete_expired_stanzas()
`

// A stanza is needed for as long as the retention reaches back before its successor.
func TestArchiveDeletesOnlyExpiredHistories(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("needs python3")
	}
	for ages, want := range map[string]string{"300": "", "300 6": "", "300 8": "300", "300 20 9 1": "300 20"} {
		cmd := exec.CommandContext(t.Context(), "python3", append([]string{"-Bc", printExpired}, strings.Fields(ages)...)...)
		cmd.Dir = "modules/postgresql/archive"
		cmd.Env = append(os.Environ(), "PGDATA=unused", "PGBACKREST_REPO1_RETENTION_FULL=7")
		out, err := cmd.CombinedOutput()
		if got := strings.Join(strings.Fields(string(out)), " "); err != nil || got != want {
			t.Errorf("of the ages %s, %q are deleted: %v", ages, got, err)
		}
	}
}
