package host

import (
	"bytes"
	"context"
	"encoding/json"
	"strconv"

	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/machines/ssh"
)

// Guard replaces the rules for the machine's ports. Nil removes them.
func (h *Host) Guard(ctx context.Context, guard *machines.Guard) (err error) {
	var text []byte
	if guard != nil {
		if text, err = json.MarshalIndent(guard, "", "  "); err != nil {
			return err
		}
	}
	write := ssh.Command{Script: script("guard.sh"), Args: []string{strconv.Itoa(len(text))}, Stdin: bytes.NewReader(text)}
	return h.change(ctx, "write the firewall rules", write)
}

// parseGuard returns an empty guard for a damaged file, so that the plan replaces it.
func parseGuard(text string) *machines.Guard {
	if text == "" {
		return nil
	}
	var guard machines.Guard
	if json.Unmarshal([]byte(text), &guard) != nil {
		return &machines.Guard{}
	}
	return &guard
}
