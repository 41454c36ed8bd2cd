package machine

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
)

// ProfileFlags are the flags of the commands that save a profile.
type ProfileFlags struct {
	Type     string           `default:"cpu" enum:"cpu,heap,allocs,goroutine" placeholder:"TYPE" help:"Type of the profile: cpu for processor time, heap for the memory in use, allocs for all allocations since the start, or goroutine for the current stacks."`
	Duration *object.Duration `placeholder:"DURATION" help:"How long to record a CPU profile, up to 5m. Default: 30s."`
	Out      string           `short:"o" required:"" complete:"file" placeholder:"FILE" help:"Path of the file to write, which go tool pprof can read."`
}

// MasterProfileCmd is `berth master profile`.
type MasterProfileCmd struct {
	Name string `arg:"" help:"Name of the master."`
	ProfileFlags
}

// Run saves a profile of a master.
func (c *MasterProfileCmd) Run(s *cli.Session) error {
	return c.save(s, (*client.Client).MasterProfile, c.Name)
}

// NodeProfileCmd is `berth node profile`.
type NodeProfileCmd struct {
	lookup.NodeArg
	ProfileFlags
}

// Run saves a profile of a node's agent.
func (c *NodeProfileCmd) Run(s *cli.Session) error {
	return c.save(s, (*client.Client).NodeProfile, c.Node)
}

// save opens the file before it requests the profile, so that a wrong path is reported at once. The confirmation goes to
// standard error, because the file may be standard output.
func (f *ProfileFlags) save(s *cli.Session, fetch func(*client.Client, context.Context, string, client.ProfileOptions) ([]byte, error), name string) error {
	options := client.ProfileOptions{Type: f.Type}
	if f.Duration != nil {
		if options.Duration = f.Duration.D(); options.Duration <= 0 {
			return &object.Error{Code: object.CodeInvalid, Message: "--duration must be longer than zero", Hint: "Give a duration such as 30s."}
		}
	}
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	var data []byte
	var refused error
	err = cli.WriteNamed(f.Out, func(w io.Writer) error {
		if data, refused = fetch(cl, s.Ctx, name, options); refused != nil {
			return refused
		}
		_, err := w.Write(data)
		return err
	})
	if err != nil {
		return cmp.Or(refused, err) // err would blame the file
	}
	fmt.Fprintf(s.Stderr, "Saved the %s profile of %s to %s (%s). Open it with go tool pprof.\n", f.Type, name, f.Out, object.Bytes(len(data)).Human())
	return nil
}
