package scale

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/berthdev/berth/cmd/internal/tools/bench/lab"
)

// pod returns the template of an application. The two texts are added to the container and to the pod.
func pod(app string, version int, inContainer, inPod string) string {
	return sizedPod(app, version, "100m", inContainer, inPod)
}

// readinessProbe makes rollouts wait until a simulated node reports the pod as ready.
const readinessProbe = "readiness {\nhttp { port = \"http\" }\n}\n"

// sizedPod is pod with a CPU request.
func sizedPod(app string, version int, cpu, inContainer, inPod string) string {
	return fmt.Sprintf(`pod {
    labels = { app = %q }

    container "a" {
      image = "localhost/app:%d"
      pull  = "never"
      port "http" { port = 8080 }
      resources {
        cpu    = %q
        memory = "64Mi"
      }
      %s
    }
    %s
  }`, app, version, cpu, inContainer, inPod)
}

func hclBlock(kind, name string, body ...string) string {
	return fmt.Sprintf("%s %q {\n  %s\n}\n\n", kind, name, strings.Join(body, "\n  "))
}

func deployment(app string, replicas, version int, more ...string) string {
	return hclBlock("deployment", app, append(more, fmt.Sprint("replicas = ", replicas), pod(app, version, "", ""))...)
}

func service(app string) string {
	return hclBlock("service", app, fmt.Sprintf("selector = { app = %q }", app), `port "http" {`, `  port   = 80`, `  target = "http"`, `}`)
}

// smallStack has two pods behind a service.
func smallStack(app string, version int) string { return deployment(app, 2, version) + service(app) }

// crowd returns deployments that have a number of pods together. Their rollouts do not fail while the pods
// wait for register-only nodes.
func crowd(prefix string, pods, perDeployment int) string {
	var text strings.Builder
	for first := 0; first < pods; first += perDeployment {
		text.WriteString(deployment(fmt.Sprint(prefix, "-", first), min(perDeployment, pods-first), 1, `update { progress_deadline = "24h" }`))
	}
	return text.String()
}

// writeStack writes a configuration into a directory, whose last element is the stack's name.
func (c *cluster) writeStack(dir, text string) error {
	return c.Write(dir+"/main.hcl", fmt.Sprintf("berth {\n  stack = %q\n}\n\n%s", path.Base(dir), text))
}

// apply writes a stack and applies it.
func (c *cluster) apply(ctx context.Context, name, text string, flags ...string) (lab.Result, error) {
	if err := c.writeStack(name, text); err != nil {
		return lab.Result{}, err
	}
	return c.berth(ctx, append([]string{"-C", name, "apply", "--auto-approve"}, flags...)...)
}

// submit is apply without waiting for the rollout.
func (c *cluster) submit(ctx context.Context, name, text string) error {
	_, err := c.apply(ctx, name, text, "--detach")
	return err
}

// makeReady returns when register-only nodes have reported this many pods as ready, and the masters are quiet.
func (c *cluster) makeReady(ctx context.Context, pods int) error {
	if _, err := awaitCount(ctx, pods, c.placed); err != nil {
		return err
	}
	err := lab.Until(ctx, 100*time.Millisecond, func() (bool, error) {
		n, err := c.nodes.Visit(ctx)
		return n.Ready >= pods, err
	})
	if err != nil {
		return err
	}
	return c.awaitQuiet(ctx)
}

// awaitCount asks servers for a count until it has reached a number, and returns the latest one. It pauses in
// proportion to the time of each answer, so that the questions add little to the load.
func awaitCount(ctx context.Context, want int, count func(context.Context) (int, error)) (latest int, err error) {
	for {
		began := time.Now()
		n, err := count(ctx)
		if err != nil {
			return latest, err
		}
		if latest = n; n >= want {
			return n, nil
		}
		if err := lab.Sleep(ctx, min(max(5*time.Since(began), 25*time.Millisecond), 2*time.Second)); err != nil {
			return latest, err
		}
	}
}

// placed returns how many pods have a node, while no pod is removed.
func (c *cluster) placed(ctx context.Context) (int, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+c.config.Addrs[0]+"/metrics", nil)
	if err != nil {
		return 0, err
	}
	transport := &http.Transport{TLSClientConfig: c.config.TLS, DisableKeepAlives: true, DisableCompression: true}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return 0, fmt.Errorf("GET %s: %s", request.URL, response.Status)
	}
	gauges := map[string]float64{}
	lines := bufio.NewScanner(response.Body)
	for lines.Scan() {
		if name, value, _ := strings.Cut(lines.Text(), " "); name == "berth_pods" || name == "berth_pods_pending" {
			if gauges[name], err = strconv.ParseFloat(value, 64); err != nil {
				return 0, err
			}
		}
	}
	if len(gauges) != 2 {
		return 0, errors.Join(lines.Err(), errors.New("the metrics berth_pods and berth_pods_pending are missing"))
	}
	// The gauges are not read at the same moment, so only the pods of the previous call count. Otherwise those
	// that were created in between would appear to be placed.
	placed := max(0, c.knownPods-int(gauges["berth_pods_pending"]))
	c.knownPods = int(gauges["berth_pods"])
	return placed, nil
}
