package scripts

import (
	"os"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/rogpeppe/go-internal/testscript"
)

// inTerminal runs a command in a terminal of 100 columns. Its arguments are the exit code, the greatest number of rows and
// the command line. It writes the last 30 rows to the file screen, and all to the file scrollback.
func inTerminal(ts *testscript.TestScript, _ bool, args []string) {
	const columns, screenRows = 100, 30
	exitsWith(ts, false, []string{args[0], "script", "-qec", "stty cols 100; NO_COLOR=1 " + strings.Join(args[2:], " "), os.DevNull})
	rows := strings.Split(strings.TrimSuffix(ts.ReadFile("stdout"), "\r\n"), "\r\n")
	most, err := strconv.Atoi(args[1])
	ts.Check(err)
	if len(rows) > most {
		ts.Fatalf("there are %d rows", len(rows))
	}
	for _, row := range rows {
		if utf8.RuneCountInString(row) > columns && len(strings.Fields(row)) > 1 {
			ts.Fatalf("the terminal would break this row: %s", row)
		}
	}
	for name, part := range map[string][]string{"scrollback": rows, "screen": rows[max(0, len(rows)-screenRows):]} {
		ts.Check(os.WriteFile(ts.Getenv("WORK")+"/"+name, []byte(strings.Join(part, "\n")), 0o600))
	}
}
