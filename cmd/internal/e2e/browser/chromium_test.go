package browser

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/accessibility"
	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	cdplog "github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"github.com/berthdev/berth/cmd/internal/e2e"
)

// chromium starts the browser of a test, or of several, and returns the context for its tabs.
// Without one on this machine the test is skipped; not in CI, where it has to be there.
func chromium(t testing.TB) context.Context {
	t.Helper()
	if testing.Short() {
		t.Skip("starts a browser")
	}
	program := e2e.Chromium(t)
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(program), chromedp.DisableGPU, chromedp.UserDataDir(t.TempDir()),
		// It asks no other host, for anything.
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true), chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"))
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox) // it does not start otherwise
	}
	allocator, stop := chromedp.NewExecAllocator(context.Background(), options...)
	t.Cleanup(stop)
	ctx, closeBrowser := chromedp.NewContext(allocator)
	t.Cleanup(closeBrowser)
	if err := chromedp.Do(ctx); err != nil {
		t.Fatal(err)
	}
	return ctx
}

// tab is a page as a person sees and uses it.
type tab struct {
	t     testing.TB
	ctx   context.Context
	close context.CancelFunc

	mu     sync.Mutex
	faults []string // errors in its console, and what its own policy has blocked
}

// openTab opens an address in a tab that shares nothing with others.
func openTab(t testing.TB, browser context.Context, address string) *tab {
	t.Helper()
	ctx, stop := chromedp.NewContext(browser, chromedp.WithNewBrowserContext())
	t.Cleanup(stop)
	p := &tab{t: t, ctx: ctx, close: stop}
	if err := chromedp.Listen(ctx, p.hear); err != nil {
		t.Fatal(err)
	}
	p.do(command(emulation.SetFocusEmulationEnabled, emulation.SetFocusEmulationEnabledParams{Enabled: true}))
	p.look(1280, "light")
	p.do(chromedp.Navigate(address))
	for try := 0; try < 5 && p.lostItsNetwork(); try++ {
		p.do(chromedp.Reload())
	}
	return p
}

// lostItsNetwork reports whether Chromium has cancelled requests because a network interface of the machine has
// changed, as other tests cause. It then forgets the complaints.
func (p *tab) lostItsNetwork() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	lost := strings.Contains(strings.Join(p.faults, " "), "ERR_NETWORK_CHANGED")
	if lost {
		p.faults = nil
	}
	return lost
}

// hear keeps what a page complains of.
func (p *tab) hear(event any) {
	fault := ""
	switch e := event.(type) {
	case *runtime.EventExceptionThrown:
		fault = e.ExceptionDetails.Text
		if e.ExceptionDetails.Exception != nil {
			fault += " " + e.ExceptionDetails.Exception.Description
		}
	case *runtime.EventConsoleAPICalled:
		if e.Type == "error" || e.Type == "warning" || e.Type == "assert" {
			for _, a := range e.Args {
				fault += " " + string(a.Value) + a.Description
			}
		}
	case *cdplog.EventEntryAdded:
		if e.Entry.Level == "error" || e.Entry.Level == "warning" {
			fault = fmt.Sprintf("%s %s", e.Entry.Text, e.Entry.URL)
		}
	}
	if fault != "" {
		p.mu.Lock()
		p.faults = append(p.faults, fault)
		p.mu.Unlock()
	}
}

// complains returns what the page has complained of since the last call.
func (p *tab) complains() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	out := p.faults
	p.faults = nil
	return out
}

// command makes an action of a command whose result does not matter.
func command[P, R any](c cdp.Command[P, R], params P) chromedp.Action[chromedp.Void] {
	return chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := cdp.Call(ctx, t, c, params)
		return err
	})
}

func (p *tab) do(steps ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	ask(p, chromedp.Steps(steps...))
}

// ask does something with a tab and returns what comes of it.
func ask[T any](p *tab, a chromedp.Action[T]) T {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, e2e.Patience)
	defer cancel()
	v, err := chromedp.Run(ctx, a)
	if err != nil {
		p.t.Fatal(err)
	}
	return v
}

// look gives the page another width and colours.
func (p *tab) look(width int64, scheme string) {
	p.t.Helper()
	p.do(chromedp.EmulateViewport(width, 800), command(emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{
		{Name: "prefers-color-scheme", Value: scheme}, {Name: "prefers-reduced-motion", Value: "reduce"},
	}}))
}

