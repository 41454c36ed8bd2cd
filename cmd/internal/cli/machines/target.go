package machines

import (
	"fmt"
	"strings"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/config"
	"github.com/berthdev/berth/cmd/internal/cli/stack"
	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/machines/apply"
	"github.com/berthdev/berth/cmd/internal/machines/programs"
	"github.com/berthdev/berth/cmd/internal/version"
	"github.com/berthdev/berth/hcl"
)

// target is what a command is about, from a directory or a saved plan.
type target struct {
	dir      string
	programs string // the setting of the machines block
	config   machines.Config
	options  machines.Options
	saved    *machines.Saved // nil for a directory
}

// load evaluates a directory of machine blocks.
func load(s *cli.Session, dir string, vars config.VariableFlags, f stack.MachineFlags, destroyData bool) (*target, error) {
	if destroyData && len(f.Replace)+len(f.Lost) == 0 {
		return nil, &object.Error{Code: object.CodeInvalid, Message: "--destroy-data needs --replace or --lost", Hint: "The volumes of a working machine are moved before its removal."}
	}
	store, err := storeLocation(f)
	if err != nil {
		return nil, err
	}
	declared, err := config.LoadMachines(s, dir, vars)
	if err != nil {
		return nil, err
	}
	options := machines.Options{Reboot: f.Reboot, Replace: f.Replace, Lost: f.Lost, DestroyData: destroyData, AllowDegraded: f.AllowDegraded}
	options.Recover, options.RecoverBackup = store, f.RecoverBackup
	return &target{dir: dir, programs: declared.Programs, config: configOf(declared), options: options}, nil
}

func configOf(declared *hcl.Machines) machines.Config {
	c := machines.Config{ClusterID: declared.Cluster, Version: declared.Version, Format: version.Format(declared.Version), Founding: map[string]string{}}
	c.APIFrom, c.SecurityUpdates = declared.APIFrom, declared.SecurityUpdates
	for _, flag := range declared.FoundingFlags {
		name, value, _ := strings.Cut(strings.TrimPrefix(flag, "--"), "=")
		c.Founding[name] = value
	}
	for _, m := range declared.Machines {
		c.Machines = append(c.Machines, machines.Machine{
			Name:        m.Name,
			SSH:         m.SSH,
			HostKey:     m.HostKey,
			Advertise:   m.Advertise,
			Roles:       machines.Roles{Master: m.Master, Node: m.Node, Ingress: m.Ingress},
			MasterFlags: m.MasterFlags,
			NodeFlags:   m.NodeFlags,
			Range:       m.Range,
		})
	}
	return c
}

func (t *target) connect(s *cli.Session) (*apply.Fleet, error) {
	progress := func(message string) { fmt.Fprintln(s.Stderr, message) }
	return apply.Connect(s.Ctx, s.SSH(), apply.Options{
		Config:   t.config,
		Programs: &programs.Finder{Dir: t.dir, Source: t.programs, Downloads: version.Downloads, Version: t.config.Version, Progress: progress},
		User:     userName(s),
		API:      client.Config{Reason: s.Flags.Reason, Override: s.Flags.OverridePolicy, OverrideFreeze: s.Flags.OverrideFreeze},
	})
}

// userName returns the name for locks, the audit log and a new login.
func userName(s *cli.Session) string {
	for _, variable := range []string{"SUDO_USER", "USER", "USERNAME"} {
		if name := s.Env(variable); name != "root" && pki.CheckName(name) == nil {
			return name
		}
	}
	return "admin"
}
