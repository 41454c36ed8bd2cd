package clusters

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// serialShop serves five requests per second with each pod. Its probe and its warm-up have the default settings. The
// server mostly waits, to spare the machine, so the target is low.
const serialShop = `
deployment "serial" {
  autoscale {
    max = 9
    cpu = "5%"
  }
  pod {
    labels = { app = "serial" }
    container "web" {
      image   = "shop/web:1"
      command = ["/web", "web"]
      pull    = "never"
      env     = { SERIAL = "200ms" }
      port "http" { port = 8080 }
      resources { cpu = "40m" }
      readiness {
        http {
          path = "/healthz"
          port = "http"
        }
      }
    }
  }
}

service "serial" {
  selector = deployment.serial.pod.labels
  port "http" {
    port   = 80
    target = "http"
  }
}

ingress "serial" {
  host = "serial.test"
  path "/" { service = service.serial.name }
}
`

// overload sends a new pod five times the requests that it can serve, so that it fails its probe before it has warmed
// up. The returned function waits until the client has lost requests and is then served again, under the same load.
func (c *realCluster) overload(node object.Node) (awaitRecovery func()) {
	const rate = 25
	dir := filepath.Join(filepath.Dir(c.dir), "serial")
	writeFile(c.t, filepath.Join(dir, "main.hcl"), serialShop)
	c.must(0, "-C", dir, "apply", "-auto-approve")

	host, _, _ := strings.Cut(node.Status.Address, ":")
	ctx, cancel := context.WithCancel(c.t.Context())
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+host+"/?work=4ms", nil)
	if err != nil {
		c.t.Fatal(err)
	}
	request.Host = "serial.test"
	client := &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{MaxIdleConnsPerHost: rate}}
	var lost, inARow atomic.Int64
	send := func() {
		if answer, err := client.Do(request.Clone(ctx)); err == nil {
			defer answer.Body.Close()
			if _, err := io.Copy(io.Discard, answer.Body); err == nil && answer.StatusCode == http.StatusOK {
				inARow.Add(1)
				return
			}
		}
		inARow.Store(0)
		lost.Add(1)
	}
	var running sync.WaitGroup
	running.Go(func() {
		for tick := time.Tick(time.Second / rate); ctx.Err() == nil; <-tick {
			running.Go(send)
		}
	})
	began := time.Now()
	return func() {
		defer client.CloseIdleConnections()
		defer running.Wait()
		defer cancel()
		c.eventually("the overloaded server answers every request", func() (string, bool) {
			return fmt.Sprintf("%d lost, and then %d answered", lost.Load(), inARow.Load()), lost.Load() > 0 && inARow.Load() >= 8*rate
		})
		c.t.Logf("the overloaded server lost %d requests, and had recovered after %s", lost.Load(), time.Since(began).Round(time.Second))
	}
}
