package cli

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/openssh"
	"github.com/berthdev/berth/cmd/internal/machines/ssh"
)

// SSH returns a new client for commands on other machines. The caller closes it.
func (s *Session) SSH() *ssh.Client {
	c := &ssh.Client{Config: s.Env("BERTH_SSH_CONFIG"), Prompt: s.Interactive(), Notices: s.Stderr}
	if share, err := strconv.ParseBool(s.Env("BERTH_SSH_SHARE")); share || err != nil {
		c.Persist = time.Minute
	}
	if password := s.Env("BERTH_SUDO_PASSWORD"); password != "" {
		c.SudoPassword = func() (string, error) { return strings.TrimRight(password, "\r\n"), nil }
	} else if terminal, ok := TerminalFile(s.Stdin); ok && s.Interactive() {
		c.SudoPassword = func() (string, error) {
			fmt.Fprint(s.Stderr, "Password for sudo on the machines: ")
			return s.ReadHidden(terminal)
		}
	}
	return c
}

// NewClient is client.New for commands. If the cluster is reached through SSH, it logs in first, so that ssh can
// prompt, and the login does not count toward the timeout of a request.
func (s *Session) NewClient(config client.Config) (*client.Client, error) {
	config.SSHConfig = s.Env("BERTH_SSH_CONFIG")
	cl, err := client.New(config)
	if err != nil || len(config.Via) == 0 || config.Dial != nil {
		return cl, err
	}
	dialer, err := openssh.Via(config.Via, config.SSHConfig)
	if err != nil {
		return nil, err
	}
	dialer.SetOptions(s.SSH().Options())
	if err := dialer.Login(s.Ctx, s.Interactive()); err != nil {
		return nil, err
	}
	return cl, nil
}
