package manual

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// Step is one thing that the reader of a page does: running a command, or else saving or editing the file of its block.
type Step struct {
	Block
	Command string
	Output  string // the lines that the page shows after the command
	Exit    int
}

// ReadSteps returns the steps of a Markdown file in their order.
func ReadSteps(path string) ([]Step, error) {
	blocks, err := Read(path)
	if err != nil {
		return nil, err
	}
	var steps []Step
	for _, b := range blocks {
		if b.Has("file") || b.Has("edit") {
			steps = append(steps, Step{Block: b})
		}
		if b.Language != "console" {
			continue
		}
		exit, err := strconv.Atoi(cmp.Or(b.Options["exit"], "0"))
		if err != nil {
			return nil, fmt.Errorf("%s:%d: invalid exit code: %w", path, b.Line, err)
		}
		for _, text := range strings.Split("\n"+b.Text, "\n$ ")[1:] {
			command, output, _ := strings.Cut(text, "\n")
			steps = append(steps, Step{Block: b, Command: command, Output: output, Exit: exit})
		}
	}
	return steps, nil
}

// Edit applies a diff block to a text, which must have the block's unchanged and removed lines exactly once.
func (b Block) Edit(text string) (string, error) {
	var before, after strings.Builder
	for line := range strings.Lines(b.Text) {
		if line[0] != '+' {
			before.WriteString(line[1:])
		}
		if line[0] != '-' {
			after.WriteString(line[1:])
		}
	}
	if count := strings.Count(text, before.String()); count != 1 {
		return "", fmt.Errorf("the diff at line %d matches %d places in:\n%s", b.Line, count, text)
	}
	return strings.Replace(text, before.String(), after.String(), 1), nil
}

// varies matches what differs between two runs: times, addresses, digests, and the choice of nodes.
var varies = regexp.MustCompile(`[\d.]+m?s\b|\d+(\.\d+){3}(:\d+)?|\b[0-9a-f]{4,}(-\d)?\b|\bn\d\b`)

// MissingLine returns the first line of want that an output does not have in that order. "…" stands for anything.
func MissingLine(output, want string) string {
	plain := func(line string) string { return strings.Join(strings.Fields(varies.ReplaceAllString(line, "#")), " ") }
	have := strings.Split(output, "\n")
	for line := range strings.Lines(want) {
		begin, open := strings.CutSuffix(plain(line), "…")
		for begin != "" {
			if len(have) == 0 {
				return line
			}
			next := plain(have[0])
			if have = have[1:]; next == begin || open && strings.HasPrefix(next, begin) {
				break
			}
		}
	}
	return ""
}
