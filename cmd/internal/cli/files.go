package cli

import (
	"errors"
	"io"
	"io/fs"
	"os"

	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl"
	"github.com/berthdev/berth/planner"
)

// WriteNamed writes a file named by a flag or argument. Only the owner can read a new file: plans,
// snapshots and images can contain secrets.
func WriteNamed(name string, write func(io.Writer) error) error {
	return WriteWithMode(name, 0o600, write)
}

// PublicFile is the mode of a file that is meant to be published, and has no secrets.
const PublicFile = 0o644

// WriteWithMode works like writeNamed, with the mode that a new file gets.
func WriteWithMode(name string, mode fs.FileMode, write func(io.Writer) error) error {
	if name == "-" {
		return &object.Error{Code: object.CodeInvalid, Message: `"-" is not a file name`, Hint: "For standard output use /dev/stdout."}
	}
	return durable.Write(name, mode, write)
}

func ReadPlan(file string) (*object.Plan, error) {
	b, err := hcl.ReadFile(file)
	switch info, statErr := os.Stat(file); {
	case errors.Is(err, fs.ErrNotExist):
		return nil, &object.Error{Code: object.CodeNotFound, Message: "there is no saved plan " + file, Hint: "berth plan --out FILE writes one. To apply the configuration in a directory, use -C."}
	case statErr == nil && info.IsDir():
		return nil, &object.Error{Code: object.CodeInvalid, Message: file + " is a directory, not a saved plan", Hint: "To apply the configuration in a directory, use -C: berth -C " + file + " apply"}
	case err != nil:
		return nil, err
	}
	return planner.ReadPlan(file, b)
}
