package noded

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/daemon"
)

// identifyMachine returns how the masters distinguish this machine from others that have a copy of its disk.
func (c *Config) identifyMachine(address string) object.NodeMachine {
	return object.NodeMachine{Address: address, Boot: c.bootID(), Hardware: hardwareAddress()}
}

// bootID returns a value that changes with each boot. Several nodes can share a kernel, so it also depends on the
// network namespace and the data directory.
func (c *Config) bootID() string {
	boot, bootErr := os.ReadFile("/proc/sys/kernel/random/boot_id")
	namespace, namespaceErr := os.Readlink("/proc/thread-self/ns/net")
	data, dataErr := filepath.Abs(c.Data)
	if errors.Join(bootErr, namespaceErr, dataErr) != nil {
		return rand.Text() // each start then counts as a reboot
	}
	return fmt.Sprintf("%.12x", sha256.Sum256(fmt.Appendf(boot, "%s %s", namespace, data)))
}

// hardwareAddress returns the MAC address of the first interface with a routable address, or "" if there is none.
func hardwareAddress() string {
	routable := func(a net.Addr) bool {
		prefix, ok := a.(*net.IPNet)
		return ok && prefix.IP.IsGlobalUnicast()
	}
	interfaces, _ := net.Interfaces() // without it, the masters only take longer to accept a reboot
	for _, i := range interfaces {
		addresses, _ := i.Addrs()
		if len(i.HardwareAddr) > 0 && slices.ContainsFunc(addresses, routable) {
			return i.HardwareAddr.String()
		}
	}
	return ""
}

const (
	claimTimeout = 2 * time.Second // a node also starts while the masters are unreachable
	claimPause   = 500 * time.Millisecond
)

// awaitIdentity waits while the masters find out whether this node is running on another machine, and returns an
// error if it is. That keeps a copy from using the node's WireGuard key and its shared storage in the meantime.
func (c *Config) awaitIdentity(ctx context.Context, log *slog.Logger, masters *client.Client) error {
	for waiting := false; ; waiting = true {
		request, cancel := context.WithTimeout(ctx, claimTimeout)
		_, err := masters.Get(request, object.Ref{Kind: object.KindNode, Name: c.Name})
		cancel()
		if daemon.IsDuplicate(err) {
			return err
		}
		refusal, refused := errors.AsType[*object.Error](err)
		inUse := refused && refusal.Reason == object.ReasonIdentityInUse
		undecided := inUse || waiting && object.IsCode(err, object.CodeTimeout)
		if !undecided {
			return nil
		}
		if !waiting {
			log.Warn(refusal.Message)
		}
		select {
		case <-time.After(claimPause):
		case <-ctx.Done():
			return nil
		}
	}
}

// claimingClient is the client of an agent. It notices when the masters refuse this machine as a duplicate.
type claimingClient struct {
	*client.Client
	refused chan error
}

func newClaimingClient(masters *client.Client) claimingClient {
	return claimingClient{Client: masters, refused: make(chan error, 1)}
}

// Report implements agent.Masters.
func (c claimingClient) Report(ctx context.Context, r object.Report) (object.ReportAnswer, error) {
	answer, err := c.Client.Report(ctx, r)
	if daemon.IsDuplicate(err) {
		select {
		case c.refused <- err:
		default:
		}
	}
	return answer, err
}