// until asks again and again until an answer will do, and fails with the last one.
func until[T any](p *tab, what string, answer func() (T, bool)) T {
	p.t.Helper()
	again, late := time.NewTicker(30*time.Millisecond), time.After(e2e.Patience)
	defer again.Stop()
	for {
		v, ok := answer()
		if ok {
			return v
		}
		select {
		case <-again.C:
		case <-late:
			p.t.Fatalf("waited too long until the page %s; at last: %v\n\n%s\n\ncomplaints: %q", what, v, p.text(), p.complains())
		}
	}
}

// text returns all text that can be seen.
func (p *tab) text() string {
	p.t.Helper()
	return ask(p, chromedp.Evaluate[string]("document.body.innerText"))
}

// sees waits until the page shows a text, and returns what it and its groups matched.
func (p *tab) sees(pattern string) []string {
	p.t.Helper()
	re := regexp.MustCompile(pattern)
	return until(p, "shows "+pattern, func() ([]string, bool) {
		found := re.FindStringSubmatch(p.text())
		return found, found != nil
	})
}

// element is what a screen reader says of an element.
type element struct{ role, name string }

// focused returns the element with the focus.
func (p *tab) focused() element {
	p.t.Helper()
	return ask(p, func(ctx context.Context, t *chromedp.Target) (element, error) {
		o, err := chromedp.Evaluate[*runtime.RemoteObject]("document.activeElement")(ctx, t)
		if err != nil {
			return element{}, err
		}
		no := false
		tree, err := cdp.Call(ctx, t, accessibility.GetPartialAXTree, accessibility.GetPartialAXTreeParams{ObjectID: o.ObjectID, FetchRelatives: &no})
		if err != nil || len(tree.Nodes) == 0 {
			return element{}, err
		}
		return element{value(tree.Nodes[0].Role), value(tree.Nodes[0].Name)}, nil
	})
}

func value(v *accessibility.Value) string {
	var s string
	if v != nil {
		_ = json.Unmarshal(v.Value, &s) // other types have no text
	}
	return s
}

// press types keys until an element with the role and a name that matches has the focus.
func (p *tab) press(key, role, name string) element {
	p.t.Helper()
	re := regexp.MustCompile(name)
	var passed []element
	for range 80 {
		p.do(chromedp.KeyEvent(key))
		e := p.focused()
		if e.role == role && re.MatchString(e.name) {
			return e
		}
		passed = append(passed, e)
	}
	p.t.Fatalf("the key %q does not lead to a %s %s, but to %q", key, role, name, passed)
	return element{}
}

// axe is the program that finds what keeps people from using a page.
var axe = sync.OnceValues(func() ([]byte, error) {
	found, err := filepath.Glob(e2e.Root + "/.cache/axe-*/node_modules/axe-core/axe.min.js")
	if err != nil || len(found) == 0 {
		return nil, errors.Join(errors.New("there is no axe-core; make browser fetches it"), err)
	}
	return os.ReadFile(found[len(found)-1])
})

// works checks that the page is usable as it is now, and has had no complaints.
func (p *tab) works(what string) {
	p.t.Helper()
	for _, complaint := range p.complains() {
		p.t.Errorf("%s: %s", what, complaint)
	}
	p.usable(what)
	p.complains() // of the tools
}

// usable checks in light and dark that everybody can use the page, and that nothing has to be
// scrolled sideways on a phone.
func (p *tab) usable(what string) {
	p.t.Helper()
	program, err := axe()
	if err != nil {
		p.t.Skip(err.Error())
	}
	// The browser runs what comes by the protocol whatever the page's policy is.
	p.do(chromedp.Evaluate[chromedp.Void](`window.axe === undefined && (() => {` + string(program) + "\n})()"))
	for _, scheme := range []string{"light", "dark"} {
		p.look(1280, scheme)
		findings := ask(p, chromedp.Evaluate[[]string](`axe.run(document, {resultTypes: ["violations"]}).then((r) => r.violations.flatMap((v) =>
			v.nodes.map((n) => v.id + ": " + n.target + ": " + n.failureSummary + " " + n.html.slice(0, 300))))`, chromedp.EvalAwaitPromise))
		slices.Sort(findings)
		for _, f := range findings[:min(len(findings), 8)] {
			p.t.Errorf("%s, %s, %d findings: %s", what, scheme, len(findings), f)
		}
	}
	p.look(360, "light")
	if wide := ask(p, chromedp.Evaluate[string](`[...document.querySelectorAll("body *")].filter((e) => document.scrollingElement.scrollWidth > innerWidth &&
		e.getBoundingClientRect().right > innerWidth).map((e) => e.outerHTML.slice(0, 200)).slice(0, 5).join("\n")`)); wide != "" {
		p.t.Errorf("%s: on a phone it has to be scrolled sideways for\n%s", what, wide)
	}
	p.look(1280, "light")
}
