//go:build linux

package clusters

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
)

// asking is ready when its pod, which may send nothing to anywhere, reaches the masters by
// their name and trusts them.
const asking = `
berth { namespace = "tools" }

namespace "tools" { isolate = ["egress"] }

deployment "asker" {
  depends_on = [namespace.tools]
  pod {
    labels   = { app = "asker" }
    identity = true
    container "web" {
      image = "shop/web:1"
      args  = ["proxy", ":8080", "https://masters.cluster.local:7400"]
      env   = { SSL_CERT_FILE = "/run/berth/ca.crt" }
      port "http" { port = 8080 }
      readiness {
        timeout = "20s"
        http {
          port = "http"
          path = "/healthz"
        }
      }
    }
  }
}

grant "asker" {
  to         = ["deployment/tools/asker"]
  may        = "read"
  namespaces = ["tools"]
}

service "asker" {
  selector = deployment.asker.pod.labels
  port "metrics" {
    port   = 80
    target = "http"
  }
}
`

// podIdentity has a pod ask the masters with what it finds in /run/berth, until it ends.
func (c *realCluster) podIdentity() {
	c.t.Helper()
	tmp := c.t.TempDir()
	writeFile(c.t, filepath.Join(tmp, "main.hcl"), asking)
	c.must(0, "-C", tmp, "apply", "-auto-approve")
	pod := get[object.Pod](c, "pods", "-n", "tools")[0]
	files := filepath.Join(tmp, "files")
	c.must(0, "cp", "-n", "tools", pod.Name+":/run/berth", files)

	config, err := client.ReadFile(filepath.Join(files, "config"))
	if err != nil || len(config.Clusters["berth"].Addresses) != 3 {
		c.t.Fatalf("%+v %v", config, err)
	}
	pair, err := tls.LoadX509KeyPair(filepath.Join(files, "tls.crt"), filepath.Join(files, "tls.key"))
	if err != nil {
		c.t.Fatal(err)
	}
	ca, err := os.ReadFile(filepath.Join(files, "ca.crt"))
	if err != nil {
		c.t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	// As any program does that knows nothing of Berth.
	web := http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: roots, ServerName: object.MastersHost}}}
	ask := func(addr string) string {
		r, err := web.Get("https://" + addr + "/v1/targets")
		if err != nil {
			return err.Error()
		}
		defer r.Body.Close()
		b, err := io.ReadAll(r.Body)
		return fmt.Sprint(r.StatusCode, " ", string(b), err)
	}
	for _, addr := range config.Clusters["berth"].Addresses {
		if got := ask(addr); !strings.HasPrefix(got, "200 ") || !strings.Contains(got, pod.Status.Address+":8080") || !strings.Contains(got, `"workload":"deployment/tools/asker"`) {
			c.t.Errorf("%s: %s", addr, got)
		}
	}
	c.must(0, "-C", tmp, "destroy", "-auto-approve")
	for _, addr := range config.Clusters["berth"].Addresses {
		c.eventually("the certificate has ended with its pod", func() (string, bool) {
			got := ask(addr)
			return got, strings.HasPrefix(got, "401 ")
		})
	}
}
