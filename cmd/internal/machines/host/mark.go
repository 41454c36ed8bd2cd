package host

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/machines/ssh"
)

// ReadMark returns the mark of an unfinished apply, or nil.
func (h *Host) ReadMark(ctx context.Context) (*machines.Mark, error) {
	out, err := h.read(ctx, ssh.Command{Script: script("mark.sh"), Args: []string{"read"}})
	if err != nil {
		return nil, err
	}
	return parseMark(out["mark"])
}

// Mark replaces the machine's mark atomically.
func (h *Host) Mark(ctx context.Context, mark machines.Mark) error {
	text, err := json.Marshal(mark)
	if err != nil {
		return err
	}
	write := ssh.Command{Script: script("mark.sh"), Args: []string{"write", strconv.Itoa(len(text))}, Stdin: bytes.NewReader(text)}
	return h.change(ctx, "record the progress of the apply", write)
}

// Unmark deletes the machine's mark, if it has one.
func (h *Host) Unmark(ctx context.Context) error {
	return h.change(ctx, "record the end of the apply", ssh.Command{Script: script("mark.sh"), Args: []string{"delete"}})
}

func parseMark(text string) (*machines.Mark, error) {
	if text == "" {
		return nil, nil
	}
	var mark machines.Mark
	if err := json.Unmarshal([]byte(text), &mark); err != nil {
		return nil, fmt.Errorf("/var/lib/berth-machine/mark.json is damaged; delete it, and check whether the node is still cordoned: %w", err)
	}
	return &mark, nil
}
