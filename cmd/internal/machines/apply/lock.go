package apply

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/machines/ssh"
)

// Lock locks all reachable machines until Close. The context that it returns ends if a lock is lost.
func (f *Fleet) Lock(ctx context.Context) (context.Context, error) {
	workstation, _ := os.Hostname() // the holder is unique without it
	f.holder = fmt.Sprintf("%s@%s (apply %.8s)", f.User, workstation, rand.Text())
	ctx, f.abort = context.WithCancelCause(ctx)
	lock := func(m *machine) error {
		switch err := f.lock(ctx, m); {
		case err == nil:
		case errors.Is(err, ssh.ErrOwnLock):
			// Two blocks lead to this machine, which the plan refuses with both names.
		case !errors.Is(err, ssh.ErrLocked):
			m.disconnect(err)
		default:
			return fmt.Errorf("another apply is running: %w", err)
		}
		return ctx.Err()
	}

	// The first machine decides between simultaneous applies, which could otherwise each lock some machines.
	all := f.connected()
	for i, m := range all {
		if err := lock(m); err != nil {
			return ctx, err
		}
		if m.unlock != nil {
			return ctx, cmp.Or(concurrently(all[i+1:], lock)...)
		}
	}
	return ctx, nil
}

func (f *Fleet) lock(ctx context.Context, m *machine) error {
	lock, err := m.conn.Lock(ctx, f.holder)
	if err != nil {
		return err
	}
	released := make(chan struct{})
	m.unlock = func() {
		close(released)
		lock.Release()
	}
	go func() {
		select {
		case <-released:
		case <-lock.Lost():
			if !m.rebooting.Load() {
				f.abort(&object.Error{Code: object.CodeUnavailable, Message: "the connection to " + m.Name + " was lost, and with it the machine's lock"})
			}
		}
	}()
	return nil
}

// checkMajority returns an error unless the locks would exclude an apply that reaches other machines of the cluster.
func (f *Fleet) checkMajority(c *machines.Cluster) error {
	var voters int
	var missing []string
	for _, master := range c.Masters {
		if !master.Voter {
			continue
		}
		voters++
		if m := f.machine(master.Name); m == nil || m.conn == nil {
			missing = append(missing, master.Name)
		}
	}
	if voters-len(missing) > voters/2 {
		return nil
	}
	return &object.Error{Code: object.CodeUnavailable, Message: "a majority of the masters cannot be locked",
		Hint: "Another apply could run at the same time. These masters need a machine block and an SSH connection: " + strings.Join(missing, ", ")}
}
