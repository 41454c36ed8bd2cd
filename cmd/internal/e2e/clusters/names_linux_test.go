package clusters

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// TestNamesAndPortsDrill runs a stateful set whose members need their service's name and aliases to start, and
// reaches it through TCP and UDP ports of the ingress.
//
//tier:drill 20s
func TestNamesAndPortsDrill(t *testing.T) {
	shareMachine(t)
	c := startReal(t, "bnp", "10.233.53.0/24", "10.176.0.0/16", "--services", "10.177.0.0/16", "--masters", "1", "--nodes", "2")
	archive := filepath.Join(t.TempDir(), "echo.tar")
	c.must(0, "image", "pack", c.build("", "./cmd/internal/e2e/clusters/testdata/echo"), "--tag", "t/echo:1", "--out", archive)
	unused := filepath.Join(t.TempDir(), "unused.tar")
	c.must(0, "image", "pack", c.build("", "./cmd/internal/e2e/clusters/testdata/echo"), "--tag", "t/unused:1", "--out", unused)
	c.must(0, "image", "import", unused, archive) // the pods need the second archive
	dir, err := filepath.Abs("testdata/workloads/names")
	if err != nil {
		t.Fatal(err)
	}
	apply := func(args ...string) {
		t.Helper()
		c.must(0, append([]string{"-C", dir, "apply", "-auto-approve"}, args...)...)
		for _, p := range get[object.Pod](c, "pods") {
			if n := p.Status.Containers[0].Restarts; n > 0 {
				t.Errorf("%s could not resolve its names at first, and restarted %d times", p.Name, n)
			}
		}
	}
	apply()

	stranger := func(host string) output {
		return c.run("exec", "-n", "other", "pod/stranger", "--", "/echo", "dial", host+":7000")
	}
	for _, alias := range []string{"my_db", "my_db.default", "muc.xmpp.meet.test"} {
		if out := stranger(alias); !strings.Contains(out.stderr, "lookup "+alias) {
			t.Errorf("%s resolves in another namespace: %s%s", alias, out.stdout, out.stderr)
		}
	}

	urls := strings.Fields(c.must(0, "dev", "open", "ingress/echo").stdout)
	if len(urls) != 2 {
		t.Fatalf("dev open printed %q", urls)
	}
	answers := func(version string) {
		t.Helper()
		for _, url := range urls {
			c.eventually(url+" answers as version "+version, func() (string, bool) {
				got, err := echo(url)
				return fmt.Sprint(got, err), got == version+":hello"
			})
		}
	}
	answers("1")

	node, _, _ := strings.Cut(strings.TrimPrefix(urls[0], "tcp://"), ":")
	preflight, err := http.NewRequestWithContext(t.Context(), http.MethodOptions, "http://"+node+"/", nil)
	if err != nil {
		t.Fatal(err)
	}
	preflight.Header = http.Header{"Origin": {"https://app.example"}, "Access-Control-Request-Method": {"POST"}}
	res, err := new(http.Transport).RoundTrip(preflight)
	if err != nil {
		t.Fatal(err)
	}
	res.Body.Close()
	if got := res.Header.Get("Access-Control-Allow-Origin"); got != "https://app.example" {
		t.Errorf("the preflight request got %s with the origin %q", res.Status, got)
	}

	apply("-var", "release=2")
	answers("2")
	apply("-var", "release=2", "-var", `deny=["10.0.0.0/8"]`)
	for _, url := range urls {
		c.eventually(url+" refuses the client", func() (string, bool) {
			got, err := echo(url)
			return got, err != nil
		})
	}
}

// echo sends a text to a URL such as udp://HOST:PORT, and returns the answer.
func echo(url string) (string, error) { return echoWithin(url, 2*time.Second) }

func echoWithin(url string, limit time.Duration) (string, error) {
	network, address, _ := strings.Cut(url, "://")
	conn, err := net.DialTimeout(network, address, limit)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(limit))
	if _, err := io.WriteString(conn, "hello"); err != nil {
		return "", err
	}
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.CloseWrite()
	}
	buf := make([]byte, 100)
	n, err := conn.Read(buf)
	return string(buf[:n]), err
}
