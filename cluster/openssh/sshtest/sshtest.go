// Package sshtest runs a real sshd on loopback, with real sudo and its own accounts, /etc and /run. They exist only
// in a mount namespace, so tests change nothing on the machine. A server can also drop or freeze its connections.
package sshtest

import (
	"context"
	"crypto/ed25519"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/berthdev/berth/cluster/clustertest/machine"
)

// Password is the sudo password of the account "careful".
const Password = `it's $ecret`

// accounts has root, "ops" with passwordless sudo, "careful" with a password and a noisy tcsh, "guest" without sudo,
// and "tunnel" without a shell.
const accounts = `root:x:0:0::/run:/bin/sh
sshd:x:60000:60000::/run/sshd:/bin/false
ops:x:60001:60000::/run:/bin/sh
careful:$5$berth$QELhizSyCgj5d4zx6zuCkKqSlVIjCK.xcc.OmUzLiZA:60002:60000::/run:/usr/bin/tcsh
guest:x:60003:60000::/run:/bin/sh
tunnel:x:60004:60000::/run:/bin/false
`

// serveScript runs sshd for one connection, in a private mount namespace.
const serveScript = `mount -t overlay -o "lowerdir=$1:/usr" overlay /usr && mount -n --bind run /run && mount -n --bind etc /etc &&
exec /usr/sbin/sshd -i -f /etc/sshd_config -E /run/sshd.log`

// Server is an SSH server.
type Server struct {
	// Addr is its host and port, and Key its public host key.
	Addr, Key string
	// Config is a configuration file for ssh with a key that all servers accept. It knows the host key of this one.
	Config string
	// Dir has the server's directories etc and run. sudo logs to run/sudo.log.
	Dir string
	// Accepted counts all connections, and Open those that have not ended.
	Accepted, Open atomic.Int32
	// Drop is the number of further connections that it closes at once.
	Drop atomic.Int32

	frozen sync.RWMutex
}

var userKey = sync.OnceValue(newKey)

func newKey() ed25519.PrivateKey {
	_, key, _ := ed25519.GenerateKey(nil) // The system's random source does not fail.
	return key
}

func encode(t testing.TB, key ed25519.PrivateKey) (private, public string) {
	block, err := ssh.MarshalPrivateKey(key, "")
	check(t, err)
	publicKey, err := ssh.NewPublicKey(key.Public())
	check(t, err)
	return string(pem.EncodeToMemory(block)), strings.TrimSpace(string(ssh.MarshalAuthorizedKey(publicKey)))
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Start starts a server with additional lines of sshd_config. It skips the test without root, or without the packages
// that make servers unpacks.
func Start(t testing.TB, settings ...string) *Server {
	t.Helper()
	if testing.Short() || !machine.Privileged() {
		t.Skip("needs root, and runs a real sshd")
	}
	usr := unpacked(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	dir, err := os.MkdirTemp("", "sshtest")
	check(t, err)
	s := &Server{Addr: listener.Addr().String(), Dir: dir}
	s.writeFiles(t, settings)
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			s.Accepted.Add(1)
			if s.Drop.Add(-1) >= 0 {
				conn.Close()
				continue
			}
			serving.Go(func() { s.serve(t, conn, usr) })
		}
	})
	t.Cleanup(func() {
		listener.Close()
		serving.Wait()
		Await(t, "the last commands have stopped writing", func() bool { return os.RemoveAll(dir) == nil })
	})
	return s
}

// unpacked returns the directory usr of the packages.
func unpacked(t testing.TB) string {
	t.Helper()
	for dir, _ := os.Getwd(); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		usr := filepath.Join(dir, "bin/tools/sshd/usr")
		if _, err := os.Stat(usr); err == nil {
			return usr
		}
	}
	t.Skip("needs sshd, sudo and tcsh in bin/tools/sshd")
	return ""
}

func (s *Server) writeFiles(t testing.TB, settings []string) {
	hostPrivate, hostPublic := encode(t, newKey())
	userPrivate, userPublic := encode(t, userKey())
	s.Key = hostPublic
	s.Config = filepath.Join(s.Dir, "config")
	for _, dir := range []string{"etc", "etc/pam.d", "run", "run/sshd"} {
		check(t, os.Mkdir(filepath.Join(s.Dir, dir), 0o755))
	}
	for name, text := range map[string]string{"key": userPrivate, "etc/host_key": hostPrivate} {
		check(t, os.WriteFile(filepath.Join(s.Dir, name), []byte(text), 0o600))
	}
	for name, text := range map[string]string{
		"config": fmt.Sprintf("IdentityFile %[1]s/key\nIdentityAgent none\nUserKnownHostsFile %[1]s/known_hosts\n"+
			"GlobalKnownHostsFile none\nKexAlgorithms ecdh-sha2-nistp256", s.Dir), // That is the fastest.
		"known_hosts": "[" + strings.Replace(s.Addr, ":", "]:", 1) + " " + hostPublic,
		"etc/sshd_config": strings.Join(settings, "\n") +
			"\nHostKey /etc/host_key\nAuthorizedKeysFile /etc/authorized_keys\nStrictModes no\nBanner /etc/banner",
		"etc/authorized_keys": userPublic,
		"etc/banner":          "Authorized use only",
		"etc/passwd":          accounts,
		"etc/group":           "root:x:0:\nusers:x:60000:",
		"etc/nsswitch.conf":   "passwd: files\ngroup: files\nhosts: files",
		"etc/sudoers": "Defaults !fqdn, !syslog, !mail_no_user, lecture=never, logfile=/run/sudo.log, timestamp_timeout=0\n" +
			"Defaults:guest !authenticate\nops ALL=NOPASSWD: ALL\ncareful ALL=ALL",
		"etc/pam.d/other": "auth required pam_unix.so nodelay\naccount required pam_permit.so\nsession required pam_permit.so",
		"etc/csh.cshrc":   "echo -n Welcome; sh -c 'echo You have mail >&2'",
	} {
		check(t, os.WriteFile(filepath.Join(s.Dir, name), []byte(text+"\n"), 0o644))
	}
}

func (s *Server) serve(t testing.TB, conn net.Conn, usr string) {
	s.Open.Add(1)
	defer s.Open.Add(-1)
	defer conn.Close()
	defer context.AfterFunc(t.Context(), func() { conn.Close() })()
	cmd := exec.Command("unshare", "--mount", "sh", "-c", serveScript, "sh", usr)
	cmd.Dir = s.Dir
	cmd.Stdout = freezable{conn, s}
	cmd.Stderr = os.Stderr
	input, err := cmd.StdinPipe()
	if err != nil {
		t.Error(err)
		return
	}
	go func() {
		defer input.Close()
		_, _ = io.Copy(freezable{input, s}, conn) // An error ends the connection too.
	}()
	_ = cmd.Run() // sshd fails whenever a client disconnects.
}

// Freeze stops all traffic without closing a connection, until resume is called or the test ends.
func (s *Server) Freeze(t testing.TB) (resume func()) {
	s.frozen.Lock()
	resume = sync.OnceFunc(s.frozen.Unlock)
	t.Cleanup(resume)
	return resume
}

type freezable struct {
	to     io.Writer
	server *Server
}

func (f freezable) Write(p []byte) (int, error) {
	f.server.frozen.RLock()
	defer f.server.frozen.RUnlock()
	return f.to.Write(p)
}

// Await waits until a condition holds.
func Await(t testing.TB, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}
