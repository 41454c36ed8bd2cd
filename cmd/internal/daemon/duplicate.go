package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cluster/object"
)

// duplicateFile, in the data directory, has the message with which the masters refused this machine.
const duplicateFile = "duplicate"

// IsDuplicate reports whether an error says that another running machine has this one's identity.
func IsDuplicate(err error) bool {
	e, ok := errors.AsType[*object.Error](err)
	return ok && e.Reason == object.ReasonDuplicateIdentity
}

// WasDuplicate reports whether the masters have refused the master or node of a data directory as a duplicate.
func WasDuplicate(data string) bool {
	_, err := os.Stat(filepath.Join(data, duplicateFile))
	return err == nil
}

// RunUnlessDuplicate runs the master or node of a data directory. Once that has been refused as a duplicate, it does
// not start again, because its outdated data would replace the other machine during the next reboot.
func RunUnlessDuplicate(data string, role object.Role, run func() error) error {
	file := filepath.Join(data, duplicateFile)
	message, err := os.ReadFile(file)
	if err == nil {
		return explainDuplicate(strings.TrimSpace(string(message)), file, role)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot read the data directory: %w", err)
	}
	err = run()
	if !IsDuplicate(err) {
		return err
	}
	refusal, _ := errors.AsType[*object.Error](err)
	if err := durable.Replace(file, []byte(refusal.Message+"\n")); err != nil {
		return fmt.Errorf("%w; this cannot be recorded: %w", refusal, err)
	}
	return explainDuplicate(refusal.Message, file, role)
}

func explainDuplicate(message, file string, role object.Role) error {
	return &object.Error{
		Code:    object.CodeConflict,
		Reason:  object.ReasonDuplicateIdentity,
		Message: message,
		Hint: fmt.Sprintf("This %s stays stopped, and its data is kept. To add this machine to the cluster, move %s away and join with another name. "+
			"To use it in place of the other machine, switch that one off for good, and delete %s.", role, filepath.Dir(file), file),
	}
}
