package apply

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/machines/ssh"
)

// reboot reboots a machine, and locks it again when it is back.
func (r *run) reboot(ctx context.Context, m *machine, bootID string, neededForMajority bool) error {
	m.rebooting.Store(true)
	defer m.rebooting.Store(false)
	if err := m.host().Reboot(ctx, bootID); err != nil {
		return err
	}
	r.api.close() // its connections may lead through this machine
	m.disconnect(ssh.ErrUnreachable)

	// Most errors can be temporary: a machine refuses logins while it shuts down or boots, and another apply holds its
	// lock until the other machines refuse that apply.
	var lastFailure error
	err := r.await(ctx, func(ctx context.Context) ([]string, error) {
		err := r.reconnect(ctx, m, bootID)
		if err == nil {
			return nil, nil
		}
		m.disconnect(err)
		if errors.Is(err, ssh.ErrChangedHostKey) || errors.Is(err, ssh.ErrSudoPassword) {
			return nil, &object.Error{Code: object.CodeForbidden, Message: err.Error(), Hint: hintOf(err)}
		}
		if ctx.Err() == nil {
			lastFailure = err
		}
		select {
		case <-ctx.Done():
		case <-time.After(loginPause):
		}
		return []string{m.Name + " is not back yet"}, nil
	})
	if object.IsCode(err, object.CodeTimeout) && lastFailure != nil {
		err = withHint(err, fmt.Sprintf("The last attempt failed: %v", lastFailure))
	}
	advice := "apply with --lost " + m.Name
	if neededForMajority {
		advice = "the masters have no majority, and you have to recover the cluster as the recovery guide describes"
	}
	return withHint(err, fmt.Sprintf("Check the console of %s. If it is off and stays off, %s.", m.Name, advice))
}

// loginPause keeps the attempts below the rate at which firewalls such as ufw block a client: six in 30 seconds.
const loginPause = 6 * time.Second

// reconnect connects to a machine and locks it, unless it still has an old boot ID.
func (r *run) reconnect(ctx context.Context, m *machine, oldBootID string) error {
	m.conn, m.failure = r.transport.Connect(ctx, m.destination())
	if m.failure != nil {
		return m.failure
	}
	bootID, err := m.host().BootID(ctx)
	if err != nil {
		return err
	}
	if bootID == oldBootID {
		return errors.New(m.Name + " has not shut down yet")
	}
	return r.lock(ctx, m)
}
