package machine

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/alecthomas/kong"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/daemon/preflight"
)

// DoctorCmd is `berth doctor`.
type DoctorCmd struct {
	cli.JSONFlag
	For []string `enum:"dev,master,node" default:"dev" placeholder:"ROLE" help:"What to check this machine for: dev (berth dev up), master or node."`
	Dir string   `type:"path" complete:"directory" placeholder:"DIR" help:"Data directory. Default: the directory that berth dev up or berth cluster create would use."`
}

// Run prints the checks that dev up, cluster create and cluster join make with their default flags.
func (c *DoctorCmd) Run(s *cli.Session) error {
	var report preflight.Report
	var roles []object.Role
	for _, what := range slices.Compact(slices.Sorted(slices.Values(c.For))) {
		if what == "dev" {
			report = (&DevUpCmd{}).check(s, &DevCmd{Dir: cmp.Or(c.Dir, s.Env("BERTH_DEV_DIR"), systemDevDir)})
		} else {
			roles = append(roles, object.Role(what))
		}
	}
	if len(roles) > 0 {
		var create ClusterCreateCmd
		if err := kong.ApplyDefaults(&create); err != nil {
			return err
		}
		create.Data = cmp.Or(c.Dir, create.Data)
		for _, x := range checkServer(s.Ctx, create.needsWithRanges(s.Ctx, roles...)) {
			if !slices.Contains(report, x) {
				report = append(report, x)
			}
		}
	}
	if err := c.print(s, report); err != nil || len(report.With(preflight.Problem)) == 0 {
		return err
	}
	return cli.ExitCode(cli.ExitError)
}

// checkServer also checks the requirements of a running node, whose programs may have been removed since it started.
// It reports the checks that a running service makes impossible.
func checkServer(ctx context.Context, needs preflight.Needs) preflight.Report {
	needs.Containers = needs.Containers || slices.Contains(needs.Running, object.RoleNode)
	report := preflight.Run(ctx, needs)
	for _, role := range needs.Running {
		skipped := "ports"
		if role == object.RoleNode {
			skipped = "ports and address ranges"
		}
		report = append(report, preflight.Result{Check: "services", Status: preflight.OK,
			Detail: fmt.Sprintf("the %s is running, so the checks for free %s were skipped", role, skipped)})
	}
	return report
}

func (c *DoctorCmd) print(s *cli.Session, report preflight.Report) error {
	if c.JSON {
		return s.JSON(report)
	}
	for _, x := range report {
		fmt.Fprintf(s.Stdout, "%-8s %-11s %s\n", x.Status, x.Check, x.Detail)
		if x.Fix != "" {
			fmt.Fprintf(s.Stdout, "%-20s %s\n", "", x.Fix)
		}
	}
	switch n := len(report.With(preflight.Problem)); {
	case n == 0:
		fmt.Fprintln(s.Stdout, "\nThis machine is ready.")
	case slices.Contains(c.For, "dev"):
		fmt.Fprintf(s.Stdout, "\nFound %s. %s\n", cli.Plural(n, "problem"), devAlternative)
	default:
		fmt.Fprintf(s.Stdout, "\nFound %s.\n", cli.Plural(n, "problem"))
	}
	return nil
}

// requireMachine prints the warnings of a report, and returns all its problems as one error.
func requireMachine(s *cli.Session, report preflight.Report, job, alternative string) error {
	for _, x := range report.With(preflight.Warning) {
		fmt.Fprintf(s.Stderr, "Warning: %s. %s\n", x.Detail, x.Fix)
	}
	e := report.Err(job)
	if e == nil {
		return nil
	}
	if alternative != "" {
		e.Hint += "\n\n" + alternative
	}
	return e
}

// needsWithRanges adds the ranges of a new cluster to what its first machine needs.
func (c *ClusterCreateCmd) needsWithRanges(ctx context.Context, roles ...object.Role) preflight.Needs {
	needs := c.needs(ctx, roles...)
	if needs.Containers && !(pki.Files{Dir: filepath.Join(c.Data, "master", "pki")}).Joined() { // otherwise the flags have no effect
		needs.Ranges = rangesOf("--pods", c.Pods, "--services", c.Services)
	}
	return needs
}

// rangesOf returns the ranges among pairs of a flag and its value.
func rangesOf(pairs ...string) (out []preflight.Range) {
	for pair := range slices.Chunk(pairs, 2) {
		if p, ok := object.Prefix(pair[1]); ok {
			out = append(out, preflight.Range{Prefix: p, Flag: pair[0]})
		}
	}
	return out
}
