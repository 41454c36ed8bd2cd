package machine

import (
	"crypto/sha256"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/daemon/masterd"
	"github.com/berthdev/berth/cmd/internal/daemon/noded"
	"github.com/berthdev/berth/cmd/internal/daemon/serviceflags"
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
		if err := refreshUnit(s, services.service(role)); err != nil {
			return err
		}
	}
	if services.service(object.RoleNode).configured() {
		if err := systemNeedrestart.exemptNode(); err != nil {
			return err
		}
	}
	for _, role := range rolesAmong(c.SetFlags) {
		run := services.service(role)
		own := slices.DeleteFunc(run.flags(), func(flag string) bool { return !serviceflags.IsOwn(role, flag) })
		if err := run.setFlags(append(own, c.extraOf(role)...)); err != nil {
			return err
		}
	}
	fmt.Fprintln(s.Stdout, "The services are configured. Changes take effect when you restart them with systemctl.")
	return nil
}

// refreshUnit replaces a unit that Berth has written. It leaves those of packages and of users alone.
func refreshUnit(s *cli.Session, run unit) error {
	if run.property(s.Ctx, "FragmentPath") != run.ownPath() {
		return nil
	}
	text, err := os.ReadFile(run.ownPath())
	if err != nil {
		return err
	}
	if !isUnedited(text) {
		fmt.Fprintf(s.Stderr, "Warning: %s has been edited, so it is not updated.\n", run.ownPath())
		return nil
	}
	return run.install(s.Ctx)
}

// unitSums are the SHA-256 sums of all units that Berth has had, in pairs of master and node.
var unitSums = []string{
	"b2a2844e9c1a649c7a7dd3f494c9214a9a1b11e65b5ee6f76f40cb5dace45613", "d5f8778e32ec780b92e82e980fbb0a20ad8f6198d27047465cc08fba961513c9",
	"1eec4006c7a6b013ca35eec967c03559006fa807af64c8259b5e40dd8924c8ec", "b03ba9c5171c1392b242df1d2bb73f6f53ebec4309c6cffb8a1fd49c662a8d95",
}

var unitProgram = regexp.MustCompile(`(?m)^ExecStart=\S+`)

// isUnedited reports whether a unit is one of Berth's, apart from the path of the program.
func isUnedited(text []byte) bool {
	packaged := unitProgram.ReplaceAll(text, []byte("ExecStart=/usr/bin/berth"))
	return slices.Contains(unitSums, fmt.Sprintf("%x", sha256.Sum256(packaged)))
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
		if i := slices.IndexFunc(flags, func(flag string) bool { return serviceflags.IsOwn(role, flag) }); i >= 0 {
			name, _, _ := strings.Cut(flags[i], "=")
			return object.Errorf(object.CodeInvalid, object.Ref{}, "%s cannot be an extra flag of the %s, because berth cluster create and join set it", name, role)
		}
		if _, err := parser.Parse(append([]string{string(role)}, flags...)); err != nil {
			return &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("the extra flags of the %s are invalid: %v", role, err), Hint: fmt.Sprintf("See berth %s run --help.", role)}
		}
	}
	return nil
}
