package clusters

import (
	"github.com/chromedp/chromedp"
)

// loadWithoutCookies loads the page and then its assets, again and again, as a CDN without a cache would. Each round also
// asks for the assets of all earlier pages, like tabs that have stayed open.
const loadWithoutCookies = `
window.loads = { running: true, assets: new Set(), failed: [], requests: 0 };
loads.ended = (async () => {
  const get = async (url) => {
    loads.requests++;
    const response = await fetch(url, { credentials: "omit", cache: "no-store" });
    if (!response.ok) loads.failed.push(url + ": " + response.status);
    return response.text();
  };
  for (let last = false; !last; await new Promise((next) => setTimeout(next, 500))) {
    last = !loads.running;
    const page = new DOMParser().parseFromString(await get("/"), "text/html");
    page.querySelectorAll("script[src], link[rel=stylesheet]").forEach((e) => loads.assets.add(e.src ?? e.href));
    loads.first ??= loads.assets.size;
    await Promise.all([...loads.assets].map(get));
  }
  return { Failed: loads.failed, New: loads.assets.size - loads.first, Requests: loads.requests };
})();
undefined`

// losesNoAsset expects an action that gives an asset another name, and that does not use the browser.
func (s *frameworkSite) losesNoAsset(action func()) {
	type loads struct {
		Failed        []string
		New, Requests int
	}
	s.browser.do(chromedp.Evaluate[chromedp.Void](loadWithoutCookies))
	action()
	got, err := inBrowser(s.browser, chromedp.Evaluate[loads]("loads.running = false; loads.ended", chromedp.EvalAwaitPromise))
	noError(s.t, err)
	s.t.Logf("%d requests for pages and assets, with %d new assets", got.Requests, got.New)
	if len(got.Failed) > 0 || got.New == 0 {
		s.t.Errorf("want a new asset and no failure; these have failed: %v", got.Failed)
	}
}
