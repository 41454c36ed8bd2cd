package apply

import (
	"context"
	"net"
	"net/netip"

	"github.com/berthdev/berth/cmd/internal/machines/host"
	"github.com/berthdev/berth/cmd/internal/machines/ssh"
)

// transport is how a fleet reaches its machines. It has the contract of *ssh.Client, and tests simulate it.
type transport interface {
	Connect(context.Context, ssh.Host) (connection, error)
	Dial(ctx context.Context, network, address string) (net.Conn, error)
	HostName(ctx context.Context, destination string) (string, error)
	// Resolve asks the resolver of this computer.
	Resolve(ctx context.Context, host string) ([]netip.Addr, error)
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

func (sshTransport) Resolve(ctx context.Context, host string) ([]netip.Addr, error) {
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	for i := range found {
		found[i] = found[i].Unmap()
	}
	return found, err
}

type sshConnection struct{ *ssh.Conn }

func (c sshConnection) Lock(ctx context.Context, holder string) (machineLock, error) {
	return c.Conn.Lock(ctx, holder)
}
