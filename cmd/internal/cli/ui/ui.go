package ui

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/browser"
	"github.com/berthdev/berth/cmd/internal/view/page"
)

// UICmd is `berth ui`.
type UICmd struct {
	Listen    string `default:"127.0.0.1:0" placeholder:"[HOST:]PORT" help:"Address on which to serve the web UI, which must be local to this machine. Port 0 selects a free port."`
	NoBrowser bool   `name:"no-browser" help:"Print the URL without opening a browser."`
}

// Help implements kong.HelpProvider.
func (UICmd) Help() string {
	return "The web UI is read-only, uses your own credentials, and runs until you press Ctrl-C. Its URL contains a secret, and other users of this machine who know the URL can see what you see. " +
		"Only the URL is printed on standard output. In an SSH session, the command explains how to reach the web UI from your own machine instead of opening a browser."
}

// Run serves the page with the user's own login until it is interrupted.
func (c *UICmd) Run(s *cli.Session) error {
	at, err := ownAddress(c.Listen)
	if err != nil {
		return err
	}
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	if _, err := cl.Status(s.Ctx); err != nil { // report an invalid login before there is a page
		return err
	}
	l, err := listenForBrowser(at)
	if err != nil {
		return err
	}
	command := browser.Find(s)
	if c.NoBrowser {
		command = nil
	}
	return servePage(s, cl, l, command)
}

// servePage serves the page until the session is interrupted. command opens a browser, or is nil.
func servePage(s *cli.Session, cl *client.Client, l net.Listener, command []string) error {
	defer l.Close()
	shown := newFeed(s, cl)
	server := page.New(l.Addr(), shown)

	fmt.Fprint(s.Stderr, "The web UI runs at this address until you press Ctrl-C:\n\n")
	fmt.Fprintln(s.Stdout, server.URL())
	fmt.Fprintln(s.Stderr)
	if line := browser.TunnelHint(s, l.Addr()); line != "" {
		fmt.Fprintf(s.Stderr, "To see it on your own machine, run this there. Then the same address works.\n\n%s\n\n", line)
	}

	g, ctx := errgroup.WithContext(s.Ctx)
	if command != nil {
		file, remove, err := browser.RedirectFile(s, server.URL())
		defer remove()
		shown.opened = remove
		g.Go(func() error {
			if err == nil {
				err = browser.OpenFile(ctx, command, file)
			}
			if err != nil {
				fmt.Fprintf(s.Stderr, "Cannot open a browser: %v\n", err)
			}
			return nil
		})
	}
	h := &http.Server{Handler: server, ReadHeaderTimeout: 5 * time.Second, BaseContext: func(net.Listener) context.Context { return ctx }}
	g.Go(func() error { return shown.run(ctx) })
	g.Go(func() error { return h.Serve(l) })
	g.Go(func() error { <-ctx.Done(); return h.Close() })
	if err := g.Wait(); s.Ctx.Err() == nil && !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// ownAddress returns the loopback address for a port, a host, or both. It returns an error for
// addresses that other machines can reach.
func ownAddress(text string) (netip.AddrPort, error) {
	host, port, err := net.SplitHostPort(text)
	if err != nil { // only a port or a host
		if host, port = text, "0"; isNumber(text) {
			host, port = "", text
		}
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return netip.AddrPort{}, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("%q has no port from 0 to 65535", text), Hint: "Write 127.0.0.1:7480, or only the port."}
	}
	if host == "" || host == "localhost" {
		host = "127.0.0.1"
	}
	ip, err := netip.ParseAddr(host)
	if err != nil || !ip.Unmap().IsLoopback() {
		return netip.AddrPort{}, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("%s is not a loopback address", host), Hint: "Omit it, for 127.0.0.1. To reach the web UI from another machine, use ssh -L."}
	}
	return netip.AddrPortFrom(ip.Unmap(), uint16(n)), nil
}

func isNumber(s string) bool { _, err := strconv.Atoi(s); return err == nil }

// listenForBrowser listens on an address. Its errors say what to do.
func listenForBrowser(at netip.AddrPort) (net.Listener, error) {
	l, err := net.Listen("tcp", at.String())
	if err == nil {
		return l, nil
	}
	e := &object.Error{Code: object.CodeUnavailable, Message: fmt.Sprintf("cannot listen on %s: %v", at, err), Hint: "Without --listen, berth ui uses a free port."}
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		e.Message = fmt.Sprintf("port %d is in use by another program", at.Port())
	case errors.Is(err, syscall.EACCES):
		e.Message = fmt.Sprintf("only root can listen on port %d", at.Port())
		e.Hint = "Choose a port from 1024 on. " + e.Hint
	}
	return nil, e
}
