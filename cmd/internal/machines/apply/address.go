package apply

import (
	"context"
	"net"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/machines"
)

// masterHost returns the host of the master that new members contact first, or of the one that will found the cluster.
func (f *Fleet) masterHost() string {
	for _, m := range append(f.masters(), f.connected()...) {
		if m.Roles.Master || m.facts().Master.Joined {
			return m.report.Address(m.Machine, "")
		}
	}
	return ""
}

// readMoved reads the cluster through the loopback interface of a master that does not answer at its advertised address.
func (f *Fleet) readMoved(ctx context.Context, m *machine, givenUp []string) (*machines.Cluster, error) {
	config := f.api.config
	config.Addrs = nil
	conn := m.conn
	config.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		_, port, _ := net.SplitHostPort(address)
		return conn.Dial(ctx, network, net.JoinHostPort("127.0.0.1", port))
	}
	local := &api{config: config}
	if err := local.use([]string{m.report.API()}); err != nil {
		return nil, err
	}
	c, err := local.cluster(ctx, givenUp)
	if err != nil {
		return nil, err
	}
	f.api.close()
	f.api, m.movedTo = local, m.report.Detect("")
	return c, nil
}

// readdress waits until the master lists itself at the new address, because the client follows that list.
func (r *run) readdress(ctx context.Context, m *machine, host string) error {
	address, err := m.host().Readdress(ctx, m.report.API(), host)
	if err != nil {
		return err
	}
	if err := r.api.use([]string{address}); err != nil {
		return err
	}
	return r.await(ctx, func(ctx context.Context) ([]string, error) {
		masters, err := r.api.Masters(ctx)
		if slices.ContainsFunc(masters, func(master object.Master) bool { return master.API == address }) {
			return nil, nil
		}
		return []string{"the master is not at " + address + " yet"}, err
	})
}
