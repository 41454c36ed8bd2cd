package clusters

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cmd/internal/cli"
)

// badReleases has a web server that stops before its successor starts, a worker, and a visitor that records the
// longest time without a working page.
const badReleases = `
variable "status" { default = 200 }
variable "worker" { default = "exec sleep 3600" }
variable "web_check" { default = "1s" }

deployment "web" {
  update {
    strategy       = "recreate"
    min_ready_time = var.web_check
  }
  pod {
    labels = { app = "web" }
    container "web" {
      image = %[1]q
      reap  = true
      env   = { WORKER = var.worker }
      command = ["python3", "-c", <<-EOT
        from http.server import *
        class Page(BaseHTTPRequestHandler):
            def do_GET(self):
                self.send_response(${var.status})
                self.end_headers()
        ThreadingHTTPServer(("", 8080), Page).serve_forever()
      EOT
      ]
      readiness {
        http { port = 8080 }
      }
    }
  }
}

service "web" {
  selector = deployment.web.pod.labels
  port "http" { port = 8080 }
}

deployment "worker" {
  pod {
    container "worker" {
      image   = %[1]q
      reap    = true
      command = ["sh", "-c", var.worker]
    }
  }
}

deployment "visitor" {
  pod {
    container "visitor" {
      image = %[1]q
      reap  = true
      command = ["python3", "-uc", <<-EOT
        import time, urllib.request
        last, longest = None, 0
        while not time.sleep(0.2):
            try:
                urllib.request.urlopen("http://web:8080", timeout=1)
            except OSError:
                continue
            longest = max(longest, time.time() - (last or time.time()))
            last = time.time()
            print(int(longest))
      EOT
      ]
    }
  }
}
`

// TestBadReleasesDrill releases a web server that answers 500, and a worker that crashes after its own rollout.
//
//tier:drill 3m
func TestBadReleasesDrill(t *testing.T) {
	d := &initDrill{config: t.TempDir()}
	d.realCluster = startReal(t, "bad", "10.233.149.0/24", "10.40.0.0/16", "--services", "10.41.0.0/16", "--masters", "1", "--nodes", "1")
	d.patience = 6 * time.Minute
	d.must(0, "image", "import", patroniArchive(t)) // it has Python
	writeFile(t, filepath.Join(d.config, "main.hcl"), fmt.Sprintf(badReleases, patroniImage))
	d.apply(0)
	awaitOutageOf := func(least int) (seconds int) {
		d.eventually("the visitor gets the page", func() (string, bool) {
			out := d.berth(0, "logs", "deployment/visitor", "--tail", "1")
			fields := strings.Fields("none " + out)
			var err error
			seconds, err = strconv.Atoi(fields[len(fields)-1])
			return out, err == nil && seconds >= least
		})
		return seconds
	}
	awaitOutageOf(0)

	d.contains(d.berth(cli.ExitFailed, "apply", "--auto-approve", "--var", "status=500"), "keeps answering 500")
	outage := time.Duration(awaitOutageOf(15)) * time.Second
	t.Logf("The visitor has had no page for %s.", outage)
	if exceeds(outage, 35*time.Second) {
		t.Error("the revert has begun too late")
	}

	out := d.berth(cli.ExitFailed, "apply", "--auto-approve", "--var", "worker=sleep 15; echo no broker; exit 1", "--var", "web_check=30s")
	d.contains(out, "no broker")
	d.contains(out, "was reverted")
	d.awaitExec("3600", "deployment/worker", "--", "sh", "-c", "cat /proc/[0-9]*/cmdline")
}
