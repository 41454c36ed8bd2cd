package apply

import (
	"context"
	"net"

	"github.com/berthdev/berth/cmd/internal/machines/host"
	"github.com/berthdev/berth/cmd/internal/machines/ssh"
)

// transport is how a fleet reaches its machines. It has the contract of *ssh.Client, and tests simulate it.
type transport interface {
	Connect(context.Context, ssh.Host) (connection, error)
	Dial(ctx context.Context, network, address string) (net.Conn, error)
	Close()
}

// connection has the contract of *ssh.Conn.
type connection interface {
	host.Runner
	Lock(ctx context.Context, holder string) (machineLock, error)
	Dial(ctx context.Context, network, address string) (net.Conn, error)
	Close()
}

// machineLock has the contract of *ssh.Lock.
type machineLock interface {
	Lost() <-chan struct{}
	Release()
}

type sshTransport struct{ *ssh.Client }

func (t sshTransport) Connect(ctx context.Context, to ssh.Host) (connection, error) {
	conn, err := t.Client.Connect(ctx, to)
	if err != nil {
		return nil, err
	}
	return sshConnection{conn}, nil
}

type sshConnection struct{ *ssh.Conn }

func (c sshConnection) Lock(ctx context.Context, holder string) (machineLock, error) {
	return c.Conn.Lock(ctx, holder)
}
