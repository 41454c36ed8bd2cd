package browser

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/berthdev/berth/cluster/clustertest"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/root"
	"github.com/berthdev/berth/cmd/internal/e2e"
)

// provider is an identity provider by its name, issuer and the rest of its browser block.
const provider = `
identity_provider %q {
  issuer   = %q
  audience = "berth"

  browser {
    scopes = ["email", "groups"]
    %s
  }

  login "staff" {
    claims       = { hd = "example.com" }
    name_claim   = "email"
    groups_claim = "groups"
    ttl          = "8h"
  }
}
`

// loginWorld is a cluster with identity providers, whose administrator is the user of pageWorld.
type loginWorld struct {
	*pageWorld
	pin string
}

func newLoginWorld(t *testing.T, configuration string) *loginWorld {
	if testing.Short() {
		t.Skip("polls an issuer")
	}
	w := &pageWorld{t: t, dir: t.TempDir(), Cluster: clustertest.Start(t, clustertest.Options{Masters: 1})}
	w.configure("test", "berth { stack = \"people\" }\n"+configuration)
	w.berth(0, "apply", "--auto-approve")
	return &loginWorld{w, w.Identity("ann", object.RoleAdmin).CAHash()}
}

// laptop is the machine of a person who knows the cluster's address and pin.
type laptop struct {
	t     *testing.T
	env   e2e.Env
	stdin io.Reader

	address, pin string // flags of each login, unless they are empty
}

func (w *loginWorld) laptop(t *testing.T) *laptop {
	return &laptop{t, e2e.Env{"HOME": t.TempDir()}, strings.NewReader(""), w.Addresses()[0], w.pin}
}

// process is a command that runs on a laptop.
type process struct {
	*laptop
	interrupt context.CancelCauseFunc
	ended     chan int

	mu     sync.Mutex
	output strings.Builder
}

func (l *laptop) start(args ...string) *process {
	if args[0] == "login" {
		args = append([]string{"login", "--address=" + l.address, "--pin=" + l.pin}, args[1:]...)
	}
	ctx, interrupt := context.WithCancelCause(l.t.Context())
	p := &process{laptop: l, interrupt: interrupt, ended: make(chan int, 1)}
	go func() { p.ended <- root.Run(ctx, args, l.stdin, p, p, l.env.Get) }()
	return p
}

func (p *process) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.output.Write(b)
}

func (p *process) printed() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.output.String()
}

// prints waits until the output matches a pattern, and returns the match.
func (p *process) prints(pattern string) string {
	p.t.Helper()
	re, again, late := regexp.MustCompile(pattern), time.Tick(5*time.Millisecond), time.After(e2e.Patience)
	for {
		ended := len(p.ended) > 0
		if found := re.FindString(p.printed()); found != "" {
			return found
		} else if ended {
			p.t.Fatalf("the command ended without printing %s:\n%s", pattern, p.printed())
		}
		select {
		case <-again:
		case <-late:
			p.t.Fatalf("the command has not printed %s:\n%s", pattern, p.printed())
		}
	}
}

// url waits for the address at which the person logs in.
func (p *process) url() string {
	p.t.Helper()
	return strings.TrimSpace(p.prints(`(?m)^  http://\S+\n`))
}

// ends waits for the exit code, and checks that the output matches a pattern and has no control
// characters or tokens.
func (p *process) ends(code int, pattern string) {
	p.t.Helper()
	select {
	case got := <-p.ended:
		out := p.printed()
		if got != code || !regexp.MustCompile(pattern).MatchString(out) || strings.ContainsAny(out, "\x1b\u202e") || strings.Contains(out, "eyJ") {
			p.t.Fatalf("exit code %d, want %d and %s:\n%s", got, code, pattern, out)
		}
	case <-time.After(e2e.Patience):
		p.t.Fatalf("the command does not end:\n%s", p.printed())
	}
}

// fails checks that a first login ends with an error and stores nothing.
func (p *process) fails(code int, pattern string) {
	p.t.Helper()
	p.ends(code, pattern)
	if _, err := os.Stat(filepath.Join(p.env["HOME"], ".berth")); !errors.Is(err, fs.ErrNotExist) {
		p.t.Errorf("the failed login has stored something: %v", err)
	}
}

