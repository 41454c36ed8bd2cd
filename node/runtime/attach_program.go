package runtime

import (
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	specs "github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/node/runtime/container"
)

// withAttachedCommand makes the command of a client that of the container. It runs under the init program if the node
// has one, because the first process of a container ignores Ctrl-C unless it has a handler.
func withAttachedCommand(s container.Spec, entrypoint []string) container.Spec {
	c := *s.Attached
	if s.KeepsEntrypoint {
		c.Args = slices.Concat(entrypoint, c.Args)
	}
	if program, err := initMount(); err == nil {
		c.Args = slices.Concat([]string{initTarget, "-g", "--"}, c.Args) // -g signals the children too, as a terminal does
		s.Mounts = append(slices.Clone(s.Mounts), program)
	}
	s.Command, s.Args, s.Reap, s.Attached = c.Args, nil, false, &c
	return s
}

// checkProgram looks for the program of a created container whose first process is the init program, which would report
// a missing one as exit code 1. It accepts the program if it cannot decide.
func checkProgram(pid uint32, p *specs.Process) error {
	if p.Args[0] != initTarget {
		return nil
	}
	root, err := os.Open(fmt.Sprintf("/proc/%d/root", pid))
	if err != nil {
		return nil
	}
	defer root.Close()
	program := p.Args[slices.Index(p.Args, "--")+1]
	problem := &container.ProgramError{ExitCode: exitNotFound, Message: fmt.Sprintf("the container has no program %q", program)}
	for _, file := range programPaths(program, p) {
		if !path.IsAbs(file) {
			file = p.Cwd + "/" + file
		}
		mode, err := modeIn(root, file)
		if errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENOTDIR) {
			continue
		}
		if err != nil || mode.IsRegular() && mode&0o111 != 0 {
			return nil
		}
		problem = &container.ProgramError{ExitCode: exitNotExecutable, Message: fmt.Sprintf("%q is not executable", file)}
	}
	return problem
}

// programPaths returns the files that execvp tries.
func programPaths(program string, p *specs.Process) (files []string) {
	if strings.Contains(program, "/") {
		return []string{program}
	}
	dirs := "/bin:/usr/bin"
	for _, variable := range p.Env {
		if value, ok := strings.CutPrefix(variable, "PATH="); ok {
			dirs = value
		}
	}
	for dir := range strings.SplitSeq(dirs, ":") {
		files = append(files, path.Join(dir, program))
	}
	return files
}

// modeIn returns the mode of a file in a container. Links are resolved within its root.
func modeIn(root *os.File, file string) (os.FileMode, error) {
	fd, err := unix.Openat2(int(root.Fd()), file, &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_IN_ROOT})
	if err != nil {
		return 0, err
	}
	f := os.NewFile(uintptr(fd), file)
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Mode(), nil
}
