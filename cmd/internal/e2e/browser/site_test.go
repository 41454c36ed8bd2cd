package browser

import (
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/bmatcuk/doublestar/v4"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"golang.org/x/net/html"

	"github.com/berthdev/berth/cmd/internal/e2e"
)

const (
	siteBase        = "/berth/"
	repositoryFiles = "https://github.com/berthdev/berth/blob/main/"
)

// TestSite builds the web site of the manual, follows its links, and uses it below a path prefix.
func TestSite(t *testing.T) {
	t.Parallel()
	browser := chromium(t)
	site := buildSite(t)
	server := httptest.NewServer(http.StripPrefix(siteBase, http.FileServerFS(site)))
	t.Cleanup(server.Close)
	home := server.URL + siteBase

	checkSiteLinks(t, readSite(t, site))

	p := openTab(t, browser, home+"concepts.html")
	p.waitFor(".diagram svg")
	listed := p.linkedPages(".VPSidebar a, .VPNavBarTitle a")
	for _, page := range filesOf(t, os.DirFS(filepath.Join(e2e.Root, "docs")), "**/*.md") {
		if !slices.Contains(listed, sitePath(strings.TrimSuffix(page, ".md")+".html")) {
			t.Errorf("the sidebar lacks docs/%s; list it in docs/README.md or in an index page below it", page)
		}
	}

	p.openBySearch("rollback", "incidents.html")
	p.openBySearch("DNS", "network.html")
	p.openBySearch("backup", "backups.html")
	for _, search := range [][2]string{
		{"SSL", "ingress.html"}, {"liveness", "containers.html"}, {"custom domain", "ingress.html"}, {"memory limit", "containers.html"},
		{"www redirect", "ingress.html"}, {"health check", "containers.html"}, {"zero downtime", "rollouts.html"},
		{"environment variables", "containers.html"}, {"mysql", "databases.html"}, {"worker", "containers.html"}, {"dynamic block", "language.html"},
	} {
		p.openBySearch(search[0], search[1])
	}
	p.works("the site") // A request to another host would be a complaint, because this browser resolves no names.
}

func buildSite(t *testing.T) fs.FS {
	t.Helper()
	if _, err := os.Stat(filepath.Join(e2e.Root, ".cache/site/node_modules/vitepress")); err != nil {
		t.Skip("there is no VitePress; make site fetches it")
	}
	e2e.DependOn(t, filepath.Join(e2e.Root, "docs"), filepath.Join(e2e.Root, "cmd/internal/tools/manual/site"))
	if out, err := exec.CommandContext(t.Context(), "make", "-C", e2e.Root, "site", "SITE_BASE="+siteBase).CombinedOutput(); err != nil {
		t.Fatalf("make site: %v\n%s", err, out)
	}
	return os.DirFS(filepath.Join(e2e.Root, ".cache/site/html"))
}

func filesOf(t *testing.T, dir fs.FS, pattern string) []string {
	t.Helper()
	names, err := doublestar.Glob(dir, pattern, doublestar.WithFilesOnly())
	if err != nil || len(names) == 0 {
		t.Fatalf("no files match %s: %v", pattern, err)
	}
	return names
}

// sitePath returns the path in the address of a file. An index has that of its directory.
func sitePath(name string) string {
	return strings.NewReplacer("/index.html", "/", "/README.html", "/").Replace(siteBase + name)
}

// siteFile has the anchors of a page, and the addresses that it links to or loads. Other files have none.
type siteFile struct{ anchors, links, loads []string }

// readSite returns the files by the paths in their addresses.
func readSite(t *testing.T, site fs.FS) map[string]siteFile {
	t.Helper()
	files := map[string]siteFile{}
	for _, name := range filesOf(t, site, "**") {
		var file siteFile
		if strings.HasSuffix(name, ".html") {
			file = readSitePage(t, site, name)
		}
		files[sitePath(name)] = file
	}
	return files
}

