package monitoring

import (
	"bufio"
	"bytes"
	"encoding/json"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cmd/internal/cli"
)

type record struct {
	Time              time.Time
	Level, Msg, Error string
}

// records parses a log in which every line must be a JSON record.
func records(t *testing.T, log string) (all []record) {
	t.Helper()
	for lines := bufio.NewScanner(strings.NewReader(log)); lines.Scan(); {
		var r record
		if err := json.Unmarshal(lines.Bytes(), &r); err != nil || r.Time.IsZero() || r.Level == "" || r.Msg == "" {
			t.Errorf("not a record (%v): %s", err, lines.Text())
		}
		all = append(all, r)
	}
	return all
}

// Everything that a master writes is JSON, including the messages of Raft and of net/http.
func TestMasterWithJSONLog(t *testing.T) {
	t.Parallel()
	m := newMasterProcess(t)
	m.start("--log-format=json", "--log-level=debug")
	check(t, must(net.Dial("tcp", m.address)).Close())
	m.awaitLog("TLS handshake error")
	m.awaitLog(`"raft: `)
	m.stop()
	records(t, read(t, m.log))
}

// The error that ends a master or node is a record, too, whatever characters it contains.
func TestFinalErrorIsJSON(t *testing.T) {
	t.Parallel()
	const odd = "a\x7f\u009b\u202e::error::b"
	for role, want := range map[string]string{"master": odd + " has no data of a master", "node": ""} {
		var out bytes.Buffer
		cmd := exec.CommandContext(t.Context(), "berth", role, "run", "--name=x", "--advertise=127.0.0.1", "--log-format=json", "--data="+filepath.Join(t.TempDir(), odd))
		cmd.Stdout, cmd.Stderr = &out, &out
		_ = cmd.Run() // the exit code is checked
		all := records(t, out.String())
		if cmd.ProcessState.ExitCode() != cli.ExitError || len(all) != 1 || all[0].Level != "ERROR" || all[0].Error == "" || !strings.Contains(all[0].Error, want) || strings.ContainsAny(out.String(), "\x7f\u009b\u202e") {
			t.Errorf("%s run: %v\n%q", role, cmd.ProcessState, &out)
		}
	}
}
