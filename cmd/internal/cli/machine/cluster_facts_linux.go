package machine

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/daemon/serviceflags"
	"github.com/berthdev/berth/cmd/internal/version"
)

// machineFacts is the JSON output of facts.
type machineFacts struct {
	membership
	Version       string         `json:"version"` // of the installed program
	BootID        string         `json:"boot_id"`
	RebootPending bool           `json:"reboot_pending"`
	Services      []serviceFacts `json:"services"`
}

type serviceFacts struct {
	Role           object.Role `json:"role"`
	Active         bool        `json:"active"`
	RunningVersion string      `json:"running_version"`
	Flags          []string    `json:"flags"`
	ExtraFlags     []string    `json:"extra_flags"`
}

// Run prints what the machine knows about itself. It asks no master.
func (c *ClusterFactsCmd) Run(s *cli.Session) error {
	if err := requireRoot(); err != nil {
		return err
	}
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return err
	}
	facts := machineFacts{
		membership:    c.membership(),
		Version:       version.Current,
		BootID:        strings.TrimSpace(string(boot)),
		RebootPending: pathExists("/run/reboot-required"),
		Services:      []serviceFacts{},
	}
	for _, role := range facts.Roles {
		run := c.service(role)
		flags := slices.DeleteFunc(append([]string{}, run.flags()...), hasFlag("--join-token"))
		facts.Services = append(facts.Services, serviceFacts{
			Role:           role,
			Active:         run.active(s.Ctx),
			RunningVersion: run.runningVersion(s.Ctx),
			Flags:          flags,
			ExtraFlags:     serviceflags.Extra(role, flags),
		})
	}
	if c.JSON {
		return s.JSON(facts)
	}
	facts.print(s.Stdout)
	return nil
}

func (f machineFacts) print(w io.Writer) {
	if len(f.Roles) == 0 {
		fmt.Fprintln(w, "This machine is not a member of a cluster.")
	} else {
		fmt.Fprintf(w, "This machine is %s in cluster %s.\n", f.Name, f.Cluster)
	}
	fmt.Fprintf(w, "Installed version: %s\nBoot ID: %s\nReboot pending: %t\n", f.Version, f.BootID, f.RebootPending)
	for _, x := range f.Services {
		state := "is stopped"
		if x.Active {
			state = "runs " + cmp.Or(x.RunningVersion, "an unknown version")
		}
		fmt.Fprintf(w, "The %s %s. Its flags: %s\n", x.Role, state, strings.Join(x.Flags, " "))
	}
}

// runningVersion returns the version of the service's process, or "". The kernel keeps the program of a process even
// after an upgrade has replaced its file.
func (u unit) runningVersion(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, loginPatience)
	defer cancel()
	out, err := exec.CommandContext(ctx, "/proc/"+u.property(ctx, "MainPID")+"/exe", "version", "--json").Output()
	var versions struct {
		Berth string `json:"berth"`
	}
	if err != nil || json.Unmarshal(out, &versions) != nil {
		return ""
	}
	return versions.Berth
}
