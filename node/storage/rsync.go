package storage

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// daemonConfig lets the other side of a connection read one directory and nothing else. Because of the chroot,
// a symbolic link that a pod has made cannot lead to the files of the node.
const daemonConfig = `log file = /dev/null
reverse lookup = no
[volume]
path = %BERTH_DIRECTORY%
use chroot = yes
read only = yes
munge symlinks = no
numeric ids = yes
uid = 0
gid = 0
`

// relayShell is the remote shell of rsync's client. It connects the client with the file descriptor 3, and
// ends when the source closes the connection.
const relayShell = `sh -c 'exec 2>/dev/null 4<&0; cat <&4 >&3 & exec cat <&3' sh`

// pullOptions make an exact copy. Files are updated in place, so that a small change of a large file needs neither
// the time nor the room for a second copy of it. The excluded attributes belong to the node or its file system.
// Without the second --xattrs, rsync omits the attributes in which rsync --fake-super keeps owners.
var pullOptions = []string{
	"--archive", "--hard-links", "--acls", "--xattrs", "--xattrs", "--numeric-ids", "--inplace", "--delete-before", "--timeout=300",
	"--filter=-x system.*", "--filter=-x security.selinux", "--filter=-x btrfs.*", "--blocking-io", "--rsh=" + relayShell,
}

// rsyncVanished is the exit code of rsync if files were deleted while it ran.
const rsyncVanished = 24

// rsyncError is a failure of rsync with its first message.
type rsyncError struct {
	code    int
	message string
}

func (e *rsyncError) Error() string {
	return fmt.Sprintf("%s (exit code %d of rsync)", e.message, e.code)
}

// serveDirectory lets the rsync at the other end of a connection read a directory. scratch is a directory for
// a temporary file.
func serveDirectory(ctx context.Context, conn io.ReadWriteCloser, dir, scratch string) error {
	config, err := os.CreateTemp(scratch, ".rsyncd-")
	if err != nil {
		return err
	}
	defer os.Remove(config.Name())
	_, err = config.WriteString(daemonConfig)
	if err = errors.Join(err, config.Close()); err != nil {
		return err
	}
	_, err = runRsync(ctx, conn, func(cmd *exec.Cmd, socket *os.File) {
		cmd.Args = append(cmd.Args, "--server", "--daemon", "--config="+config.Name(), ".")
		cmd.Env = append(cmd.Env, "BERTH_DIRECTORY="+dir)
		cmd.Stdin, cmd.Stdout = socket, socket
	})
	return err
}

// pullDirectory makes a directory equal to the one that is served at the other end of a connection. It returns
// the first line that rsync prints.
func pullDirectory(ctx context.Context, conn io.ReadWriteCloser, dir string, options ...string) (string, error) {
	return runRsync(ctx, conn, func(cmd *exec.Cmd, socket *os.File) {
		cmd.Args = slices.Concat(cmd.Args, pullOptions, options, []string{"source::volume/", dir + "/"})
		cmd.ExtraFiles = []*os.File{socket}
	})
}

// findRsync returns the path of the program.
func findRsync() (string, error) {
	path, err := exec.LookPath("rsync")
	if err != nil {
		return "", refusal("rsync is not installed, and a node needs it to move volumes; install the package rsync")
	}
	return path, nil
}

// runRsync runs rsync with a socket that leads to a connection, and closes that.
func runRsync(ctx context.Context, conn io.ReadWriteCloser, prepare func(cmd *exec.Cmd, socket *os.File)) (string, error) {
	defer conn.Close()
	path, err := findRsync()
	if err != nil {
		return "", err
	}
	ours, theirs, err := socketPair()
	if err != nil {
		return "", err
	}
	defer ours.Close()
	var stdout, stderr firstLine
	cmd := exec.CommandContext(ctx, path)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "LC_ALL=C"}
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return unix.Kill(-cmd.Process.Pid, unix.SIGKILL) } // rsync forks
	prepare(cmd, theirs)
	if err := errors.Join(cmd.Start(), theirs.Close()); err != nil {
		return "", err
	}
	// An error of either copy reaches rsync as the end of its connection, and it reports that.
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		if err := relay(conn, ours); err != nil {
			_ = ours.Close()
		}
	}()
	go func() {
		_ = relay(ours, conn)
		_ = ours.CloseWrite()
	}()
	err = cmd.Wait()
	if cmd.Stdin != nil && ctx.Err() == nil { // the client needs the last bytes of the daemon
		select {
		case <-sent:
		case <-time.After(time.Minute):
		}
	}
	exit := new(exec.ExitError)
	switch {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case errors.As(err, &exit):
		return "", &rsyncError{exit.ExitCode(), strings.TrimPrefix(stderr.String(), "rsync: ")}
	}
	return stdout.String(), err
}

// relaySize is the size of the buffers between rsync and a connection.
const relaySize = 256 << 10

// relay is io.Copy with a buffer of relaySize, which the ReadFrom and WriteTo of connections would replace.
func relay(to io.Writer, from io.Reader) error {
	_, err := io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{from}, make([]byte, relaySize))
	return err
}

func socketPair() (*net.UnixConn, *os.File, error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, err
	}
	for _, fd := range fds {
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, 2*relaySize) // it only saves time
	}
	ours, theirs := os.NewFile(uintptr(fds[0]), "rsync"), os.NewFile(uintptr(fds[1]), "rsync")
	defer ours.Close()
	conn, err := net.FileConn(ours)
	if err != nil {
		return nil, nil, errors.Join(err, theirs.Close())
	}
	return conn.(*net.UnixConn), theirs, nil
}

// firstLine keeps the first line of an output, which can be as long as the list of all files. It skips warnings
// about files that were deleted.
type firstLine struct {
	text []byte
	done bool
}

func (f *firstLine) Write(p []byte) (int, error) {
	const most = 500
	for rest := p; len(rest) > 0 && !f.done; {
		var line []byte
		line, rest, f.done = bytes.Cut(rest, []byte("\n"))
		f.text = append(f.text, line[:min(len(line), most-len(f.text))]...)
		if f.done && (len(f.text) == 0 || bytes.Contains(f.text, []byte("has vanished: "))) {
			f.text, f.done = nil, false
		}
	}
	return len(p), nil
}

func (f *firstLine) String() string { return string(f.text) }
