package host

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/machines/ssh"
)

// sandbox runs the real scripts with sh, after moving their system directories below a temporary one. Its PATH has only
// harmless tools, and stand-ins for the others.
type sandbox struct {
	t    *testing.T
	root string

	inputLimit int64 // if set, the connection drops after this many bytes of input
}

var systemPath = regexp.MustCompile(`/(etc|var|run|proc|sys|usr/local)/`)

var server = machines.Machine{Name: "a", Roles: machines.Roles{Master: true, Node: true, Ingress: true}}

func newSandbox(t *testing.T) (*sandbox, *Host) {
	s := &sandbox{t: t, root: t.TempDir()}
	s.tool("uname", "echo Linux 6.1.0 x86_64")
	s.tool("hostname", "echo 10.0.0.1")
	s.tool("stat", "echo 1000000 4096")
	s.tool("systemctl", `case $1 in show) cat "$ROOT/units/$3$2" 2>/dev/null || : ;; *) echo "systemctl $*" >>"$ROOT/log" ;; esac`)
	for _, name := range []string{"findmnt", "apt-get", "sync", "sleep"} {
		s.tool(name, ":")
	}
	for _, name := range []string{"awk", "cat", "chmod", "date", "dirname", "env", "find", "grep", "gzip", "ln", "ls", "mkdir", "mv", "readlink", "rm", "sed", "sha256sum", "tail", "tr", "wc"} {
		path, err := exec.LookPath(name)
		s.check(err)
		s.link("bin/"+name, path)
	}
	s.write("run/systemd/system/any", "")
	s.write("proc/sys/kernel/random/boot_id", "first-boot\n")
	s.write("etc/os-release", "ID=debian\nVERSION_ID=12\n")
	s.write("proc/net/tcp", "")
	s.write("proc/net/route", "")
	s.write("sys/fs/cgroup/cgroup.controllers", "cpu io memory pids\n")
	return s, New(s)
}

func (s *sandbox) Run(ctx context.Context, c ssh.Command) ([]byte, error) {
	text := systemPath.ReplaceAllString(c.Script, s.root+"$0")
	cmd := exec.CommandContext(ctx, "sh", append([]string{"-c", text, "sh"}, c.Args...)...)
	var stderr bytes.Buffer
	cmd.Dir, cmd.Stdin, cmd.Stderr = s.root, c.Stdin, &stderr
	cmd.Env = []string{"PATH=" + s.path("bin"), "ROOT=" + s.root, "LC_ALL=C"}
	if s.inputLimit > 0 && c.Stdin != nil {
		cmd.Stdin = io.LimitReader(c.Stdin, s.inputLimit)
	}
	out, err := cmd.Output()
	if err != nil {
		return out, fmt.Errorf("%w: %s", err, &stderr)
	}
	return out, nil
}

func (s *sandbox) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *sandbox) path(name string) string { return filepath.Join(s.root, name) }

func (s *sandbox) write(name, text string) {
	s.check(os.MkdirAll(filepath.Dir(s.path(name)), 0o755))
	s.check(os.WriteFile(s.path(name), []byte(text), 0o755))
}

func (s *sandbox) link(name, target string) {
	s.check(os.MkdirAll(filepath.Dir(s.path(name)), 0o755))
	s.check(os.Symlink(target, s.path(name)))
}

func (s *sandbox) read(name string) string {
	text, _ := os.ReadFile(s.path(name))
	return string(text)
}

func (s *sandbox) tool(name, body string) { s.write("bin/"+name, "#!/bin/sh\n"+body+"\n") }

// standIn returns a program that logs its arguments and input, and refuses the flag --bad.
func standIn(version string) string {
	return `#!/bin/sh
case "$*" in
version*) echo '{"berth": "` + version + `", "format": "5"}' ;;
*--help) echo '  cluster configure  Help.' ;;
*=--bad*) echo 'unknown flag --bad' >&2; exit 1 ;;
*) { printf '[%s]' "$@"; echo "<$(cat)>"; } >>"$ROOT/log" ;;
esac
`
}

// issue gives a data directory the credentials of the member "a" of a cluster.
func (s *sandbox) issue(data, cluster string) {
	ca, err := pki.NewCA(cluster)
	s.check(err)
	key, csr, err := pki.NewRequest("a")
	s.check(err)
	request, err := pki.ParseRequest(csr)
	s.check(err)
	chain, err := ca.Issue(request, "a", filepath.Base(data))
	s.check(err)
	files := pki.Files{Dir: s.path(data + "/pki")}
	s.check(files.SaveRoot(ca.CertPEM()))
	s.check(files.SaveIdentity(chain, key))
}

func (s *sandbox) probe() *Report {
	s.t.Helper()
	r, err := New(s).Probe(s.t.Context())
	s.check(err)
	return r
}
