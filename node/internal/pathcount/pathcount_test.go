package pathcount

import (
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

var shop = object.Ref{Kind: object.KindIngress, Namespace: "shop", Name: "site"}

func TestNames(t *testing.T) {
	for path, want := range map[string]string{
		"/":                                 "/",
		"/api/v2/orders/17/pay/":            "/api/v2/orders/*/pay/",
		"/reset/kJhGfDsAqWeRtYuIoPlMnB":     "/reset/*",
		"/users/ann@shop.example":           "/users/*",
		"/über-uns/index.html":              "/über-uns/index.html",
		"/<b>/\x1b[J/\xff/a\nb/\u202eright": "/*/*/*/*/*",
		"/a/" + strings.Repeat("b-", 5000):  "/a/*",
	} {
		if got := string(appendName(nil, "GET", path)); got != "GET "+want {
			t.Errorf("%.50q is reported as %q, want %s", path, got, want)
		}
	}
}

func TestWhatAResponseProves(t *testing.T) {
	const long = 9 * time.Second
	for r, want := range map[Request]object.PathSample{
		{Status: 200}:               {Succeeded: 1},
		{Status: 304}:               {Succeeded: 1},
		{Status: 200, Waited: long}: {Slow: 1},
		{Status: 404}:               {},
		{Status: 499}:               {},
		{Status: 499, Waited: long}: {Abandoned: 1},
		{Status: 500}:               {Failed: 1, Status: 500},

		{Status: 499, Waited: long, IsPage: true}:    {Failed: 1, Status: 499},
		{Status: 302, Method: "GET", FromPod: true}:  {},
		{Status: 302, Method: "POST", FromPod: true}: {Succeeded: 1},
		{Status: 302, Method: "POST"}:                {},
	} {
		want.Waited = object.Duration(r.Waited)
		if got := r.sample(); got != want {
			t.Errorf("%+v counts as %+v", r, got)
		}
	}
}

func TestSuccessesAreRememberedAfterARestart(t *testing.T) {
	var before, after Counter
	file := filepath.Join(t.TempDir(), "paths")
	before.Count(shop, Request{Method: "GET", Path: "/items/1", Status: 200})
	if err := before.Save(file); err != nil {
		t.Fatal(err)
	}
	after.Load(file)
	after.Count(shop, Request{Method: "GET", Path: "/items/1", Status: 500})
	after.Count(shop, Request{Method: "GET", Path: "/items/2", Status: 500})
	want := object.PathSample{Of: shop, Path: "GET /items/*", Failed: 2, Broken: 1, Status: 500}
	if got := after.Take(); len(got) != 1 || got[0] != want {
		t.Errorf("%+v", got)
	}
}

func TestPathsAreBounded(t *testing.T) {
	const requests = 20_000
	word := func(n int) string { return strings.Map(func(r rune) rune { return r - '0' + 'a' }, strconv.Itoa(n)) }
	for sites, most := range map[int]int{1: mostPerSite + 1, 50: mostPerNode + 50} {
		var c Counter
		for i := range requests {
			c.Count(object.Ref{Name: word(i % sites)}, Request{Method: "GET", Path: "/" + word(i), Status: 200})
		}
		var sum object.PathSample
		got := c.Take()
		for _, x := range got {
			sum.Add(x)
		}
		if len(got) > most || sum.Succeeded != requests || c.Take() != nil {
			t.Errorf("%d sites have %d paths with %d requests", sites, len(got), sum.Succeeded)
		}
	}
}

func TestKnownPathAllocatesNothing(t *testing.T) {
	var c Counter
	r := Request{Method: "GET", Path: "/a/path/with/more/than/thirty-two/bytes/17", Status: 200}
	if n := testing.AllocsPerRun(100, func() { c.Count(shop, r) }); n != 0 {
		t.Errorf("a request allocates %v times", n)
	}
}
