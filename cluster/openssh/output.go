package openssh

import (
	"bytes"
	"regexp"
	"strings"
	"sync"
	"unicode"
)

// tailSize is how many bytes a Tail keeps.
const tailSize = 64 << 10

// Tail keeps the end of a process's output. It is safe for concurrent use, and its zero value is empty.
type Tail struct {
	mu      sync.Mutex
	text    []byte
	changed chan struct{}
}

// Write implements io.Writer.
func (t *Tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text = append(t.text, p...)
	excess := max(0, len(t.text)-tailSize)
	t.text = t.text[excess:]
	if t.changed != nil {
		close(t.changed)
		t.changed = nil
	}
	return len(p), nil
}

// Changed returns a channel that the next write closes.
func (t *Tail) Changed() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.changed == nil {
		t.changed = make(chan struct{})
	}
	return t.changed
}

func (t *Tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(bytes.ReplaceAll(t.text, []byte("\r"), nil))
}

// Printable replaces the characters with which text from another machine could control a terminal.
func Printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsGraphic(r) || r == '\n' || r == '\t' {
			return r
		}
		return unicode.ReplacementChar
	}, text)
}

// LastLines returns the last n lines of output in printable form, without empty lines and the debug messages of ssh.
func LastLines(output string, n int) []string {
	const longest = 500
	var lines []string
	for line := range strings.Lines(output) {
		line = strings.TrimSpace(line)
		if line != "" && !strings.HasPrefix(line, "debug1: ") && !strings.HasPrefix(line, "debug2: ") {
			lines = append(lines, Printable(line[:min(len(line), longest)]))
		}
	}
	return lines[max(0, len(lines)-n):]
}

// await returns the first match with its groups, or nil if there is none when done is closed.
func (t *Tail) await(pattern *regexp.Regexp, done <-chan struct{}) []string {
	for {
		changed := t.Changed()
		if match := pattern.FindStringSubmatch(t.String()); match != nil {
			return match
		}
		select {
		case <-changed:
		case <-done:
			return pattern.FindStringSubmatch(t.String())
		}
	}
}
