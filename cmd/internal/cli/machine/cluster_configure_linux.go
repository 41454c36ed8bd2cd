package machine

import (
	"fmt"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/daemon/masterd"
	"github.com/berthdev/berth/cmd/internal/daemon/noded"
)

// Run brings the units in line with this program, and replaces the extra flags of some services.
func (c *ClusterConfigureCmd) Run(s *cli.Session) error {
	if err := c.checkFlags(); err != nil || c.DryRun {
		return err
	}
	if err := requireRoot(); err != nil {
		return err
	}
	services := Directories{Settings: c.Settings}
	for _, role := range machineRoles {
		switch replaced := slices.Contains(c.SetFlags, string(role)); {
		case replaced && !services.service(role).configured():
			return &object.Error{Code: object.CodeNotFound, Message: "this machine is not a " + string(role), Hint: "Add the role with berth cluster join."}
		case !replaced && len(c.extraOf(role)) > 0:
			return object.Errorf(object.CodeInvalid, object.Ref{}, "--%s-flag needs --set-flags %[1]s, which replaces all extra flags of that service", role)
		}
	}
	for _, role := range machineRoles {
		if run := services.service(role); run.property(s.Ctx, "FragmentPath") == run.ownPath() && run.property(s.Ctx, "LoadState") != "masked" {
			if err := run.install(s.Ctx); err != nil {
				return err
			}
		}
	}
	for _, role := range rolesAmong(c.SetFlags) {
		run := services.service(role)
		own := slices.DeleteFunc(run.flags(), func(flag string) bool { return !isOwnFlag(role)(flag) })
		if err := run.setFlags(append(own, c.extraOf(role)...)); err != nil {
			return err
		}
	}
	fmt.Fprintln(s.Stdout, "The services are configured. Changes take effect when you restart them with systemctl.")
	return nil
}

// isOwnFlag returns a function that reports whether create and join decide a flag of a service.
func isOwnFlag(role object.Role) func(string) bool {
	names := []string{"--name", "--advertise", "--data", "--join", "--join-token"}
	if role == object.RoleMaster {
		names = append(names, "--bootstrap", "--listen", "--raft")
		for _, flag := range foundingArguments(masterd.FoundingFlags{}) {
			name, _, _ := strings.Cut(flag, "=")
			names = append(names, name)
		}
	}
	return hasFlag(names...)
}

func (f ExtraFlags) extraOf(role object.Role) []string {
	if role == object.RoleMaster {
		return f.MasterFlag
	}
	return f.NodeFlag
}

// checkFlags returns an error for a flag that would keep a service from starting, or change its identity.
func (f ExtraFlags) checkFlags() error {
	var commands struct {
		Master masterd.Config `cmd:""`
		Node   noded.Config   `cmd:""`
	}
	parser, err := kong.New(&commands, kong.NoDefaultHelp())
	if err != nil {
		return err
	}
	for _, role := range machineRoles {
		flags := f.extraOf(role)
		if err := checkPlain(flags); err != nil {
			return err
		}
		if i := slices.IndexFunc(flags, isOwnFlag(role)); i >= 0 {
			name, _, _ := strings.Cut(flags[i], "=")
			return object.Errorf(object.CodeInvalid, object.Ref{}, "%s cannot be an extra flag of the %s, because berth cluster create and join set it", name, role)
		}
		if _, err := parser.Parse(append([]string{string(role)}, flags...)); err != nil {
			return &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("the extra flags of the %s are invalid: %v", role, err), Hint: fmt.Sprintf("See berth %s run --help.", role)}
		}
	}
	return nil
}
