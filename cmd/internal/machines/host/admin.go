package host

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/machines/ssh"
)

// Admin has a master issue an administrator's certificate, whose name appears in the audit log. It works while the master
// is down. Neither the machine nor the cluster keeps the certificate, so a plan can use it, and it must not be stored.
func (h *Host) Admin(ctx context.Context, name string, lifetime time.Duration) (*pki.Identity, error) {
	out, err := h.read(ctx, ssh.Command{Script: script("login.sh", "admin.sh"), Args: []string{name, lifetime.String()}})
	if err != nil {
		return nil, fmt.Errorf("cannot get an administrator's certificate: %w", err)
	}
	pair := []byte(out["identity"])
	return pki.NewIdentity(pair, pair, []byte(out["ca"]))
}

// Snapshot saves the cluster's state on the disk of a master, and returns the path of the file.
func (h *Host) Snapshot(ctx context.Context) (string, error) {
	out, err := h.conn.Run(ctx, ssh.Command{Script: script("login.sh", "snapshot.sh"), Step: true})
	if err != nil {
		return "", fmt.Errorf("cannot save a snapshot: %w", err)
	}
	return strings.TrimSpace(ssh.Printable(string(out))), nil
}
