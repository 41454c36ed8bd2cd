package timeline

import (
	"bytes"
	"fmt"
	"regexp"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
)

// longestLine is how many bytes of a log line the page shows.
const longestLine = 2000

// LogQuery selects the log lines of a page.
type LogQuery struct {
	Of        object.Ref
	Container string
	Search    string    // without regard to case
	At        time.Time // the first lines from then on; zero: the last lines, and those that follow
}

// LogEntry is a line of a log, a note of Berth, or the state of the stream.
type LogEntry struct {
	At       time.Time `json:"at,omitzero"`
	Clock    string    `json:"clock,omitempty"`
	Source   string    `json:"source,omitempty"`
	Text     string    `json:"text,omitempty"`
	Alarming bool      `json:"alarming,omitempty"`
	State    string    `json:"state,omitempty"`
}

var alarming = regexp.MustCompile(`(?i)error|exception|traceback|panic|fatal|"status":5`)

// LogLine returns a line as text for the page.
func LogLine(source string, at time.Time, line []byte) LogEntry {
	line = bytes.TrimRight(line, "\r\n")
	text := display.Uncolored(string(line[:min(len(line), longestLine)]))
	if len(line) > longestLine {
		text += fmt.Sprintf(" … (cut: this line has %s)", object.Bytes(len(line)).Human())
	}
	return LogEntry{At: at.UTC(), Clock: at.Local().Format("2 Jan 15:04:05"), Source: display.OneLine(source), Text: text, Alarming: alarming.MatchString(text)}
}

// LogNote returns a note about a pod or a node.
func LogNote(source, text string) LogEntry {
	return LogEntry{Source: display.OneLine(source), Text: display.OneLine(text)}
}
