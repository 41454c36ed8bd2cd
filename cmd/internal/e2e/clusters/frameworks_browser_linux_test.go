package clusters

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"

	"github.com/berthdev/berth/cmd/internal/e2e"
)

// browserUser is a Chromium outside the lab's network, which keeps its cookies for a whole test.
type browserUser struct {
	site *frameworkSite
	ctx  context.Context
}

const browserPatience = 2 * time.Minute

// openBrowser makes Chromium accept the certificate that the lab's client has verified.
func (s *frameworkSite) openBrowser() *browserUser {
	response, err := s.Client.HTTP.Get(shopURL)
	noError(s.t, err)
	response.Body.Close()
	key := sha256.Sum256(response.TLS.PeerCertificates[0].RawSubjectPublicKeyInfo)
	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath(e2e.Chromium(s.t)), chromedp.NoSandbox, chromedp.DisableGPU, chromedp.StartTimeout(browserPatience),
		chromedp.ModifyCmdFunc(s.Client.Confine),
		chromedp.Flag("host-resolver-rules", fmt.Sprintf("MAP %s %s, MAP * ~NOTFOUND", shopHost, s.entrance)),
		chromedp.Flag("no-proxy-server", true),
		chromedp.Flag("ignore-certificate-errors-spki-list", base64.StdEncoding.EncodeToString(key[:])))
	allocator, stop := chromedp.NewExecAllocator(context.Background(), options...)
	s.t.Cleanup(stop)
	ctx, closeBrowser := chromedp.NewContext(allocator)
	s.t.Cleanup(closeBrowser)
	noError(s.t, chromedp.Do(ctx))
	return &browserUser{s, ctx}
}

func inBrowser[T any](v *browserUser, action chromedp.Action[T]) (T, error) {
	ctx, cancel := context.WithTimeout(v.ctx, browserPatience)
	defer cancel()
	return chromedp.Run(ctx, action)
}

func (v *browserUser) do(steps ...chromedp.Action[chromedp.Void]) {
	v.site.t.Helper()
	_, err := inBrowser(v, chromedp.Steps(steps...))
	noError(v.site.t, err)
}

func (v *browserUser) open(path string) {
	v.site.t.Helper()
	v.do(chromedp.Navigate("https://" + shopHost + path))
}

func inputNamed(name string) string { return fmt.Sprintf("input[name=%q]", name) }

// fill takes pairs of the name of an input and its value.
func (v *browserUser) fill(pairs ...string) {
	v.site.t.Helper()
	for pair := range slices.Chunk(pairs, 2) {
		v.do(chromedp.Evaluate[chromedp.Void](fmt.Sprintf("document.querySelector(%q).value = %q", inputNamed(pair[0]), pair[1])))
	}
}

// attach chooses a file whose name and content come from a note's title.
func (v *browserUser) attach(input, title string) {
	file := filepath.Join(v.site.t.TempDir(), title+".txt")
	writeFile(v.site.t, file, "content of "+title)
	v.do(chromedp.SetUploadFiles(inputNamed(input), []string{file}))
}

// submit sends the form that has an input, and waits for a text.
func (v *browserUser) submit(input, want string) {
	v.site.t.Helper()
	v.do(chromedp.Evaluate[chromedp.Void](fmt.Sprintf("document.querySelector(%q).form.querySelector('[type=submit]').click()", inputNamed(input))))
	v.sees(want)
}

// sees waits for a text, without loading the page again.
func (v *browserUser) sees(want string) {
	v.site.t.Helper()
	v.site.Eventually("the page shows "+want, func() error {
		text, err := inBrowser(v, chromedp.Evaluate[string](`document.readyState == "complete" ? document.body.innerText : ""`))
		if err == nil && !strings.Contains(text, want) {
			return fmt.Errorf("it shows %.2000q", text)
		}
		return err
	})
}

// checkFrontPage expects a release, the visitor's login, and exactly these notes with their files. It drops the sticky
// cookie before each of several visits, so that it reaches every pod.
func (v *browserUser) checkFrontPage(release string, notes []string) {
	v.site.t.Helper()
	const download = `Promise.all([...document.querySelectorAll("a.note")].map(async (a) => a.text + ": " + await (await fetch(a.href, {cache: "no-store"})).text()))`
	var want []string
	for _, title := range notes {
		want = append(want, title+": content of "+title)
	}
	for range 4 {
		v.do(chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
			_, err := cdp.Call(ctx, t, network.DeleteCookies, network.DeleteCookiesParams{Name: "berth", Domain: shopHost})
			return err
		}))
		v.open("/")
		v.sees(release)
		v.sees(greeting)
		got, err := inBrowser(v, chromedp.Evaluate[[]string](download, chromedp.EvalAwaitPromise))
		if slices.Sort(got); err != nil || !slices.Equal(got, want) {
			v.site.t.Fatalf("the page has the notes %q, want %q: %v", got, want, err)
		}
	}
}
