package access

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/oidc"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/browser"
	"github.com/berthdev/berth/cmd/internal/view/display"
)

// isPerson reports whether --oidc means a login with a browser. A job that lacks its token must fail
// at once instead of waiting for a person, even if its CI system gives it a terminal.
func (c *LoginCmd) isPerson(s *cli.Session) bool {
	job := c.TokenFile != "" || s.Env("BERTH_OIDC_TOKEN") != "" || s.Env("ACTIONS_ID_TOKEN_REQUEST_URL") != "" || s.Env("CI") != ""
	return !job && s.Interactive()
}

// asPerson logs a person in at one of the cluster's identity providers.
func (c *LoginCmd) asPerson(s *cli.Session) error {
	if c.Timeout <= 0 {
		return &object.Error{Code: object.CodeInvalid, Message: "--timeout must be longer than 0s", Hint: "Omit it to wait for 10m."}
	}
	path := client.ConfigPath(s.Environ)
	file, err := client.ReadFile(path)
	if err != nil {
		return err
	}
	pin, to, err := c.trustedCluster(s, file)
	if err != nil {
		return err
	}
	name, _, err := c.loginPlace(s, path, file, pin)
	if err != nil {
		return err
	}
	cl, err := to.connect(s, pinnedTLS(pin))
	if err != nil {
		return err
	}
	defer cl.Close()
	provider, err := c.chooseProvider(s.Ctx, cl)
	if err != nil {
		return err
	}
	issuer, err := oidc.Discover(s.Ctx, provider)
	if err != nil {
		return err
	}
	login := c.As
	if login != "" && !strings.Contains(login, "/") {
		login = provider.Name + "/" + login
	}
	p := personLogin{s: s, provider: provider, issuer: issuer, finish: func(token string) error {
		key, csr, err := pki.NewRequest("login") // the masters choose the name
		if err != nil {
			return err
		}
		joined, err := cl.Login(s.Ctx, object.LoginRequest{Token: token, Login: login, CSR: string(csr)})
		if err != nil {
			return err
		}
		file, err := client.ReadFile(path) // other commands may have changed it during the wait
		if err != nil {
			return err
		}
		defer warnOfToken(s)
		return c.keep(s, path, file, name, to, joined, key)
	}}

	ctx, cancel := context.WithTimeout(s.Ctx, c.Timeout.D())
	defer cancel()
	err = c.runFlow(ctx, p, browser.Find(s))
	if ctx.Err() != nil && errors.Is(err, context.DeadlineExceeded) {
		return &object.Error{Code: object.CodeTimeout, Message: fmt.Sprintf("the login was not completed within %s", c.Timeout),
			Hint: "Run the command again. If the browser is on another machine, add --device."}
	}
	return err
}

// chooseProvider returns the provider that --provider or --as names, or else the only one.
func (c *LoginCmd) chooseProvider(ctx context.Context, cl *client.Client) (object.LoginProvider, error) {
	var none object.LoginProvider
	all, err := cl.LoginProviders(ctx)
	switch {
	case object.IsCode(err, object.CodeNotFound):
		return none, &object.Error{Code: object.CodeNotFound, Message: "the masters are too old for logins with a browser", Hint: "Upgrade them, or log in with a token from an administrator: berth login"}
	case err != nil:
		return none, err
	case len(all) == 0:
		return none, &object.Error{Code: object.CodeNotFound, Message: "the cluster has no identity provider for logins with a browser",
			Hint: "An administrator can add a browser block to an identity_provider. Until then, log in with a token: berth login"}
	}
	want := c.Provider
	if provider, _, ok := strings.Cut(c.As, "/"); ok {
		if want != "" && want != provider {
			return none, &object.Error{Code: object.CodeInvalid, Message: "--provider and --as name different identity providers", Hint: "Omit one of them."}
		}
		want = provider
	}
	hint := "Choose one:"
	for _, p := range all {
		if p.Name == want || want == "" && len(all) == 1 {
			return p, nil
		}
		hint += fmt.Sprintf("\n  --provider %s  (%s)", p.Name, p.Issuer)
	}
	if want == "" {
		return none, &object.Error{Code: object.CodeInvalid, Message: "the cluster has several identity providers", Hint: hint}
	}
	return none, &object.Error{Code: object.CodeNotFound, Message: fmt.Sprintf("the cluster has no identity provider %q for logins with a browser", want), Hint: hint}
}

// personLogin is a login at an issuer.
type personLogin struct {
	s        *cli.Session
	provider object.LoginProvider
	issuer   *oidc.Client
	finish   func(token string) error // exchanges the identity token for a certificate, and stores that
}

// runFlow logs in by the flow that the flags select. By default, it uses the device flow if the
// browser's command is nil or fails, and the issuer offers that flow.
func (c *LoginCmd) runFlow(ctx context.Context, p personLogin, command []string) error {
	fallback := !c.Browser && p.issuer.HasDeviceFlow()
	switch {
	case c.Device && !fallback:
		return &object.Error{Code: object.CodeInvalid, Message: p.provider.Issuer + " does not offer the device flow", Hint: "Log in with --browser, which also works through an SSH tunnel."}
	case c.Device, command == nil && fallback:
		return p.byDevice(ctx)
	}
	if err := p.byRedirect(ctx, command, fallback); !errors.Is(err, errNoBrowser) {
		return err
	}
	return p.byDevice(ctx)
}

// byDevice prints a code, and waits until the person has confirmed it on any device.
func (p personLogin) byDevice(ctx context.Context) error {
	flow, err := p.issuer.StartDeviceFlow(ctx)
	if e := (*object.Error)(nil); errors.As(err, &e) {
		e.Hint += " To log in without the device flow, use --browser."
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(p.s.Stderr, "To log in at %s, open this URL on any device:\n\n  %s\n\nEnter or confirm the code %s there. Waiting…\n", p.provider.Name, display.OneLine(flow.URL), display.OneLine(flow.Code))
	token, err := flow.Token(ctx)
	if err != nil {
		return err
	}
	return p.finish(token)
}
