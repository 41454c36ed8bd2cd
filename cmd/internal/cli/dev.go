package cli

import (
	"encoding/json"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
)

// devKind says whether a cluster of the client configuration is one of berth dev.
type devKind int

const (
	devNone devKind = iota
	devContainers
	devSimulated
)

// SharedDevPrefix begins the name of the directory in which the user of sudo has the certificates of such a cluster.
const SharedDevPrefix = "dev-"

// devKindOf finds that out by the place of its certificates. The configuration itself cannot say it, because earlier
// releases refuse unknown fields.
func (s *Session) devKindOf(name string) devKind {
	f, _ := client.ReadFile(client.ConfigPath(s.Environ)) // it has been read before
	certificates := filepath.Dir(f.Clusters[name].CA)     // DIR/m1/admin
	var cluster struct{ Simulated bool }
	text, err := os.ReadFile(filepath.Join(certificates, "..", "..", "dev.json"))
	switch own := err == nil && filepath.IsAbs(certificates) && json.Unmarshal(text, &cluster) == nil; {
	case own && cluster.Simulated:
		return devSimulated
	case own, strings.HasPrefix(filepath.Base(certificates), SharedDevPrefix):
		return devContainers
	}
	return devNone
}

// Simulated works like AskSimulated for commands that have reached the masters already.
func (s *Session) Simulated() bool {
	simulated, _ := s.AskSimulated() // the command's next request reports the error
	return simulated
}

// AskSimulated reports whether the last client was made for a cluster with simulated nodes. After a login, only the
// masters know that. They are asked once, and only on loopback, where those of a simulated cluster listen.
func (s *Session) AskSimulated() (bool, error) {
	cl := s.unasked.Swap(nil)
	if cl == nil || s.dev != devNone || !isLoopback(cl.Context().Address) {
		return s.dev == devSimulated, nil
	}
	status, err := cl.Status(s.Ctx)
	if object.IsCode(err, object.CodeNotFound) || object.IsCode(err, object.CodeForbidden) { // a plan does not need the status
		return false, nil
	}
	if status.Simulated {
		s.dev = devSimulated
	}
	return status.Simulated, err
}

func isLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address) // any other form is no address of a simulated master
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

// withDevHint says how to start a development cluster whose masters are unreachable, as after a reboot.
func (s *Session) withDevHint(err error) error {
	var e *object.Error
	if s.dev == devNone || !errors.As(err, &e) || !e.Ref.IsZero() || !strings.Contains(e.Hint, "majority of the masters") {
		return err
	}
	up := "sudo berth dev up"
	if s.dev == devSimulated {
		up = "berth dev up --simulate"
	}
	e.Hint = "This is a development cluster. berth dev shows which of its hosts are running. After a reboot, start it with: " + up
	return err
}
