package openssh

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/openssh/sshtest"
)

// closedPort is outside of the range from which listeners get their ports.
const closedPort = "127.0.0.1:1"

func pinned(s *sshtest.Server) Host { return Host{"tunnel@" + s.Addr, s.Key} }

func echoServer(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go func() {
				defer conn.Close()
				io.Copy(conn, conn)
			}()
		}
	}()
	return l.Addr().String()
}

// echo returns a connection that has carried data in both directions.
func echo(t *testing.T, dial func(context.Context, string, string) (net.Conn, error), addr string) net.Conn {
	t.Helper()
	var conn net.Conn
	sshtest.Await(t, "a connection opens", func() bool { // A busy machine may exceed dialTimeout.
		var err error
		if conn, err = dial(t.Context(), "tcp", addr); err != nil {
			t.Log(err)
		}
		return err == nil
	})
	t.Cleanup(func() { conn.Close() })
	fmt.Fprintln(conn, "hello")
	if line, err := bufio.NewReader(conn).ReadString('\n'); line != "hello\n" {
		t.Fatalf("got %q, %v", line, err)
	}
	return conn
}

func TestLoginErrors(t *testing.T) {
	s, other := sshtest.Start(t), sshtest.Start(t)
	expect := func(host Host, want error) {
		t.Helper()
		_, err := Connect(t.Context(), host, Options{Config: s.Config})
		if !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	expect(Host{Destination: closedPort}, ErrUnreachable)
	expect(Host{Destination: "stranger@" + s.Addr}, ErrRefused)
	expect(Host{Destination: other.Addr}, ErrUnknownHostKey)
	expect(Host{s.Addr, other.Key}, ErrChangedHostKey)
	os.WriteFile(filepath.Join(s.Dir, "known_hosts"), []byte("* "+other.Key), 0o600)
	expect(Host{Destination: s.Addr}, ErrChangedHostKey)
	t.Setenv("PATH", "")
	expect(pinned(s), ErrNotInstalled)
}

func TestForwarding(t *testing.T) {
	addr := echoServer(t)
	for _, separate := range []bool{false, true} {
		s := sshtest.Start(t, "PermitOpen "+addr+" "+closedPort)
		conn, err := Connect(t.Context(), pinned(s), Options{Config: s.Config, separateLogins: separate})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Dial(t.Context(), "tcp", s.Addr); !errors.Is(err, ErrNoForwarding) {
			t.Errorf("a forbidden port: %v", err)
		}
		if _, err := conn.Dial(t.Context(), "tcp", closedPort); !errors.Is(err, errPortClosed) {
			t.Errorf("a closed port: %v", err)
		}
		echo(t, conn.Dial, addr)
		if logins := s.Accepted.Load(); (logins > 1) != separate {
			t.Errorf("%d logins with separateLogins = %t", logins, separate)
		}
		conn.Close()
		sshtest.Await(t, "all logins have ended", func() bool { return s.Open.Load() == 0 })
	}
}

func TestBusyBastion(t *testing.T) {
	bastion, s := sshtest.Start(t), sshtest.Start(t)
	long := filepath.Join(t.TempDir(), strings.Repeat("long ", 30))
	os.Mkdir(long, 0o700)
	t.Setenv("TMPDIR", long)
	config := filepath.Join(s.Dir, "aliases")
	_, port, _ := net.SplitHostPort(s.Addr)
	os.WriteFile(config, fmt.Appendf(nil, "Include %s\nHost inner\nHostName 127.0.0.1\nPort %s\nProxyJump tunnel@%s\nRemoteCommand top\n",
		bastion.Config, port, bastion.Addr), 0o600)
	bastion.Drop.Store(2)
	conn, err := Connect(t.Context(), Host{"inner", s.Key}, Options{Config: config})
	if err != nil {
		t.Fatal(err)
	}
	if name, err := HostName(t.Context(), conn.Host(), conn.options); name != "127.0.0.1" {
		t.Errorf("the host name is %q, %v", name, err)
	}
	echo(t, conn.Dial, echoServer(t))
	conn.Close()
	sshtest.Await(t, "the login at the bastion has ended", func() bool { return bastion.Open.Load() == 0 })
}

func TestDialerLeavesBrokenHosts(t *testing.T) {
	addr := echoServer(t)
	strict, first, second := sshtest.Start(t, "AllowTcpForwarding no"), sshtest.Start(t), sshtest.Start(t)
	d, err := Via([]string{closedPort, pinned(strict).String(), pinned(second).String(), pinned(first).String()}, first.Config)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	resume := second.Freeze(t)
	watch := echo(t, d.Dial, addr)
	first.Freeze(t)
	resume()
	echo(t, d.Dial, addr)
	if _, err := watch.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("the connection through the frozen host ended with %v", err)
	}
}

func TestLoginEndsWithKilledProcess(t *testing.T) {
	if addr := os.Getenv("TEST_SSH_ADDR"); addr != "" {
		conn, err := Connect(t.Context(), Host{Destination: addr}, Options{Config: os.Getenv("TEST_SSH_CONFIG")})
		if err != nil {
			t.Fatal(err)
		}
		fmt.Println(conn.dir)
		io.ReadAll(os.Stdin)
		return
	}
	s := sshtest.Start(t)
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run", t.Name())
	child.Env = append(os.Environ(), "TEST_SSH_ADDR="+s.Addr, "TEST_SSH_CONFIG="+s.Config)
	child.StdinPipe()
	output, _ := child.StdoutPipe()
	child.Start()
	var dir string
	fmt.Fscan(output, &dir)
	if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o700 {
		t.Fatalf("the socket has no private directory: %v, %v", info, err)
	}
	child.Process.Kill()
	child.Wait()
	sshtest.Await(t, "the login and its directory are gone", func() bool {
		_, err := os.Stat(dir)
		return err != nil && s.Open.Load() == 0
	})
}
