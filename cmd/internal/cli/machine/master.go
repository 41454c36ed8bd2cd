package machine

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/daemon"
	"github.com/berthdev/berth/cmd/internal/daemon/masterd"
	"github.com/berthdev/berth/cmd/internal/version"
	"github.com/berthdev/berth/cmd/internal/view"
)

// MasterCmd groups the commands for masters.
type MasterCmd struct {
	Run     MasterRunCmd     `cmd:"" help:"Run a master in the foreground."`
	List    MasterListCmd    `cmd:"" default:"1" help:"List the masters."`
	Remove  MasterRemoveCmd  `cmd:"" help:"Remove a master from the cluster."`
	Profile MasterProfileCmd `cmd:"" help:"Save a CPU or memory profile of a master."`
}

// MasterRunCmd is `berth master run`.
type MasterRunCmd struct{ masterd.Config }

// Run runs a master until the command is interrupted.
func (c *MasterRunCmd) Run(s *cli.Session) error {
	s.EndsItself.Store(true)
	return withLog(s, c.LogFormat, c.LogLevel, func(log io.Writer) error {
		c.Version, c.Log = version.Current, log
		c.Founded = isCreatedService(s)
		keepPortsGuarded(s, daemon.NewLogger(log, c.LogFormat, c.LogLevel))
		return masterd.Run(s.Ctx, c.Config)
	})
}

// foundingArguments returns the flags for berth master run.
func foundingArguments(f masterd.FoundingFlags) []string {
	return []string{"--pods=" + f.Pods, fmt.Sprintf("--node-bits=%d", f.NodeBits), "--services=" + f.Services, "--node-ports=" + f.NodePorts,
		"--network-mode=" + f.NetworkMode, "--network-access=" + f.NetworkAccess}
}

// MasterListCmd is `berth master list`.
type MasterListCmd struct{ cli.JSONFlag }

// Run lists the masters as the leader sees them.
func (c *MasterListCmd) Run(s *cli.Session) error {
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	masters, err := cl.Masters(s.Ctx)
	if object.IsCode(err, object.CodeNoLeader) {
		// Without a leader, print what the master that answers knows of the others.
		s.PrintError(err)
		st, statusErr := cl.Status(s.Ctx)
		if statusErr != nil {
			return statusErr
		}
		masters, err = st.Masters, nil
	}
	if err != nil {
		return err
	}
	if c.JSON {
		return s.JSON(masters)
	}
	rows := [][]string{{"NAME", "API", "RAFT", "ROLE", "STATE"}}
	snapshots := slices.ContainsFunc(masters, func(m object.Master) bool { return m.Storage != object.MasterStorage{} })
	if snapshots {
		rows[0] = append(rows[0], "SNAPSHOT")
	}
	for _, m := range masters {
		role := "follower"
		if m.Leader {
			role = "leader"
		} else if !m.Voter {
			role = "joining"
		}
		row := []string{m.Name, m.API, m.Raft, role, view.MasterState(&m, time.Now())}
		if snapshots {
			row = append(row, view.MasterSnapshots(m.Storage, time.Now()))
		}
		rows = append(rows, row)
	}
	return s.Table(rows...)
}

// MasterRemoveCmd is `berth master remove`.
type MasterRemoveCmd struct {
	Name     string `arg:"" help:"Name of the master."`
	IfExists bool   `help:"Succeed if there is no such master."`
}

// Run removes a master from the members.
func (c *MasterRemoveCmd) Run(s *cli.Session) error {
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	err = cl.RemoveMaster(s.Ctx, c.Name)
	if c.IfExists && object.IsCode(err, object.CodeNotFound) {
		fmt.Fprintf(s.Stdout, "There is no master %s.\n", c.Name)
		return nil
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "Master %s is no longer a member.\n", c.Name)
	return nil
}
