//go:build linux || darwin

package machine

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/consensus"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/daemon/noded"
	"github.com/berthdev/berth/cmd/internal/dev"
	"github.com/berthdev/berth/cmd/internal/version"
)

// devUp is a run of `dev up`.
type devUp struct {
	s       *cli.Session
	cluster *dev.Cluster
	client  *client.Client
}

func (u *devUp) of(role string) []*dev.Host {
	var out []*dev.Host
	for _, h := range u.cluster.File.Hosts {
		if h.Role == role {
			out = append(out, h)
		}
	}
	return out
}

func (u *devUp) addresses() string {
	var out []string
	for _, h := range u.of(dev.RoleMaster) {
		out = append(out, h.API())
	}
	return strings.Join(out, ",")
}

// restartStopped marks all hosts for a start if the masters that run have no quorum: then the whole
// cluster was stopped.
func (u *devUp) restartStopped() {
	masters, stopped := u.of(dev.RoleMaster), 0
	for _, h := range masters {
		if h.Stopped {
			stopped++
		}
	}
	if 2*stopped < len(masters) {
		return
	}
	for _, h := range u.cluster.File.Hosts {
		h.Stopped = false
	}
}

// masters starts the first master, then the others with a token each. They join one after the
// other, since Raft changes its membership in single steps.
func (u *devUp) masters(ctx context.Context) error {
	hosts, err := u.prepareMasters()
	if err != nil {
		return err
	}
	founder := hosts[0]
	fresh := !u.joined(founder)
	if err := u.start(ctx, founder); err != nil {
		return err
	}
	admin := filepath.Join(u.cluster.DataDir(founder), "admin", "config")
	if err := u.await(ctx, founder, "to create the cluster", func() (string, bool) {
		_, err := os.Stat(admin)
		return "no " + admin, err == nil
	}); err != nil {
		return err
	}
	own, err := u.configure()
	if err != nil {
		return err
	}
	config, err := client.Load("", func(name string) string {
		if name == "BERTH_CONFIG" {
			return own
		}
		return ""
	})
	if err != nil {
		return err
	}
	if u.client, err = client.New(config); err != nil {
		return err
	}
	if !fresh { // the first master alone has no quorum
		for _, h := range hosts[1:] {
			if u.joined(h) {
				if err := u.start(ctx, h); err != nil {
					return err
				}
			}
		}
	}
	for i, h := range hosts {
		if err := u.start(ctx, h); err != nil {
			return err
		}
		if h.Stopped {
			fmt.Fprintf(u.s.Stdout, "  master %s  stopped\n", h.Name)
			continue
		}
		if err := u.await(ctx, h, "to join the masters", func() (string, bool) {
			masters, err := u.client.Masters(ctx)
			if err != nil {
				return err.Error(), false
			}
			for _, m := range masters {
				if m.Name == h.Name && m.Alive && m.Voter {
					return "", true
				}
			}
			return "it is not among the members", false
		}); err != nil {
			return err
		}
		fmt.Fprintf(u.s.Stdout, "  master %s  %s  (%d of %d)\n", h.Name, h.API(), i+1, len(hosts))
	}
	return nil
}

func (u *devUp) nodes(ctx context.Context) error {
	hosts := u.of(dev.RoleNode)
	for _, h := range hosts {
		start := u.start
		if u.refused(ctx, h) {
			start = u.rejoin
		}
		if err := start(ctx, h); err != nil {
			return err
		}
	}
	for i, h := range hosts {
		if h.Stopped {
			fmt.Fprintf(u.s.Stdout, "  node   %s  stopped\n", h.Name)
			continue
		}
		podRange := ""
		if err := u.await(ctx, h, "to be ready", func() (string, bool) {
			o, err := u.client.Get(ctx, object.Ref{Kind: object.KindNode, Name: h.Name})
			if err != nil {
				return err.Error(), false
			}
			n := o.(*object.Node)
			podRange = n.Status.PodRange
			return string(n.Status.Condition) + " " + n.Status.Message, n.Status.Condition == object.NodeReady
		}); err != nil {
			return err
		}
		if err := u.cluster.Given(h, podRange); err != nil {
			return err
		}
		where := fmt.Sprintf("%s  zone %s  pods %s", h.Address, h.Zone, h.PodRange)
		if u.cluster.File.Simulated {
			where = "simulated  zone " + h.Zone
		}
		fmt.Fprintf(u.s.Stdout, "  node   %s  %s  (%d of %d)\n", h.Name, where, i+1, len(hosts))
	}
	return nil
}

// refused reports whether the masters no longer accept the certificate of a node that is still a member.
func (u *devUp) refused(ctx context.Context, h *dev.Host) bool {
	node := noded.Config{Name: h.Name, Data: u.cluster.DataDir(h), Join: strings.Split(u.addresses(), ",")}
	if h.Stopped || !u.joined(h) || !node.Refused(ctx) {
		return false
	}
	_, err := u.client.Get(ctx, object.Ref{Kind: object.KindNode, Name: h.Name})
	return err == nil
}

