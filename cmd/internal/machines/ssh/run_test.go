package ssh

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/openssh/sshtest"
)

func connect(t *testing.T, s *sshtest.Server, user string) *Conn {
	t.Helper()
	asked := false
	c := &Client{Config: s.Config, SudoPassword: func() (string, error) {
		if asked || user != "careful" {
			t.Error("a needless prompt for the password")
		}
		asked = true
		return sshtest.Password, nil
	}}
	t.Cleanup(c.Close)
	conn, err := c.Connect(t.Context(), Host{Destination: user + "@" + s.Addr})
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

func readRun(s *sshtest.Server, name string) string {
	text, _ := os.ReadFile(filepath.Join(s.Dir, "run", name))
	return string(text)
}

func TestScriptsRunAsRoot(t *testing.T) {
	s := sshtest.Start(t)
	args := []string{"", "a b", "it's", "$(id) `id` !! * \\", "two\nlines\n", "-n", "grüße", endMark}
	for _, user := range []string{"root", "ops", "careful"} {
		conn := connect(t, s, user)
		for _, step := range []bool{false, true} {
			out, err := conn.Run(t.Context(), Command{
				Script: "echo $(id -u)$SUDO_USER\nprintf '%s|' \"$@\"; cat; printf 'bad\\033[2J' >&2; exit 3",
				Args:   args, Stdin: strings.NewReader("token\n\x00\xff"), Step: step,
			})
			if want := "0\n" + strings.Join(args, "|") + "|token\n\x00\xff"; string(out) != want {
				t.Errorf("%s: got %q, want %q", user, out, want)
			}
			if exit, ok := errors.AsType[*ExitError](err); !ok || exit.Status != 3 || exit.Stderr != "bad\uFFFD[2J" {
				t.Errorf("%s: got %q", user, err)
			}
		}
	}
	if log := readRun(s, "sudo.log"); log == "" || strings.Contains(log, "token") || strings.Contains(log, "ecret") {
		t.Errorf("sudo has logged %q", log)
	}
}

func TestSudoErrors(t *testing.T) {
	s := sshtest.Start(t)
	for _, c := range []struct {
		user     string
		password func() (string, error)
		want     error
	}{
		{"guest", nil, ErrNoSudo},
		{"careful", nil, ErrSudoPassword},
		{"careful", func() (string, error) { return "wrong", nil }, ErrSudoPassword},
	} {
		client := &Client{Config: s.Config, SudoPassword: c.password}
		if _, err := client.Connect(t.Context(), Host{Destination: c.user + "@" + s.Addr}); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", c.user, err, c.want)
		}
	}
	sshtest.Await(t, "sudo logs a single attempt", func() bool { return strings.Contains(readRun(s, "sudo.log"), "1 incorrect password") })
}

func TestRepairedAccountWorksAtOnce(t *testing.T) {
	s := sshtest.Start(t)
	login := func(persist time.Duration) error {
		client := &Client{Config: s.Config, Persist: persist}
		defer client.Close()
		_, err := client.Connect(t.Context(), Host{Destination: "ops@" + s.Addr})
		return err
	}
	passwd := filepath.Join(s.Dir, "etc/passwd")
	accounts, _ := os.ReadFile(passwd)
	os.WriteFile(passwd, []byte(strings.ReplaceAll(string(accounts), "/bin/sh", "/bin/false")), 0o644)
	if err := login(time.Minute); !errors.Is(err, ErrNoSudo) {
		t.Fatalf("without a shell: %v", err)
	}
	os.WriteFile(passwd, accounts, 0o644)
	if err := login(time.Second); err != nil {
		t.Errorf("with a shell: %v", err)
	}
}

func TestRunLimits(t *testing.T) {
	conn := connect(t, sshtest.Start(t), "root")
	run := func(c Command) error {
		_, err := conn.Run(t.Context(), c)
		return err
	}
	if err := run(Command{Script: "yes"}); !object.IsCode(err, object.CodeTooLarge) {
		t.Errorf("endless output: %v", err)
	}
	if err := run(Command{Script: "while echo; do sleep 0.1; done", Timeout: time.Millisecond}); !errors.Is(err, ErrUnreachable) {
		t.Errorf("an endless command: %v", err)
	}
	if err := run(Command{Script: "cat", Stdin: iotest.ErrReader(os.ErrPermission)}); !errors.Is(err, os.ErrPermission) {
		t.Errorf("unreadable input: %v", err)
	}
	if err := run(Command{Script: "exit 255"}); !errors.As(err, new(*ExitError)) {
		t.Errorf("the exit status of ssh: %v", err)
	}
	conn.Close()
	if err := run(Command{Script: ":"}); !errors.Is(err, ErrUnreachable) {
		t.Errorf("a closed connection: %v", err)
	}
}
