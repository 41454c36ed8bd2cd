//go:build linux || darwin

package machine

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/berthdev/berth/cmd/internal/daemon/masterd"
	"github.com/berthdev/berth/cmd/internal/dev"
)

// leadingMaster returns the master that starts first, and whose directory has the administrator's login. It is the
// one that created or recovered the cluster, or else any that has the cluster's data. Only if none has data is it an
// empty one, which creates a cluster.
func (u *devUp) leadingMaster() *dev.Host {
	hosts := u.of(dev.RoleMaster)
	if i := slices.IndexFunc(hosts, func(h *dev.Host) bool { return u.joined(h) && u.hasAdmin(h) }); i >= 0 {
		return hosts[i]
	}
	return hosts[max(0, slices.IndexFunc(hosts, u.joined))]
}

func (u *devUp) hasAdmin(h *dev.Host) bool {
	_, err := os.Stat(filepath.Join(u.cluster.DataDir(h), "admin", "config"))
	return err == nil
}

// prepareMasters returns the masters in the order in which they start. If the master that had the administrator's
// login has lost its data, the first one gets a new login.
func (u *devUp) prepareMasters() ([]*dev.Host, error) {
	first := u.leadingMaster()
	if u.joined(first) && !u.hasAdmin(first) {
		own := masterd.Config{Name: first.Name, Data: u.cluster.DataDir(first), Listen: first.API(), Advertise: first.Address}
		if err := own.IssueAdmin(); err != nil {
			return nil, fmt.Errorf("cannot log in with the data of %s: %w", first.Name, err)
		}
	}
	others := slices.DeleteFunc(u.of(dev.RoleMaster), func(h *dev.Host) bool { return h == first })
	return append([]*dev.Host{first}, others...), nil
}
