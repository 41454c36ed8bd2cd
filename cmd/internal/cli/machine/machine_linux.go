package machine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/access"
	"github.com/berthdev/berth/cmd/internal/daemon"
	"github.com/berthdev/berth/cmd/internal/daemon/masterd"
	"github.com/berthdev/berth/cmd/internal/daemon/noded"
	"github.com/berthdev/berth/cmd/internal/daemon/preflight"
	"github.com/berthdev/berth/cmd/internal/version"
	"github.com/berthdev/berth/node/network"
)

// startPatience is how long a new master or node may take to answer.
const startPatience = 2 * time.Minute

// complete sets this machine's name and address if they are missing. The address is the one by which it
// reaches the host other.
func (m *MachineFlags) complete(s *cli.Session, other string) error {
	if m.Name == "" {
		name, err := os.Hostname()
		if err != nil {
			return err
		}
		m.Name = name
	}
	if err := pki.CheckName(m.Name); err != nil {
		return &object.Error{Code: object.CodeInvalid, Message: err.Error(), Hint: "Choose one with --name."}
	}
	if m.Advertise != "" {
		return nil
	}
	if host, _, err := net.SplitHostPort(m.Listen); err == nil && daemon.Everywhere(host) {
		if from, err := network.SourceFor(s.Ctx, other); err == nil && !daemon.IsFloating(from.AsSlice()) {
			m.Advertise = from.String()
			return nil
		}
	}
	var err error
	m.Advertise, err = daemon.Advertised(m.Listen)
	return err
}

// files returns the directory of this machine's certificate for a role.
func (m *MachineFlags) files(role object.Role) pki.Files {
	return pki.Files{Dir: filepath.Join(m.Data, string(role), "pki")}
}

func (m *MachineFlags) service(role object.Role) unit {
	return unit{role: role, settings: m.Settings}
}

// master returns the settings of this machine's master.
func (m *MachineFlags) master() *masterd.Config {
	return &masterd.Config{Name: m.Name, Data: filepath.Join(m.Data, "master"), Advertise: m.Advertise, Listen: m.Listen, Raft: m.Raft}
}

// node returns the settings of this machine's node.
func (m *MachineFlags) node(masters ...string) *noded.Config {
	return &noded.Config{Name: m.Name, Data: filepath.Join(m.Data, "node"), Advertise: m.Advertise, Join: masters}
}

// flags returns the flags for the service of a role, with more at the end.
func (m *MachineFlags) flags(role object.Role, more ...string) []string {
	out := []string{"--name=" + m.Name, "--advertise=" + m.Advertise}
	if m.followsAddress && role == object.RoleNode {
		out[1] = "--advertise=" + noded.AdvertiseAuto
	}
	if m.Data != "/var/lib/berth" {
		out = append(out, "--data="+filepath.Join(m.Data, string(role)))
	}
	if role == object.RoleMaster {
		if m.Listen != "0.0.0.0:7400" {
			out = append(out, "--listen="+m.Listen)
		}
		if m.Raft != "0.0.0.0:7401" {
			out = append(out, "--raft="+m.Raft)
		}
	}
	if m.LogFormat == "json" {
		out = append(out, "--log-format=json")
	}
	return append(out, more...)
}

// needs returns what this machine needs to serve roles. A service that runs has what it needs.
func (m *MachineFlags) needs(ctx context.Context, roles ...object.Role) preflight.Needs {
	needs := preflight.Needs{Systemd: true, Dir: m.Data, Runtime: m.service(object.RoleNode).value("--runtime")}
	for _, role := range roles {
		switch {
		case m.service(role).active(ctx):
			needs.Running = append(needs.Running, role)
		case role == object.RoleNode:
			needs.Containers, needs.Ports = true, append(needs.Ports, preflight.Port{Address: fmt.Sprintf("0.0.0.0:%d", preflight.AgentPort)})
		default:
			needs.Ports = append(needs.Ports, preflight.Port{Address: m.Listen, Flag: "--listen"}, preflight.Port{Address: m.Raft, Flag: "--raft"})
		}
	}
	return needs
}

