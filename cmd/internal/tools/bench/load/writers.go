package load

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// Put stores a value under the key of one client, over that client's own connection.
type Put func(ctx context.Context, value string) error

// Writers are clients that each write one value after another.
type Writers []Put

// Connect creates n clients, and lets each write once, so that its connection and its key exist.
func Connect(ctx context.Context, n int, client func(i int) (Put, error)) (Writers, error) {
	w := make(Writers, n)
	return w, Each(ctx, n, func(i int) (err error) {
		if w[i], err = client(i); err != nil {
			return err
		}
		return w[i](ctx, "first")
	})
}

// Write lets all clients write values of 100 bytes for a time, and returns the number of writes.
func (w Writers) Write(ctx context.Context, d time.Duration) (int, error) {
	var writes atomic.Int64
	g, ctx := errgroup.WithContext(ctx)
	end := time.Now().Add(d)
	for _, put := range w {
		g.Go(func() error {
			for now := time.Now(); now.Before(end); now = time.Now() {
				if err := put(ctx, fmt.Sprintf("%0100d", now.UnixNano())); err != nil {
					return err
				}
				writes.Add(1)
			}
			return nil
		})
	}
	err := g.Wait()
	return int(writes.Load()), err
}

// ConfigMapWriter returns a client that writes a config map to one master. It uses plain HTTP requests,
// because package client would send them to the leader.
func ConfigMapWriter(master string, credentials *tls.Config, name string) Put {
	c := &http.Client{Transport: &http.Transport{TLSClientConfig: credentials}}
	url := "https://" + master + "/v1/namespaces/default/config_maps/" + name
	return func(ctx context.Context, value string) error {
		body := fmt.Sprintf(`{"meta":{"kind":"config_map","namespace":"default","name":%q},"spec":{"data":{"k":%q}}}`, name, value)
		request, err := http.NewRequestWithContext(ctx, http.MethodPut, url, strings.NewReader(body))
		if err != nil {
			return err
		}
		request.Header.Set("Content-Type", "application/json")
		response, err := c.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		answer, err := io.ReadAll(response.Body)
		if err == nil && response.StatusCode >= http.StatusMultipleChoices {
			return fmt.Errorf("PUT %s: %s: %s", url, response.Status, answer)
		}
		return err
	}
}
