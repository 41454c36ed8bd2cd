package lab

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os/exec"
	"sync/atomic"
	"time"
)

// Client sends requests from outside the machines' network, or from a machine. For it, every host name leads to the balancer.
type Client struct {
	// HTTP opens a new connection for each request, so that net/http never repeats one.
	HTTP *http.Client

	lab   *Lab
	host  string       // whose network namespace it uses
	via   *Machine     // replaces the balancer; optional
	items atomic.Int64 // how many it has tried to write
}

// Client returns a client on the machine, which reaches its services and pods. The machine's CPU limits do not apply to it.
func (m *Machine) Client() *Client { return newClient(m.lab, m.Name) }

func newClient(l *Lab, host string) *Client {
	c := &Client{lab: l, host: host}
	c.HTTP = &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DialContext: c.Dial, DisableKeepAlives: true}}
	return c
}

// KeepingConnections returns a client at the same place that reuses its connections.
func (c *Client) KeepingConnections() *Client {
	keeping := newClient(c.lab, c.host)
	keeping.HTTP.Transport = &http.Transport{DialContext: keeping.Dial}
	c.lab.t.Cleanup(keeping.HTTP.CloseIdleConnections)
	return keeping
}

// Via returns a client at the same place for which every host name leads to a machine.
func (c *Client) Via(m *Machine) *Client {
	direct := newClient(c.lab, c.host)
	direct.via = m
	return direct
}

// Dial opens a connection from the client's network namespace.
func (c *Client) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return c.dialWith(ctx, new(net.Dialer), network, address)
}

func (c *Client) dialWith(ctx context.Context, dialer *net.Dialer, network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	if net.ParseIP(host) == nil {
		host = c.entrance()
	}
	return c.lab.dialFrom(ctx, c.host, *dialer, network, net.JoinHostPort(host, port))
}

// Confine makes a command of the host run in the client's network namespace.
func (c *Client) Confine(cmd *exec.Cmd) {
	cmd.Args = append([]string{"nsenter", "--net=" + c.lab.namespace(c.host), cmd.Path}, cmd.Args[1:]...)
	cmd.Path, cmd.Err = exec.LookPath("nsenter")
}

// SetEntrance makes host names lead to an address instead of the balancer.
func (l *Lab) SetEntrance(address string) { l.entrance.Store(&address) }

func (c *Client) entrance() string {
	if c.via != nil {
		return c.via.Address()
	}
	if address := c.lab.entrance.Load(); address != nil {
		return *address
	}
	return c.lab.Balancer.Address()
}

// Get sends one GET request.
func (c *Client) Get(target string) Result {
	return resultOf(func() (*http.Response, error) { return c.HTTP.Get(target) })
}

// Write posts a form whose field "item" has a value that is unique for the client.
func (c *Client) Write(target string) Result {
	item := fmt.Sprint("item-", c.items.Add(1))
	r := resultOf(func() (*http.Response, error) { return c.HTTP.PostForm(target, url.Values{"item": {item}}) })
	r.Item = item
	return r
}

func resultOf(send func() (*http.Response, error)) Result {
	start := time.Now()
	response, err := send()
	if err != nil {
		return Result{Start: start, End: time.Now(), Err: err}
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode/100 != 2 {
		err = fmt.Errorf("status %s: %.100q", response.Status, body)
	}
	return Result{Start: start, End: time.Now(), Status: response.StatusCode, Body: string(body), Err: err}
}