// administrator returns a client for this machine's master.
func (m *MachineFlags) administrator(s *cli.Session) (*client.Client, error) {
	config, err := loginRoot(s, m.master().Data, m.staleLogins)
	if err != nil {
		return nil, err
	}
	config.Patience = startPatience
	return client.New(config)
}

// loginRoot returns root's credentials for the cluster of a master's data directory. It logs root in first, if root
// has none or they are stale.
func loginRoot(s *cli.Session, data string, stale bool) (client.Config, error) {
	ca, err := pki.Files{Dir: filepath.Join(data, "pki")}.CA()
	if err != nil {
		return client.Config{}, err
	}
	root := rootSession(s)
	if pin, err := client.Pin(root.Flags.Cluster, root.Environ); err != nil || pin != ca.Hash() || stale {
		if err := (&access.LoginCmd{Data: data}).OnMaster(root); err != nil {
			return client.Config{}, err
		}
	}
	return client.Load(root.Flags.Cluster, root.Environ)
}

// rootSession returns a quiet session with root's own client configuration.
func rootSession(s *cli.Session) *cli.Session {
	environ := map[string]string{"BERTH_ADDR": "", "BERTH_TOKEN": "", "BERTH_CLUSTER": ""} // these may belong to another cluster, or be for joining
	if s.Env("SUDO_USER") != "" {                                                          // some systems keep the user's HOME
		if root, err := user.LookupId("0"); err == nil {
			environ["HOME"] = root.HomeDir
		}
	}
	flags := *s.Flags
	flags.Address, flags.Token = "", ""
	return &cli.Session{Ctx: s.Ctx, Stdin: s.Stdin, Stdout: io.Discard, Stderr: s.Stderr, Flags: &flags, Env: func(name string) string {
		if v, ok := environ[name]; ok {
			return v
		}
		return s.Env(name)
	}}
}

// loginCaller logs in the user who ran this command with sudo. The login runs as that user, who
// then owns its files.
func (m *MachineFlags) loginCaller(s *cli.Session, cl *client.Client, address string) error {
	person, err := sudoUser(s)
	if person == nil || pki.CheckName(person.Username) != nil {
		return err
	}
	name := person.Username
	home := func(k string) string { return map[string]string{"HOME": person.HomeDir}[k] }
	if ca, err := m.files(object.RoleMaster).CA(); err != nil {
		return err
	} else if pin, err := client.Pin("", home); err == nil && pin == ca.Hash() && !m.staleLogins {
		return nil
	}
	t, err := cl.CreateToken(s.Ctx, object.TokenRequest{Role: object.RoleAdmin, Uses: 1, Name: name, Comment: "sudo berth cluster"})
	if err != nil {
		return err
	}
	if _, err := runAs(s.Ctx, person, nil, []string{"BERTH_TOKEN=" + t.Token}, "--address", address, "login"); err != nil {
		return fmt.Errorf("cannot log %s in: %w", name, err)
	}
	return nil
}

// poll calls done until it returns true, or for startPatience.
func poll(ctx context.Context, done func(context.Context) (bool, error)) error {
	ctx, cancel := context.WithTimeoutCause(ctx, startPatience, fmt.Errorf("not within %s", object.Duration(startPatience)))
	defer cancel()
	for tick := time.NewTicker(200 * time.Millisecond); ; {
		ok, err := done(ctx)
		if ok {
			tick.Stop()
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return errors.Join(context.Cause(ctx), err)
		}
	}
}

// Run runs a node until the command is interrupted.
func (c *NodeRunCmd) Run(s *cli.Session) error {
	s.EndsItself.Store(true)
	return withLog(s, c.LogFormat, c.LogLevel, func(log io.Writer) error {
		c.Version, c.Log = version.Current, log
		keepPortsGuarded(s, daemon.NewLogger(log, c.LogFormat, c.LogLevel))
		return noded.Run(s.Ctx, c.Config)
	})
}

// Run serves the device until it is deleted.
func (c *NodeWireGuardCmd) Run(s *cli.Session) error {
	return network.ServeWireGuard(s.Ctx, c.Device, s.Stdout)
}
