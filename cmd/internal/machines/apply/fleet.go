package apply

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/machines/host"
	"github.com/berthdev/berth/cmd/internal/machines/programs"
	"github.com/berthdev/berth/cmd/internal/machines/ssh"
)

// Options are the settings of one command.
type Options struct {
	Config   machines.Config
	Programs *programs.Finder
	// User is the name in locks and in the audit log.
	User string
	// API has the reasons and overrides that requests carry. Its addresses and credentials are ignored.
	API client.Config
}

// Fleet has the connections to the machines of a configuration. It is not safe for concurrent use.
type Fleet struct {
	Options
	transport transport
	machines  []*machine // by name
	api       *api       // nil until a master has issued a certificate

	holder string                  // of the locks
	abort  context.CancelCauseFunc // ends the context that Lock has returned
}

// machine is a machine block with its connection.
type machine struct {
	machines.Machine
	conn    connection // nil if failure is set
	failure error
	unlock  func()       // nil unless the machine is locked
	report  *host.Report // of the last probe
	movedTo string       // see machines.Facts
	// rebooting is set while the machine is expected to lose its lock.
	rebooting atomic.Bool
}

func (m *machine) host() *host.Host      { return host.New(m.conn) }
func (m *machine) destination() ssh.Host { return ssh.Host{Destination: m.SSH, Key: m.HostKey} }

// disconnect releases the machine's lock, and closes its connection.
func (m *machine) disconnect(cause error) {
	if m.unlock != nil {
		m.unlock()
	}
	if m.conn != nil {
		m.conn.Close()
	}
	m.conn, m.unlock, m.failure = nil, nil, cause
}

// Connect logs in to all machines. A failed login is a fact for the plan, so that all problems are reported together.
func Connect(ctx context.Context, over *ssh.Client, o Options) (*Fleet, error) {
	return connect(ctx, sshTransport{over}, o)
}

func connect(ctx context.Context, over transport, o Options) (*Fleet, error) {
	f := &Fleet{Options: o, transport: over}
	for _, m := range o.Config.Machines {
		m.Guarded = o.Config.APIFrom != nil
		f.machines = append(f.machines, &machine{Machine: m})
	}
	slices.SortFunc(f.machines, func(a, b *machine) int { return cmp.Compare(a.Name, b.Name) })
	fatal := concurrently(f.machines, func(m *machine) error {
		m.conn, m.failure = f.transport.Connect(ctx, m.destination())
		if errors.Is(m.failure, ssh.ErrNotInstalled) {
			return m.failure
		}
		return ctx.Err()
	})
	if err := cmp.Or(fatal...); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// Close releases the locks, and ends all connections.
func (f *Fleet) Close() {
	if f.api != nil {
		f.api.close()
	}
	concurrently(f.machines, func(m *machine) error {
		m.disconnect(net.ErrClosed)
		return nil
	})
	f.transport.Close()
}

// machine returns the machine with a name, or nil if it has no block.
func (f *Fleet) machine(name string) *machine {
	for _, m := range f.machines {
		if m.Name == name {
			return m
		}
	}
	return nil
}

func (f *Fleet) connected() []*machine {
	return slices.DeleteFunc(slices.Clone(f.machines), func(m *machine) bool { return m.conn == nil })
}

// concurrently calls do for all items at once, and returns the result for each.
func concurrently[T any](items []T, do func(T) error) []error {
	errs := make([]error, len(items))
	var calls sync.WaitGroup
	for i, item := range items {
		calls.Go(func() { errs[i] = do(item) })
	}
	calls.Wait()
	return errs
}
