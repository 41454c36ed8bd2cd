package openssh

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/openssh/sshtest"
)

func connect(t *testing.T, s *sshtest.Server, persist time.Duration) *Conn {
	t.Helper()
	conn, err := Connect(t.Context(), pinned(s), Options{Config: s.Config, Persist: persist})
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

func TestCommandsShareALogin(t *testing.T) {
	s, other, addr := sshtest.Start(t), sshtest.Start(t), echoServer(t)
	for range 7 {
		conn := connect(t, s, time.Minute)
		echo(t, conn.Dial, addr).Close()
		if _, err := conn.Dial(t.Context(), "tcp", closedPort); !errors.Is(err, errPortClosed) {
			t.Errorf("a closed port: %v", err)
		}
		conn.Close()
	}
	if logins := s.Accepted.Load(); logins != 1 {
		t.Errorf("seven commands have needed %d logins", logins)
	}
	if _, err := Connect(t.Context(), Host{pinned(s).Destination, other.Key}, Options{Config: s.Config, Persist: time.Minute}); !errors.Is(err, ErrChangedHostKey) {
		t.Errorf("another pinned key: %v", err)
	}
	connect(t, s, time.Second).Close()
	sshtest.Await(t, "the idle login has ended", func() bool { return s.Open.Load() == 0 })
}

func TestRefusedForwardingEndsSharedLogins(t *testing.T) {
	s, addr := sshtest.Start(t), echoServer(t)
	keys := filepath.Join(s.Dir, "etc/authorized_keys")
	key, _ := os.ReadFile(keys)
	os.WriteFile(keys, append([]byte("no-port-forwarding "), key...), 0o644)

	// One command can have several logins at a host, and all of them have the restriction.
	idle, unused, failing := connect(t, s, time.Minute), connect(t, s, time.Minute), connect(t, s, time.Minute)
	idle.Close()
	if _, err := failing.Dial(t.Context(), "tcp", addr); !errors.Is(err, ErrNoForwarding) {
		t.Fatalf("with the restricted key: %v", err)
	}
	failing.Close()
	unused.Close()

	os.WriteFile(keys, key, 0o644)
	next := connect(t, s, time.Second)
	forwarded, err := next.Dial(t.Context(), "tcp", addr)
	if err != nil {
		t.Fatalf("with the repaired key: %v", err)
	}
	forwarded.Close()
	next.Close()
	sshtest.Await(t, "all logins have ended", func() bool { return s.Open.Load() == 0 })
}

func TestHangingLoginIsReplaced(t *testing.T) {
	s := sshtest.Start(t)
	connect(t, s, time.Minute).Close()
	resume := s.Freeze(t)
	connected := make(chan error)
	go func() {
		conn, err := Connect(t.Context(), pinned(s), Options{Config: s.Config, Persist: time.Second})
		if err == nil {
			conn.Close()
		}
		connected <- err
	}()
	sshtest.Await(t, "a second login begins", func() bool { return s.Accepted.Load() == 2 })
	resume()
	if err := <-connected; err != nil {
		t.Fatal(err)
	}
	sshtest.Await(t, "both logins have ended", func() bool { return s.Open.Load() == 0 })
}

func TestSignInLinkIsShownDuringTheLogin(t *testing.T) {
	config := filepath.Join(sshtest.Start(t).Dir, "proxy")
	os.WriteFile(config, []byte(`ProxyCommand sh -c 'printf "Open https://sso.example/\033[2J\n" >&2; cat >&2'`), 0o600)
	for _, separate := range []bool{false, true} {
		var shown Tail
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() {
			_, err := Connect(ctx, Host{Destination: closedPort}, Options{Config: config, Notices: &shown, separateLogins: separate})
			ended <- err
		}()
		sshtest.Await(t, "the link is shown", func() bool { return strings.Contains(shown.String(), "Open https://sso.example/\uFFFD[2J") })
		cancel()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("the login had already ended with %v", err)
		}
	}
}
