package host

import (
	"context"
	"errors"
	"strings"

	"github.com/berthdev/berth/cmd/internal/machines/ssh"
)

// Reboot requests a reboot if the machine still has a boot ID. The shutdown may end the connection before the answer
// arrives, so only another result of BootID confirms the reboot.
func (h *Host) Reboot(ctx context.Context, bootID string) error {
	err := h.change(ctx, "reboot", ssh.Command{Script: script("reboot.sh"), Args: []string{bootID}})
	exit, exited := errors.AsType[*ssh.ExitError](err)
	endedBySignal := exited && exit.Status > 128
	if endedBySignal || errors.Is(err, ssh.ErrUnreachable) {
		return nil
	}
	return err
}

// BootID returns the value that identifies the machine's current boot.
func (h *Host) BootID(ctx context.Context) (string, error) {
	out, err := h.conn.Run(ctx, ssh.Command{Script: "cat /proc/sys/kernel/random/boot_id"})
	if err != nil {
		return "", err
	}
	id := strings.TrimSpace(string(out))
	if id == "" {
		return "", errNoBootID
	}
	return id, nil
}