// rejoin restarts a node with a new token. It keeps its data.
func (u *devUp) rejoin(ctx context.Context, h *dev.Host) error {
	fmt.Fprintf(u.s.Stdout, "  node   %s  joins again, because its certificate is no longer accepted\n", h.Name)
	if h.Process.Alive() {
		if err := u.cluster.Stop(ctx, h, noded.Sweep); err != nil {
			return err
		}
		h.Stopped = false
		if err := connectHosts(ctx, u.cluster); err != nil {
			return err
		}
	}
	if err := u.launch(ctx, h, true); err != nil {
		return err
	}
	return u.cluster.Routes()
}

// await polls a condition until it is met, the host's process has ended, or ctx ends.
func (u *devUp) await(ctx context.Context, h *dev.Host, what string, done func() (why string, ok bool)) error {
	tick := time.NewTicker(25 * time.Millisecond)
	defer tick.Stop()
	for {
		why, ok := done()
		if ok {
			return nil
		}
		if !h.Stopped && !h.Process.Alive() {
			return fmt.Errorf("host %s exited while berth waited for it %s; end of its log:\n%s", h.Name, what, u.endOfLog(h))
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("timed out waiting for %s %s (%s); end of its log:\n%s", h.Name, what, why, u.endOfLog(h))
		}
	}
}

func (u *devUp) endOfLog(h *dev.Host) string {
	b, err := os.ReadFile(u.cluster.LogFile(h))
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(b)), "\n")
	return "  " + strings.Join(lines[max(0, len(lines)-8):], "\n  ") + "\n(more in " + u.cluster.LogFile(h) + ")"
}

// joined reports whether a host belongs to the cluster. A master with a log does so even without
// its certificate, since it issues itself a new one.
func (u *devUp) joined(h *dev.Host) bool {
	data := u.cluster.DataDir(h)
	return pki.Files{Dir: filepath.Join(data, "pki")}.Joined() || h.Role == dev.RoleMaster && consensus.HasLog(filepath.Join(data, "raft"))
}

// start starts a host's process. A host that has not joined yet gets a token in its environment,
// where other users cannot read it.
func (u *devUp) start(ctx context.Context, h *dev.Host) error {
	if h.Stopped && u.client != nil && !u.joined(h) {
		h.Stopped = false // its data was deleted: it has to join again, which dev up does
	}
	if h.Stopped || h.Process.Alive() {
		return nil
	}
	return u.launch(ctx, h, u.client != nil && !u.joined(h))
}

// launch starts the process of a host that is not running.
func (u *devUp) launch(ctx context.Context, h *dev.Host, withToken bool) error {
	exe, err := os.Executable()
	if err != nil {
		return err
	}
	argv, env := append([]string{exe}, u.arguments(h)...), []string(nil)
	if withToken {
		r := object.TokenRequest{Role: object.Role(h.Role), Name: h.Name, Uses: 1, TTL: object.Duration(10 * time.Minute), Comment: "berth dev up"}
		if h.Role == dev.RoleNode {
			r.Labels = map[string]string{object.LabelIngress: "true"}
		}
		t, err := u.client.CreateToken(ctx, r)
		if err != nil {
			return fmt.Errorf("a token for %s: %w", h.Name, err)
		}
		env = append(env, "BERTH_JOIN_TOKEN="+t.Token)
	}
	return u.cluster.Start(h, argv, env)
}

// arguments returns the command line of a host.
func (u *devUp) arguments(h *dev.Host) (argv []string) {
	f, data := u.cluster.File, u.cluster.DataDir(h)
	add := func(flag, value string) {
		if value != "" {
			argv = append(argv, flag, value)
		}
	}
	switch {
	case h.Role == dev.RoleMaster:
		argv = []string{"master", "run", "--name", h.Name, "--data", data, "--listen", h.API(), "--raft", h.Raft()}
		add("--node-timeout", f.NodeTimeout)
		if h != u.of(dev.RoleMaster)[0] || h != u.leadingMaster() {
			return append(argv, "--join", u.addresses())
		}
		// The switch of the hosts is known to carry routes, and this machine connects to pods and services.
		argv = append(argv, "--bootstrap", "--pods", f.Pods, "--network-mode", "auto", "--network-access", "open")
		if f.Services != "" {
			argv = append(argv, "--services", f.Services, "--node-bits", strconv.Itoa(f.NodeBits))
		}
		return argv
	case f.Simulated:
		argv = []string{"dev", "node", h.Name, "--data", data, "--listen", h.API(), "--join", u.addresses()}
	default:
		cpu, memory := share(len(u.of(dev.RoleNode)))
		argv = []string{"node", "run", "--name", h.Name, "--data", data, "--listen", h.API(), "--join", u.addresses(),
			"--cpu", cpu.String(), "--memory", memory.String(), "--ingress-http", h.Address + ":80", "--ingress-https", h.Address + ":443"}
		add("--leave-timeout", f.LeaveTimeout)
		add("--resolv-conf", f.ResolvConf)
		add("--insecure", strings.Join(f.Insecure, ","))
	}
	if h.Zone != "" {
		argv = append(argv, "--label", "zone="+h.Zone)
	}
	return argv
}

// Run simulates a node until the command is interrupted.
func (c *DevNodeCmd) Run(s *cli.Session) error {
	s.EndsItself.Store(true)
	return noded.Simulate(s.Ctx, noded.Config{Name: c.Host, Data: c.Data, Listen: c.API, Advertise: "127.0.0.1", Join: c.Join, JoinToken: s.Env("BERTH_JOIN_TOKEN"), Label: c.Label, Version: version.Current, Log: s.Stderr})
}
