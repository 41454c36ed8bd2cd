package box

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/berthdev/berth/cmd/internal/tools/bench/lab"
)

// These names and addresses exist only inside a box.
const (
	Host         = "10.72.0.1"
	PodPrefix    = "10.73."
	podRange     = PodPrefix + "0.0/16"
	serviceRange = "10.74.0.0/16"
	nodeName     = "n1"
)

// Box is the inside of a box. It has room for one cluster.
type Box struct {
	*lab.Bed
	files
	daemons []*lab.Process
}

// start starts a daemon that runs until the box ends. All daemons of this package are started here.
func (b *Box) start(name, program string, args ...string) error {
	if err := checkIsolation(); err != nil {
		return err
	}
	p, err := b.Start(name, b.Command(context.Background(), program, args...))
	if err != nil {
		return err
	}
	b.daemons = append(b.daemons, p)
	return nil
}

// Daemons returns the processes of the cluster, without their children.
func (b *Box) Daemons() lab.Group {
	var group lab.Group
	for _, p := range b.daemons {
		group = append(group, p.PID)
	}
	return group
}

// Do runs a program whose output matters only if it fails.
func (b *Box) Do(ctx context.Context, program string, args ...string) error {
	_, err := b.Run(ctx, program, args...)
	return err
}

// Await polls until done returns true. It fails if a daemon ends, or after three minutes.
func (b *Box) Await(ctx context.Context, what string, done func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	err := lab.Until(ctx, 50*time.Millisecond, func() (bool, error) {
		for _, p := range b.daemons {
			if err := p.Err(); err != nil {
				return false, err
			}
		}
		return done(), nil
	})
	if err != nil {
		return fmt.Errorf("waiting for %s: %w", what, err)
	}
	return nil
}

// Get returns the body of a successful response.
func Get(ctx context.Context, client *http.Client, url string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	return send(client, request)
}

func send(client *http.Client, request *http.Request) (string, error) {
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode >= http.StatusMultipleChoices {
		return "", fmt.Errorf("%s %s: %s: %s", request.Method, request.URL, response.Status, body)
	}
	return string(body), err
}
