package browser

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/berthdev/berth/cluster/clustertest"
	"github.com/berthdev/berth/cluster/consensus"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/node/fake"
)

const site = `
ingress "site" {
  host = "shop.example"
  path "/" { service = service.web.name }
}
node "n1" { labels = { "berth/ingress" = "true" } }
`

// loggingNode stands in for the agent's routes of logs. A former pod has written a traceback at the time of the errors.
type loggingNode struct {
	errors  time.Time
	written chan string // goes to one followed log
}

func (n loggingNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set(object.LogTimesHeader, "true")
	w.Header().Set(object.LogNotesHeader, "true")
	since, _ := time.Parse(time.RFC3339Nano, r.FormValue("since"))
	write := func(at time.Time, text string) {
		if !at.Before(since) {
			fmt.Fprintf(w, "%c%s %s\n", object.LogLine, at.Format(time.RFC3339Nano), text)
		}
	}
	switch {
	case r.FormValue("follow") != "":
		select {
		case text := <-n.written:
			write(time.Now(), text)
		case <-r.Context().Done():
		}
	case r.URL.Path == "/v1/replaced-pods/default":
		pod := object.ReplacedPod{ID: "1", Namespace: "default", Name: "web-old-0", Containers: []string{"web"}, Removed: n.errors.Add(time.Minute),
			Owner: object.Ref{Kind: object.KindReplicaSet, Namespace: "default", Name: "web-old"}}
		_ = json.NewEncoder(w).Encode(object.ReplacedPods{Items: []object.ReplacedPod{pod}})
	case r.URL.Path == "/v1/replaced-pods/default/1/logs":
		write(n.errors.Add(-time.Minute), "listening")
		write(n.errors.Add(time.Second), "Traceback: "+evil)
		write(n.errors.Add(2*time.Second), "  in checkout")
	case strings.HasPrefix(r.URL.Path, "/v1/access-log/"):
		write(n.errors, `{"path":"/checkout","status":500}`)
	}
}

// newTimelineWorld returns a cluster with one loggingNode, and a function that reports samples.
func newTimelineWorld(t testing.TB, node loggingNode, configuration string) (*pageWorld, func([]object.Sample, ...object.PathSample)) {
	w := &pageWorld{t: t, dir: t.TempDir(), Cluster: clustertest.Start(t, clustertest.Options{Masters: 1, ElectionTimeout: consensus.DefaultElectionTimeout, NodeTimeout: time.Hour})}
	identity := w.Identity("n1", object.RoleNode)
	agent := httptest.NewUnstartedServer(node)
	agent.Listener = tls.NewListener(agent.Listener, identity.MutualTLS(pki.RoleMaster))
	agent.Start()
	t.Cleanup(agent.Close)
	t.Cleanup(agent.CloseClientConnections)
	w.AddNode(fake.Config{Name: "n1", Status: object.NodeStatus{Address: agent.Listener.Addr().String()}})
	w.configure("harbour", configuration)
	w.berth(cli.ExitOK, "wait", "node/n1")
	w.berth(cli.ExitOK, "apply", "--auto-approve", "--var", "release=1")
	reporter := w.ClientOf(identity)
	return w, func(samples []object.Sample, paths ...object.PathSample) {
		report := object.Report{Node: "n1", Time: time.Now(), Statistics: &object.Statistics{Until: time.Now(), Samples: samples, Paths: paths}}
		if _, err := reporter.Report(t.Context(), report); err != nil {
			t.Fatal(err)
		}
	}
}

func testPageTimeline(t *testing.T, browser context.Context) {
	node := loggingNode{errors: time.Now().Add(-3 * time.Hour).Truncate(time.Minute), written: make(chan string, 1)}
	w, report := newTimelineWorld(t, node, strings.Replace(shop, "replicas = 6", "replicas = 1", 1)+site)
	report([]object.Sample{
		{Of: object.Ref{Kind: object.KindIngress, Namespace: "default", Name: "site"}, Time: node.errors, Requests: 600, Errors: 150, Took: []uint64{0, 0, 0, 600}},
		{Of: object.Ref{Kind: object.KindDeployment, Namespace: "default", Name: "web"}, Time: node.errors, Requests: 590, CPU: 250, Memory: 64 << 20},
	})
	ingress := object.Ref{Kind: object.KindIngress, Namespace: "default", Name: "site"}
	report(nil,
		object.PathSample{Of: ingress, Path: "POST /" + evil, Succeeded: 1, Failed: 4, Status: 502, Waited: object.Duration(time.Second)},
		object.PathSample{Of: ingress, Path: "GET /search", Slow: 2, Waited: object.Duration(18 * time.Second)})
	w.berth(cli.ExitOK, "apply", "--auto-approve", "--var", "release=2")
	address, _ := w.ui()
	p := openTab(t, browser, address)
	activate := func(selector string) {
		t.Helper()
		p.do(chromedp.Evaluate[chromedp.Void](fmt.Sprintf("document.querySelector(%q).click()", selector)))
	}
	choose := func(id, value string) {
		t.Helper()
		p.do(chromedp.Evaluate[chromedp.Void](fmt.Sprintf(`{ const e = document.getElementById(%q); e.value = %q;
			for (const type of ["input", "change"]) e.dispatchEvent(new Event(type)); }`, id, value)))
	}
	hides := func(text string) {
		t.Helper()
		until(p, "hides "+text, func() (bool, bool) { return false, !strings.Contains(p.text(), text) })
	}

	// The traceback is two clicks from the overview.
	p.sees(`ingress\.site`)
	activate(`.stack a[href*="page=ingress"]`)
	p.sees(`(?s)600 requests.*150 errors, 25 % of requests.*median 7.5 ms.*0\.25.*64Mi.*Revision 2 of shop.*Revision 1 of shop.*listening`)
	p.sees(`(?s)Failing.*POST /` + asText + `.*4 of 5 failed, status 502.*Slowest.*GET /search.*9s on average, 2 requests.*200ms`)
	activate("#last-errors")
	p.sees(`(?s)web-old-0 Traceback: ` + asText + `.*in checkout.*These are the lines since`)
	hides("listening")
	until(p, "has drawn its charts", func() (int, bool) {
		n := ask(p, chromedp.Evaluate[int](`[...document.images].filter((i) => i.naturalWidth > 0).length`))
		return n, n == 5
	})
	p.usable("the page of an ingress")

	// The address has everything.
	p = openTab(t, browser, strings.Replace(address, "#", ask(p, chromedp.Evaluate[string]("location.search"))+"#", 1))
	p.sees(`(?s)Traceback.*These are the lines since`)
	p.press(kb.Tab, "slider", "Errors")
	p.do(chromedp.KeyEvent(kb.Home + kb.ArrowRight))
	p.sees(`\d\d:\d\d: 150 errors`)

	activate("#follow")
	choose("search", "CHECKOUT")
	hides("Traceback")
	p.sees(`(?s)in checkout.*New lines appear`)
	until(p, "follows the log", func() (bool, bool) {
		select {
		case node.written <- "another checkout": // an earlier stream may still take one
		default:
		}
		return false, strings.Contains(p.text(), "another checkout")
	})
	choose("source", "ingress/default/site ")
	p.sees(`n1 \{"path":"/checkout","status":500\}`)

	activate(`#subject-links a`)
	p.sees(`(?s)deployment\.web.*1 of 1 pod ready.*590 requests.*Events.*info`)
	choose("hours", "1")
	p.sees(`\b0 requests`)
	p.usable("the page of a deployment")
}
