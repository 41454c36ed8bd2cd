package clusters

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const argumentsStack = `
secret "db" {
  data = { password = "open sesame" }
}

service "db" {
  selector = { app = "db" }
  port "sql" { port = 5432 }
}

stateful_set "db" {
  replicas = 2
  start    = "together"

  pod {
    labels = { app = "db" }
    grace  = "1s"

    container "server" {
      image   = "t/busybox:1"
      command = ["/bin/busybox", "sh", "-c", "echo \"$1 $2\" >/given; exec /bin/busybox sleep 3600", "sh"]
      args    = [secret.db.data.password, "$${secret.db.data.password}"]

      readiness {
        period  = "200ms"
        timeout = "20s"
        exec { command = ["/bin/busybox", "grep", "^${secret.db.data.password} ", "/given"] }
      }
    }
  }
}
`

// TestArgumentsAndMemberNamesDrill runs a stateful set whose members get a secret as an argument, and find each other
// by their full host names. A one-off command then runs in a pod of its own.
//
//tier:drill 40s
func TestArgumentsAndMemberNamesDrill(t *testing.T) {
	if _, err := exec.LookPath("apt-cache"); err != nil {
		t.Skip("the images are made of Debian's packages")
	}
	shareMachine(t)
	stack := t.TempDir()
	writeFile(t, filepath.Join(stack, "main.hcl"), argumentsStack)
	c := startReal(t, "bar", "10.233.61.0/24", "10.188.0.0/16", "--services", "10.189.0.0/16", "--masters", "1", "--nodes", "1")
	c.debian("t/busybox:1", "busybox")
	c.must(0, "-C", stack, "apply", "-auto-approve")
	inside := func(pod string, command ...string) string {
		return strings.TrimSpace(c.must(0, append([]string{"exec", pod, "--", "/bin/busybox"}, command...)...).stdout)
	}
	if got := inside("db-0", "cat", "/given"); got != "open sesame ${secret.db.data.password}" {
		t.Errorf("the arguments are %q", got)
	}
	if out := c.must(0, "describe", "pod", "db-0").stdout; strings.Contains(out, "sesame") {
		t.Errorf("describe shows the secret:\n%s", out)
	}
	name, address := inside("db-0", "hostname", "-f"), inside("db-0", "hostname", "-i")
	if name != "db-0.db.default.svc.cluster.local" {
		t.Fatalf("hostname -f prints %q", name)
	}
	if got := inside("db-1", "ping", "-c", "1", name); !strings.Contains(got, "("+address+")") {
		t.Errorf("db-0 has the address %s, but its peer finds:\n%s", address, got)
	}
	c.wantFromShell(`printf piped | $0 run stateful_set/db -- /bin/busybox sh -c 'cat; test -e /given || exit 7'; echo " code $?"`, "piped code 7")
}
