package openssh

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

const (
	// headStart is how long a Dialer waits for a host before it also tries the next one.
	headStart = time.Second
	// dialTimeout limits a TCP connection through an existing login.
	dialTimeout = 5 * time.Second
)

// Dialer opens TCP connections through whichever of several hosts works. Its zero value has no hosts.
type Dialer struct {
	options Options

	mu       sync.Mutex
	gateways []*gateway // the one that has worked last is first
}

// shared has the dialers of Via, by their arguments.
var shared sync.Map

// Via returns the dialer for hosts in the form of ParseHost, with an optional SSH configuration file. It logs in when
// it is used. All callers in a process share these logins, which end with the process.
func Via(hosts []string, config string) (*Dialer, error) {
	d := &Dialer{options: Options{Config: config}}
	for _, text := range hosts {
		host, err := ParseHost(text)
		if err != nil {
			return nil, err
		}
		d.gateways = append(d.gateways, &gateway{host: host})
	}
	d.SetOptions(d.options)
	existing, _ := shared.LoadOrStore(config+"\n"+strings.Join(hosts, "\n"), d)
	return existing.(*Dialer), nil
}

// SetOptions replaces the options of future logins. Login decides whether they may prompt.
func (d *Dialer) SetOptions(options Options) {
	options.Prompt = false
	for _, g := range d.order() {
		g.options.Store(&options)
	}
}

// SplitHosts splits a list of hosts at its commas. The list "none" is empty.
func SplitHosts(list string) []string {
	if list == "none" {
		return nil
	}
	hosts := strings.Split(list, ",")
	for i := range hosts {
		hosts[i] = strings.TrimSpace(hosts[i])
	}
	return hosts
}

// Add lets the dialer use a connection until that ends.
func (d *Dialer) Add(conn *Conn) {
	g := &gateway{host: conn.host, borrowed: true}
	g.conn.Store(conn)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.gateways = append(d.gateways, g)
}

// Close ends the open connections, including those from Add.
func (d *Dialer) Close() {
	var closing sync.WaitGroup
	for _, g := range d.order() {
		if conn := g.conn.Load(); conn != nil {
			closing.Go(conn.Close)
		}
	}
	closing.Wait()
}

// Login returns when the dialer is logged in to one of its hosts. With prompt, ssh may ask on the terminal if no host
// accepts it otherwise.
func (d *Dialer) Login(ctx context.Context, prompt bool) error {
	gateways := d.order()
	if slices.ContainsFunc(gateways, (*gateway).isOpen) {
		return nil
	}
	_, err := d.race(ctx, gateways, func(*gateway, *Conn) (net.Conn, error) { return nil, nil })
	if err == nil || !prompt {
		return err
	}
	for _, g := range gateways {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if g.prompt(ctx) {
			d.prefer(g)
			return nil
		}
	}
	return d.Login(ctx, false) // The gateways have recorded the results of the prompts.
}

// Dial opens a TCP connection to addr.
func (d *Dialer) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	timeout := dialTimeout
	if !d.options.multiplexes() {
		timeout = LoginTimeout
	}
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, object.Errorf(object.CodeUnavailable, object.Ref{}, "%s does not answer through SSH", addr))
	defer cancel()
	var reached atomic.Bool
	return d.race(ctx, d.order(), func(g *gateway, conn *Conn) (net.Conn, error) {
		attempt, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		forwarded, err := conn.Dial(attempt, network, addr)
		if err == nil {
			reached.Store(true)
		}
		hangs := errors.Is(err, context.DeadlineExceeded) && reached.Load()
		if hangs && !g.borrowed {
			conn.Close() // Its watches can now resume through the host that works.
		}
		return forwarded, err
	})
}

// race connects to the gateways and calls try for them, until that succeeds for one. Each gets a head start over the
// next, as in Happy Eyeballs. The connections of late attempts are closed.
func (d *Dialer) race(ctx context.Context, gateways []*gateway, try func(*gateway, *Conn) (net.Conn, error)) (net.Conn, error) {
	if len(gateways) == 0 {
		return nil, object.Errorf(object.CodeUnavailable, object.Ref{}, "the cluster %w: all connections were lost", ErrUnreachable)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		gateway   *gateway
		forwarded net.Conn
		err       error
	}
	results := make(chan result)
	attempt := func(g *gateway) {
		var forwarded net.Conn
		conn, err := g.connect()
		if err == nil {
			forwarded, err = try(g, conn)
		}
		select {
		case results <- result{g, forwarded, err}:
		case <-ctx.Done():
			if forwarded != nil {
				forwarded.Close()
			}
		}
	}
	var failures []error
	for next := 0; len(failures) < len(gateways); next++ {
		if next < len(gateways) {
			go attempt(gateways[next])
		}
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-time.After(headStart):
		case r := <-results:
			if r.err == nil || errors.Is(r.err, errPortClosed) { // Other hosts would find the port closed too.
				d.prefer(r.gateway)
				return r.forwarded, r.err
			}
			failures = append(failures, r.err)
		}
	}
	return nil, combine(failures)
}

// order returns the usable gateways in the order in which to try them.
func (d *Dialer) order() []*gateway {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.gateways = slices.DeleteFunc(d.gateways, func(g *gateway) bool { return g.borrowed && !g.isOpen() })
	return slices.Clone(d.gateways)
}

func (d *Dialer) prefer(g *gateway) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if i := slices.Index(d.gateways, g); i > 0 {
		d.gateways = slices.Insert(slices.Delete(d.gateways, i, i+1), 0, g)
	}
}