func readSitePage(t *testing.T, site fs.FS, name string) siteFile {
	t.Helper()
	text, err := fs.ReadFile(site, name)
	if err != nil {
		t.Fatal(err)
	}
	document, err := html.Parse(strings.NewReader(string(text)))
	if err != nil {
		t.Fatal(err)
	}
	var page siteFile
	for node := range document.Descendants() {
		for _, a := range node.Attr {
			switch {
			case a.Key == "id":
				page.anchors = append(page.anchors, a.Val)
			case a.Key == "href" && node.Data == "a":
				page.links = append(page.links, a.Val)
			case a.Key == "href" || a.Key == "src":
				page.loads = append(page.loads, a.Val)
			}
		}
	}
	return page
}

func checkSiteLinks(t *testing.T, files map[string]siteFile) {
	t.Helper()
	broken := map[string][]string{} // pages by target, because a link of the sidebar is on every page
	for path, file := range files {
		from := url.URL{Path: path}
		for _, address := range slices.Concat(file.links, file.loads) {
			to, err := from.Parse(address)
			switch {
			case err != nil:
				t.Errorf("%s: %v", path, err)
			case to.Host != "" && slices.Contains(file.loads, address):
				t.Errorf("%s loads %s from another host", path, address)
			case isBrokenLink(to, files):
				broken[to.String()] = append(broken[to.String()], path)
			}
		}
	}
	for target, pages := range broken {
		t.Errorf("the link to %s is broken, for example on %s", target, slices.Min(pages))
	}
}

// isBrokenLink reports whether a link leads to a file or anchor that the site lacks, or to a file that the repository lacks.
func isBrokenLink(to *url.URL, files map[string]siteFile) bool {
	if name, ok := strings.CutPrefix(to.Scheme+"://"+to.Host+to.Path, repositoryFiles); ok {
		_, err := os.Stat(filepath.Join(e2e.Root, name))
		return err != nil
	}
	if to.IsAbs() {
		return false
	}
	target, exists := files[to.Path]
	lacksAnchor := to.Fragment != "" && !slices.Contains(target.anchors, to.Fragment)
	return !exists || lacksAnchor
}

// has reports whether an element matches a selector. The site loads scripts on demand, so the page is loaded again if
// Chromium has canceled a request.
func (p *tab) has(selector string) bool {
	p.t.Helper()
	if p.lostItsNetwork() {
		address := ask(p, chromedp.Evaluate[string]("location.href"))
		p.do(chromedp.Navigate("about:blank"))
		p.complains() // about the missing script
		p.do(chromedp.Navigate(address))
	}
	return ask(p, chromedp.Evaluate[bool]("document.querySelector(`"+selector+"`) !== null"))
}

func (p *tab) waitFor(selector string) {
	p.t.Helper()
	until(p, "has "+selector, func() (string, bool) { return "no such element", p.has(selector) })
}

// linkedPages returns the paths in the addresses of the links that match a selector.
func (p *tab) linkedPages(selector string) []string {
	p.t.Helper()
	return ask(p, chromedp.Evaluate[[]string]("[...document.querySelectorAll(`"+selector+"`)].map((a) => a.pathname)"))
}

// searchSite searches for a word, and returns the pages of the first five results.
func (p *tab) searchSite(word string) []string {
	p.t.Helper()
	until(p, "finds "+word, func() (string, bool) {
		// The button does nothing until the scripts have started.
		p.do(chromedp.Evaluate[chromedp.Void](`document.querySelector("#local-search button").click()`))
		if p.has("#localsearch-input:focus:placeholder-shown") {
			// The word is inserted at once, so that no results for a part of it appear.
			p.do(command(input.InsertText, input.InsertTextParams{Text: word}))
		}
		return "no results", p.has(".result.selected")
	})
	return p.linkedPages(".results > li:nth-child(-n+5) > a")
}

// openBySearch searches for a word, and opens a page that must be among the first results.
func (p *tab) openBySearch(word, page string) {
	p.t.Helper()
	first := p.searchSite(word)
	rank := slices.Index(first, sitePath(page))
	if rank < 0 {
		p.t.Fatalf("%s is not among the first results for %q: %q", page, word, first)
	}
	p.do(chromedp.KeyEvent(strings.Repeat(kb.ArrowDown, rank) + kb.Enter))
	p.waitFor(`.VPSidebar .is-active a[href="` + sitePath(page) + `"]`)
}
