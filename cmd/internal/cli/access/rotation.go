package access

import (
	"io"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// RotationFlags are the flags of both rotations.
type RotationFlags struct {
	cli.JSONFlag
	AutoApprove bool `help:"Skip the interactive approval."`
	DryRun      bool `help:"Show what the rotation would do and what would stop working, and change nothing."`
}

// text returns the stream for everything but the JSON result.
func (f RotationFlags) text(s *cli.Session) io.Writer {
	if f.JSON {
		return s.Stderr
	}
	return s.Stdout
}

// requireAllMasters returns an error if a rotation cannot take a step.
func requireAllMasters(r object.Rotation) error {
	if len(r.Unreachable) == 0 {
		return nil
	}
	return &object.Error{Code: object.CodeUnavailable, Message: "a rotation needs all masters, and these do not answer: " + strings.Join(r.Unreachable, ", "),
		Hint: "Start them, or remove those that will not come back with berth master remove. Then run the command again."}
}