const loggedIn = `Logged in as corp-staff@kim-example.com \(user\) until`

// decide answers the issuer's page without a browser, and returns the address to which it redirects.
func (p *process) decide(decision string) string {
	p.t.Helper()
	at := p.url()
	_, page := get(p.t, at)
	code := regexp.MustCompile(`name="code" value="(\w+)"`).FindStringSubmatch(page)[1]
	direct := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	r, err := direct.PostForm(at[:strings.LastIndex(at, "/")]+"/decide", url.Values{"code": {code}, "decision": {decision}})
	if err != nil {
		p.t.Fatal(err)
	}
	r.Body.Close()
	return r.Header.Get("Location")
}

// answer is decide, and follows the redirect.
func (p *process) answer(decision string) *process {
	p.t.Helper()
	if back := p.decide(decision); back != "" {
		get(p.t, back)
	}
	return p
}

func get(t *testing.T, address string) (status int, page string) {
	t.Helper()
	r, err := http.Get(address)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	b, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	return r.StatusCode, string(b)
}

// A person logs in with a real browser, by both flows.
func TestLoginInBrowser(t *testing.T) {
	t.Parallel()
	browser, corp := chromium(t), &issuer{}
	corp.start(t)
	w := newLoginWorld(t, fmt.Sprintf(provider, "corp", corp.url, ""))
	click := func(p *process, button string) *tab {
		page := openTab(t, browser, p.url())
		page.press(kb.Tab, "button", button)
		if _, err := chromedp.RunResponse(page.ctx, chromedp.KeyEvent(kb.Enter)); err != nil {
			t.Fatal(err)
		}
		return page
	}

	p := w.laptop(t).start("login", "--oidc", "--browser")
	denied := click(p, "Deny")
	denied.sees(`The login failed[\s\S]*access_denied: ` + asText)
	p.fails(1, `(?s)access_denied: <img.*approve the request`)

	kim := w.laptop(t)
	p = kim.start("login", "--oidc", "--device")
	click(p, "Allow").sees("Return to your device")
	p.ends(0, loggedIn)

	// The second login needs neither the address nor the pin.
	kim.address, kim.pin = "", ""
	p = kim.start("login", "--oidc", "--browser")
	page := click(p, "Allow")
	page.sees("You are logged in")
	p.ends(0, loggedIn)
	kim.start("auth", "whoami").ends(0, `(?s)login/corp/staff@kim@example.com.*login/corp/staff/shop`)
	audit := e2e.Run(t.Context(), e2e.Env{"HOME": w.dir}, "audit", "--json").Output()
	if !strings.Contains(audit, `"who":"login/corp/staff@kim@example.com","role":"user","action":"login"`) {
		t.Errorf("the audit log does not say who has logged in:\n%s", audit)
	}

	w.SetClock(w.Leader(), 7*time.Hour)
	kim.start("auth", "whoami").ends(0, `login/corp/staff`)
	w.SetClock(w.Leader(), 9*time.Hour)
	kim.start("auth", "whoami").ends(1, `expired at`)
	t.Run("accessibility", func(t *testing.T) {
		page.t = t
		page.works("the page after a login")
	})
}

