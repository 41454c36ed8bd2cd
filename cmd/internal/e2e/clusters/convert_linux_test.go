package clusters

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/e2e"
)

// TestConvertedApplicationsDrill converts one application from a Compose project and from manifests, and applies
// both without an edit. Each request passes nginx and the application, writes to a table that the migration
// has created in PostgreSQL, and counts in Redis.
//
//tier:drill 1m10s
func TestConvertedApplicationsDrill(t *testing.T) {
	if _, err := exec.LookPath("apt-cache"); err != nil {
		t.Skip("the images are made of Debian's packages")
	}
	shareMachine(t)
	c := startReal(t, "bcv", "10.233.55.0/24", "10.178.0.0/16", "--services", "10.179.0.0/16", "--masters", "1", "--nodes", "2")
	e2e.DependOn(t, "testdata/convert")
	c.debianSoftware()
	addresses := map[string]string{}
	for _, n := range get[object.Node](c, "nodes") {
		addresses[n.Name] = strings.Split(n.Status.Address, ":")[0]
	}
	ingress := filepath.Join(t.TempDir(), "ingress")
	writeFile(t, filepath.Join(ingress, "main.hcl"), `node "n1" { labels = { "berth/ingress" = "true" } }`)
	c.must(0, "-C", ingress, "apply", "--auto-approve")

	for _, format := range []string{"compose", "kubernetes"} {
		input, _ := filepath.Abs(filepath.Join("testdata/convert", format))
		dir := filepath.Join(t.TempDir(), format)
		c.must(0, "convert", input, "--out", dir, "--strict")
		c.must(0, "-C", dir, "apply", "--auto-approve")
		c.must(0, "-C", dir, "plan", "--detailed-exitcode")

		address := net.JoinHostPort(addresses["n1"], "8081")
		for _, p := range get[object.Pod](c, "pods", "-A") {
			if p.Status.Containers[0].Restarts > 0 {
				t.Errorf("%s has restarted, so it started before what it needs", p.Name)
			}
			if format == "compose" && strings.HasPrefix(p.Name, "web-") {
				address = net.JoinHostPort(addresses[p.Spec.Node], "8080")
			}
		}
		client := &http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
		for i := 1; i <= 2; i++ {
			var body []byte
			c.eventually("the application answers", func() (string, bool) {
				resp, err := client.Get("http://" + address + "/")
				if err == nil {
					defer resp.Body.Close()
					body, err = io.ReadAll(resp.Body)
				}
				return fmt.Sprint(err), err == nil
			})
			if want := fmt.Sprintf("row %d, visit %[1]d: %s\n", i, `costs $5, or ${PRICE} %{ if "quoted" }`); string(body) != want {
				t.Errorf("%s answers %q, want %q", format, body, want)
			}
		}
	}
	for node, address := range addresses {
		if conn, err := net.DialTimeout("tcp", net.JoinHostPort(address, "5432"), time.Second); err == nil {
			conn.Close()
			t.Errorf("the database's port, which was bound to 127.0.0.1, is open on %s", node)
		}
	}
}
