package clusters

import (
	"bufio"
	"fmt"
	"io"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

const runStack = `
berth { stack = "site" }

variable "app" { default = "web" }
variable "password" { sensitive = true }

locals {
  server = ["/bin/busybox", "sh", "-c", "echo $HOSTNAME >/index.html; exec /bin/busybox httpd -f -p 80 -h /"]
}

secret "db" {
  data = { url = "db://${var.app}:${urlencode(var.password)}@db" }
}

volume "uploads" {
  size   = "16Mi"
  shared = true
}

service "all" {
  for_each        = { web = var.app, db = "db", other = "other" }
  name            = each.key
  selector        = { app = each.value }
  include_unready = true
  port "http" { port = 80 }
}

deployment "web" {
  pod {
    labels = { app = var.app }
    grace  = "1s"
    volume "uploads" { volume = volume.uploads.name }

    container "web" {
      image   = "t/busybox:1"
      command = local.server
      env     = { URL = secret.db.data.url }
      mount "uploads" { path = "/uploads" }
    }
  }
}

stateful_set "server" {
  for_each = toset(["db", "other"])
  name     = each.key
  pod {
    labels = { app = each.key }
    grace  = "1s"
    volume "data" { size = "16Mi" }

    container "server" {
      image   = "t/busybox:1"
      command = local.server
      mount "data" { path = "/data" }
    }
  }
}

network_policy "db" {
  selector = { app = "db" }
  ingress {
    from { selector = { app = var.app } }
  }
}

network_policy "web" {
  selector = { app = var.app }
  ingress {
    from { selector = { app = "other" } }
  }
  egress {
    to { selector = { app = "db" } }
  }
}
`

// session is a berth run or berth exec in the background.
type session struct {
	*exec.Cmd
	input  io.WriteCloser
	output *bufio.Reader // both streams
	job    string
}

// startSession runs a script in the background, and returns when that has begun.
func (c *realCluster) startSession(command, script string) *session {
	c.t.Helper()
	s := &session{Cmd: exec.CommandContext(c.t.Context(), c.bin, command, "deployment/web", "--", "/bin/busybox", "sh", "-c", "echo begun; "+script)}
	s.input, _ = s.StdinPipe()
	output, _ := s.StdoutPipe()
	s.Env, s.Stderr, s.output = c.env, s.Stdout, bufio.NewReader(output)
	if err := s.Start(); err != nil {
		c.t.Fatal(err)
	}
	s.job = regexp.MustCompile(`job/[\w-]+`).FindString(s.readUntil(c.t, "begun"))
	return s
}

func (s *session) readUntil(t *testing.T, last string) (text string) {
	t.Helper()
	for !strings.HasSuffix(text, last+"\n") {
		line, err := s.output.ReadString('\n')
		if text += line; err != nil {
			t.Fatalf("the output ended before %q:\n%s", last, text)
		}
	}
	return text
}

// wantEnd waits for the end of the command. A negative code accepts any.
func (s *session) wantEnd(t *testing.T, code int, text string) {
	t.Helper()
	rest, _ := io.ReadAll(s.output)
	s.Wait()
	if got := s.ProcessState.ExitCode(); got != code && code >= 0 || !strings.Contains(string(rest), text) {
		t.Errorf("exit code %d, want %d and %q in:\n%s", got, code, text, rest)
	}
}

// wantFromShell runs a script on this machine, in which $0 is berth.
func (c *realCluster) wantFromShell(script, want string) {
	c.t.Helper()
	cmd := exec.CommandContext(c.t.Context(), "sh", "-c", script, c.bin)
	cmd.Env, cmd.Dir = c.env, c.t.TempDir()
	if out, _ := cmd.CombinedOutput(); !regexp.MustCompile(want).Match(out) {
		c.t.Errorf("%s printed\n%s\nwant %q", script, out, want)
	}
}

// awaitJob waits for the end of a job with an exit code, and returns its log.
func (c *realCluster) awaitJob(job string, code int) string {
	c.t.Helper()
	c.eventually(job+" has ended", func() (string, bool) {
		for _, j := range get[object.Job](c, "jobs") {
			if "job/"+j.Name == job {
				return fmt.Sprint(j.Status), !j.Status.Ended.IsZero() && j.Status.ExitCode == code
			}
		}
		return "no such job", false
	})
	return c.must(0, "logs", job).stdout
}

// TestRunDrill runs one-off commands through releases, signals, lost connections and a destroy.
//
//tier:drill 1m10s
func TestRunDrill(t *testing.T) {
	stack := t.TempDir()
	writeFile(t, filepath.Join(stack, "main.hcl"), runStack)
	c := startReal(t, "bru", "10.233.179.0/24", "10.46.0.0/16", "--services", "10.47.0.0/16", "--masters", "1", "--nodes", "2")
	c.debian("t/busybox:1", "busybox")
	c.must(0, "-C", stack, "secret", "generate", "password")
	c.must(0, "-C", stack, "apply", "--auto-approve")
	c.wantFromShell("cp "+stack+`/main.hcl . && $0 secret generate password`, "already has a value")

	c.checkRunStreams()
	c.checkRunThroughRelease(stack)
	c.checkRunWithoutClient()

	last := c.startSession("run", "sleep 3600")
	c.must(0, "-C", stack, "destroy", "--auto-approve", "--destroy-data")
	last.wantEnd(t, 143, "was stopped")
	c.eventually("no job or pod is left", func() (string, bool) {
		return c.must(0, "get", "pods").stdout, len(get[object.Job](c, "jobs"))+len(get[object.Pod](c, "pods")) == 0
	})
}

func (c *realCluster) checkRunStreams() {
	c.wantFromShell(`$0 run web -- /bin/busybox env`, `URL=db://web:[A-Za-z0-9]{32}@db`)
	// This is more than a log keeps, and the reader starts late.
	c.wantFromShell(`head -c 80000000 /dev/urandom >in; $0 run web -- /bin/busybox cat <in | (sleep 5; cmp - in && echo same)`, "same")
	c.wantFromShell(`$0 run web -- /bin/busybox cat </dev/null; echo code $?`, "code 0")
	c.wantFromShell(`$0 run web -- missing; echo code $?`, `no program "missing"\s+code 127`)
	c.wantFromShell(`$0 run web -- /etc/hosts; echo code $?`, "code 126")
	c.wantFromShell(`($0 run web -- /bin/busybox sh -c 'while sleep 0.1; do echo y; done'; echo code $? >&2) | head -1`, "code 141")
	c.wantFromShell(`$0 run stateful_set/db -- /bin/busybox ls /data`, `(?s)Left out: volume data.*No such file`)
	c.wantFromShell(`echo 'tty; stty size; exit 9' | script -qec "stty rows 31 cols 97; $0 run -it web -- /bin/busybox sh" /dev/null; echo code $?`, `(?s)/dev/pts/0.*31 97.*code 9`)

	s := c.startSession("run", "sleep 3600")
	s.Process.Signal(syscall.SIGINT)
	s.wantEnd(c.t, 130, "")

	s = c.startSession("run", "trap 'echo caught' INT; echo armed; while true; do sleep 1; done")
	for _, line := range []string{"armed", "caught", "caught"} {
		s.readUntil(c.t, line)
		s.Process.Signal(syscall.SIGINT)
	}
	s.wantEnd(c.t, 130, "")
	c.wantFromShell("$0 get "+s.job, "does not exist")
}

// checkRunThroughRelease changes the secret and the labels of a workload while one of its commands runs.
func (c *realCluster) checkRunThroughRelease(stack string) {
	const connect = "echo $(timeout 10 wget -qO- db) $(timeout 2 wget -qO- other || echo denied)"
	s := c.startSession("run", "exec 2>/dev/null; echo one-off >/index.html; httpd -p 80 -h /; hostname -i; "+connect+"; read line; "+connect+"; exit 3")
	address, _ := s.output.ReadString('\n')
	if line, _ := s.output.ReadString('\n'); line != "db-0 denied\n" {
		c.t.Errorf("the command reached %q", line)
	}
	direct := " -- /bin/busybox sh -c 'timeout 3 wget -qO- " + strings.TrimSpace(address) + " || echo denied'"
	c.wantFromShell("$0 exec other-0"+direct, "one-off")
	c.wantFromShell("$0 exec db-0"+direct, "denied")
	c.wantFromShell(`$0 exec other-0 -- /bin/busybox sh -c 'for i in $(seq 30); do wget -qO- web; done'`, `^(web-\S+\n){30}$`)
	c.wantFromShell("$0 -C "+stack+" plan", "No changes")

	inOldPod := c.startSession("exec", "sleep 3600")
	if out := c.must(0, "-C", stack, "apply", "--auto-approve", "--var", "app=front"); strings.Contains(out.stdout+out.stderr, "-run-") {
		c.t.Errorf("the plan mentions a one-off job:\n%s%s", out.stdout, out.stderr)
	}
	inOldPod.wantEnd(c.t, -1, "use: berth run")
	s.input.Close()
	s.wantEnd(c.t, 3, "db-0 denied")
}

// checkRunWithoutClient kills the client, and then the agents.
func (c *realCluster) checkRunWithoutClient() {
	// Under nohup, the client would inherit that SIGHUP is ignored. A signal with a handler has its default in a child.
	_, stopHandling := signal.NotifyContext(c.t.Context(), syscall.SIGHUP)
	defer stopHandling()
	for _, victim := range []string{"client", "agent"} {
		backfill := c.startSession("run", "until test -e /uploads/"+victim+"; do sleep 0.2; done; echo finished; exit 4")
		load := c.startSession("run", "cat; echo committed")
		fmt.Fprintln(load.input, "half")
		load.readUntil(c.t, "half")
		if victim == "client" {
			backfill.Process.Signal(syscall.SIGHUP)
			load.Process.Kill()
			backfill.wantEnd(c.t, 129, "")
		} else {
			for _, node := range []string{"n1", "n2"} {
				c.kill(node)
				c.must(0, c.dev("start", node)...)
			}
			backfill.wantEnd(c.t, 125, "berth logs -f")
		}
		load.wantEnd(c.t, -1, "")
		if log := c.awaitJob(load.job, 129); strings.Contains(log, "committed") {
			c.t.Errorf("without its %s, a command took half of its input for all of it", victim)
		}
		c.must(0, "run", "--detach", "web", "--", "/bin/busybox", "touch", "/uploads/"+victim)
		if log := c.awaitJob(backfill.job, 4); strings.Count(log, "begun") != 1 || !strings.Contains(log, "finished") {
			c.t.Errorf("without its %s, the command logged:\n%s", victim, log)
		}
	}
}
