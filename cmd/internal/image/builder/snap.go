package builder

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// TempDir returns the directory for the files that the builder has to read. A Docker from Ubuntu's snap has its own /tmp,
// and reads no hidden directory of the user, so it gets the directory that snapd shares with it.
func (b *Builder) TempDir() string {
	program, _ := exec.LookPath(b.program)
	target, _ := filepath.EvalSymlinks(program)
	isSnap := filepath.Base(target) == "snap"
	isPrivate := strings.HasPrefix(os.TempDir()+"/", "/tmp/")
	home, err := os.UserHomeDir()
	if !isSnap || !isPrivate || err != nil {
		return os.TempDir()
	}
	shared := filepath.Join(home, "snap", b.program, "common")
	if _, err := os.Stat(shared); err != nil { // snapd creates it when it first runs the program.
		return home
	}
	return shared
}
