package cli

import (
	"fmt"
	"os"

	"github.com/berthdev/berth/cluster/object"
)

// AskStoreSecret prompts for a secret that opens the store of a backup. hint says how to pass it without a terminal.
func (s *Session) AskStoreSecret(label, hint string) (string, error) {
	f, ok := s.Stdin.(*os.File)
	if !ok || !s.Interactive() {
		return "", &object.Error{Code: object.CodeInvalid, Message: "the store cannot be opened without this value: " + label, Hint: hint}
	}
	fmt.Fprint(s.Stderr, label+": ")
	return s.ReadHidden(f)
}
