package clusters

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Each program appends a line to the file of its name when it starts.
const completionStack = `
variable "dir" {}
variable "task" { default = "true" }

deployment "program" {
  for_each = {
    task   = var.task
    server = "trap 'exit 0' TERM; /bin/busybox touch /up; /bin/busybox sleep 3600 & wait"
    client = "test $(/bin/busybox wc -l </starts/client) = 5"
  }
  name = each.key

  update { tolerate_restarts = true }
  pod {
    restart           = each.key == "client" ? "on_failure" : "never"
    may_complete      = true
    max_restart_delay = "1s"

    volume "starts" {
      host_path = var.dir
      shared    = true
    }
    container "main" {
      image   = "t/busybox:1"
      command = ["/bin/busybox", "sh", "-c", "echo hello; echo >>/starts/${each.key}; ${each.value}"]

      mount "starts" { path = "/starts" }
      readiness {
        timeout = "30s"
        exec { command = ["/bin/busybox", "test", "-e", "/up"] }
      }
    }
  }
}
`

// TestProgramsThatMayCompleteDrill counts the starts of a task, a server, and a client that fails four times.
//
//tier:drill 20s
func TestProgramsThatMayCompleteDrill(t *testing.T) {
	if _, err := exec.LookPath("apt-cache"); err != nil {
		t.Skip("the images are made of Debian's packages")
	}
	shareMachine(t)
	stack, dir := t.TempDir(), t.TempDir()
	writeFile(t, filepath.Join(stack, "main.hcl"), completionStack)
	c := startReal(t, "bco", "10.233.147.0/24", "10.106.0.0/16", "--services", "10.107.0.0/16", "--masters", "1", "--nodes", "1")
	c.debian("t/busybox:1", "busybox")
	starts := func(name string) int {
		lines, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		return len(lines)
	}
	apply := []string{"-C", stack, "apply", "--auto-approve", "--var", "dir=" + dir}
	c.must(0, apply...)

	c.must(0, c.dev("stop", "n1")...)
	c.must(0, c.dev("start", "n1")...)
	c.eventually("the server is back", func() (string, bool) {
		return c.must(0, "get", "pods").stdout, starts("server") == 2
	})
	for _, kind := range []string{"pods", "deployments"} {
		if out := c.must(0, "get", kind).stdout; strings.Count(out, "completed") != 2 {
			t.Errorf("want two completed %s:\n%s", kind, out)
		}
	}
	if out := c.must(0, "logs", "deployment/task").stdout; !strings.Contains(out, "hello") {
		t.Errorf("the log of the task is %q", out)
	}
	if out := c.must(0, apply...).stdout; !strings.Contains(out, "No changes") {
		t.Errorf("the second apply has changes:\n%s", out)
	}
	if out := c.run(append(apply, "--var", "task=exit 7")...); out.code == 0 || !strings.Contains(out.stdout+out.stderr, "exit code 7") {
		t.Errorf("a task that fails must fail the release: %+v", out)
	}
	if task, client := starts("task"), starts("client"); task != 2 || client != 5 {
		t.Errorf("the task has started %d times and the client %d times, want 2 and 5", task, client)
	}
}
