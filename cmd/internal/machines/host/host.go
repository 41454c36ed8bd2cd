package host

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"strings"

	"github.com/berthdev/berth/cmd/internal/machines/ssh"
)

// Runner runs scripts as root on a machine, as *ssh.Conn does.
type Runner interface {
	Run(context.Context, ssh.Command) (stdout []byte, err error)
}

// Host is one machine. It has no state besides its connection.
type Host struct {
	conn Runner
	// Progress is called during long uploads and waits.
	Progress func(message string)
}

// New returns the machine at the other end of a connection.
func New(conn Runner) *Host { return &Host{conn: conn, Progress: func(string) {}} }

//go:embed scripts/*.sh
var scripts embed.FS

// script concatenates common.sh and other embedded scripts.
func script(names ...string) string {
	var text strings.Builder
	for _, name := range append([]string{"common.sh"}, names...) {
		content, err := scripts.ReadFile("scripts/" + name)
		if err != nil {
			panic(err) // the names are constants
		}
		text.Write(content)
	}
	return strings.ReplaceAll(text.String(), "\r\n", "\n") // Git for Windows converts line endings
}

// change runs a command under the machine's lock for steps. what completes "cannot".
func (h *Host) change(ctx context.Context, what string, c ssh.Command) error {
	c.Step = true
	if _, err := h.conn.Run(ctx, c); err != nil {
		return fmt.Errorf("cannot %s: %w", what, err)
	}
	return nil
}

// sections are the parts of a script's output, by name.
type sections map[string]string

// read runs a command whose output consists of sections.
func (h *Host) read(ctx context.Context, c ssh.Command) (sections, error) {
	out, err := h.conn.Run(ctx, c)
	if err != nil {
		return nil, err
	}
	text, complete := strings.CutSuffix(string(out), "\x00end\n")
	if !complete {
		return nil, errors.New("the machine's answer is incomplete")
	}
	found := sections{}
	for _, part := range strings.Split(text, "\x00")[1:] {
		name, content, named := strings.Cut(part, "\n")
		if !named || found.has(name) {
			return nil, errors.New("the machine's answer is damaged")
		}
		found[name] = strings.TrimSpace(content)
	}
	return found, nil
}

func (s sections) has(name string) bool {
	_, ok := s[name]
	return ok
}

// words splits a section at white space.
func (s sections) words(name string) []string { return strings.Fields(s[name]) }