func TestLoginFlows(t *testing.T) {
	t.Parallel()
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { busy.Close() })
	issuers := map[string]*issuer{
		"corp": {}, "busy": {}, "post": {secret: "known"}, "basic": {secret: "known", basicOnly: true}, "lacking": {secret: "known"},
		"plain": {noDevice: true}, "brief": {codeTTL: 1},
		"unverified": {claims: map[string]any{"email_verified": false}},
		"replayed":   {claims: map[string]any{"nonce": "of another login"}},
		"stranger":   {claims: map[string]any{"hd": evil}},
	}
	settings := map[string]string{"post": `public_client_secret = "known"`, "basic": `public_client_secret = "known"`,
		"plain": `redirect_url = "http://localhost"`, "busy": fmt.Sprintf(`redirect_url = "http://%s/back"`, busy.Addr())}
	configuration := ""
	for name, i := range issuers {
		i.start(t)
		configuration += fmt.Sprintf(provider, name, i.url, settings[name])
	}
	w := newLoginWorld(t, configuration)
	login := func(t *testing.T, flow, name string, more ...string) *process {
		return w.laptop(t).start(append([]string{"login", flow, "--provider", name}, more...)...)
	}
	for name, test := range map[string]func(*testing.T){
		"several providers": func(t *testing.T) {
			w.laptop(t).start("login", "--browser").fails(1, `(?s)several identity providers.*--provider basic .*--provider corp `)
			login(t, "--browser", "nosuch").fails(1, `no identity provider "nosuch"`)
			login(t, "--browser", "post", "--as", "corp/staff").fails(1, `different identity providers`)
			w.laptop(t).start("login", "--browser", "--as", "corp/staff").answer("allow").ends(0, loggedIn)
		},
		"secret in the form": func(t *testing.T) {
			login(t, "--browser", "post").answer("allow").ends(0, `Logged in as post-`)
			login(t, "--device", "post").answer("allow").ends(0, `Logged in as post-`)
		},
		"secret in the header": func(t *testing.T) {
			login(t, "--browser", "basic").answer("allow").ends(0, `Logged in as basic-`)
			login(t, "--device", "basic").answer("allow").ends(0, `Logged in as basic-`)
		},
		"missing secret": func(t *testing.T) {
			login(t, "--device", "lacking").fails(1, `(?s)invalid_client.*public_client_secret`)
		},
		"denied code":  func(t *testing.T) { login(t, "--device", "corp").answer("deny").fails(1, `access_denied`) },
		"expired code": func(t *testing.T) { login(t, "--device", "brief").fails(1, `(?i)the code expired`) },
		"timeout": func(t *testing.T) {
			for _, flow := range []string{"--browser", "--device"} {
				login(t, flow, "corp", "--timeout", "50ms").fails(1, `not completed within 50ms`)
			}
		},
		"Ctrl-C": func(t *testing.T) {
			for _, flow := range []string{"--browser", "--device"} {
				p := login(t, flow, "corp")
				p.url()
				p.interrupt(cli.ExitInterrupted)
				p.fails(130, ``)
			}
		},
		"refused tokens": func(t *testing.T) {
			login(t, "--browser", "unverified").answer("allow").fails(1, `email address is not verified`)
			login(t, "--browser", "replayed").answer("allow").fails(1, `nonce differs`)
			login(t, "--browser", "stranger").answer("allow").fails(1, `matches no login block: stranger/staff: hd is <img`)
		},
		"other requests": func(t *testing.T) {
			p := login(t, "--browser", "corp")
			back := p.decide("allow")
			for address, want := range map[string]int{strings.Replace(back, "state=", "state=x", 1): 400, strings.Replace(back, "/callback", "/other", 1): 404} {
				if status, _ := get(t, address); status != want {
					t.Errorf("%s: %d, want %d", address, status, want)
				}
			}
			get(t, back)
			p.ends(0, loggedIn)
		},
		"code of another login": func(t *testing.T) {
			p, other := login(t, "--browser", "corp"), login(t, "--browser", "corp")
			code := regexp.MustCompile(`code=\w+`)
			get(t, code.ReplaceAllString(p.decide("allow"), code.FindString(other.decide("allow"))))
			p.fails(1, `invalid_grant`)
			get(t, strings.Replace(other.decide("allow"), "iss=", "iss=x", 1))
			other.fails(1, `returned from "xhttp`)
		},
		"port in use": func(t *testing.T) { login(t, "--browser", "busy").fails(1, `(?s)wait for the browser at.*--device`) },
		"no device flow": func(t *testing.T) {
			login(t, "--device", "plain").fails(1, `does not offer the device flow`)
			l := w.laptop(t)
			l.env["SSH_CONNECTION"], l.env["USER"] = "192.0.2.1 50000 192.0.2.7 22", "kim"
			l.start("login", "--browser", "--provider", "plain").answer("allow").ends(0, `(?s)localhost%3A\d+&.*ssh -L \d+:127.0.0.1:\d+ kim@.*Logged in`)
		},
		"without a terminal": func(t *testing.T) {
			l := w.laptop(t)
			l.start("login", "--oidc").fails(1, `(?i)no identity token found`)
			l.pin = ""
			l.start("login", "--device").fails(1, `pin of the cluster is missing`)
			l.start("login", "--device", "--pin", strings.Repeat("0", 64)).fails(1, `does not belong to the cluster with the pin 0000`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}
