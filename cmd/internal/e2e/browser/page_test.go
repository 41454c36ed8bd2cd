package browser

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/clustertest"
	"github.com/berthdev/berth/cluster/consensus"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/root"
	"github.com/berthdev/berth/cmd/internal/e2e"
	"github.com/berthdev/berth/node/fake"
)

// evil is a text that would be more than text to a careless page: markup, a control sequence
// and a direction mark.
const evil = "<img src=x onerror=alert(1)><b>bold</b>\x1b[2J\u202egnp.exe"

// asText is how a page shows evil.
const asText = `<img src=x onerror=alert\(1\)><b>bold</b>\\x1b\[2J\\u202egnp\.exe`

// shop is a configuration with a service in front of a deployment.
const shop = `
berth { stack = "shop" }

variable "release" { type = string }
variable "note" {
  type    = string
  default = ""
}

deployment "web" {
  replicas = 6

  update {
    surge       = 1
    unavailable = 0
  }

  pod {
    labels = { app = "web" }

    container "web" {
      image = "shop:${var.release}"
      env   = { NOTE = var.note }
      port "http" { port = 80 }
    }
  }
}

service "web" {
  selector = deployment.web.pod.labels
  port "http" { port = 80 }
}
`

// pageWorld is a cluster with simulated nodes, and a user who works with it.
type pageWorld struct {
	*clustertest.Cluster
	t   testing.TB
	dir string
}

func newPageWorld(t testing.TB, masters int, nodeTimeout time.Duration) *pageWorld {
	t.Helper()
	w := &pageWorld{t: t, dir: t.TempDir(), Cluster: clustertest.Start(t, clustertest.Options{
		Masters: masters, Nodes: 4, Zones: 2, Agents: true, ElectionTimeout: consensus.DefaultElectionTimeout, NodeTimeout: nodeTimeout,
		Script: fake.Script{"shop:2": {Ready: time.Second}, "shop:broken": {Crash: 20 * time.Millisecond, ExitCode: 3, Log: []string{"reading the configuration", evil}}},
	})}
	w.configure("<i>harbour</i>", shop)
	return w
}

// configure writes a login to the cluster, which the user calls by a name, and a configuration.
func (w *pageWorld) configure(name, text string) {
	w.t.Helper()
	w.WriteIdentity(filepath.Join(w.dir, ".berth", "pki"), "ann", object.RoleAdmin)
	f := client.File{Current: name, Clusters: map[string]client.Context{name: {Addresses: w.Addresses(), CA: "pki/ca.crt", Cert: "pki/tls.pem"}}}
	if err := f.Write(filepath.Join(w.dir, ".berth", "config")); err != nil {
		w.t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(w.dir, "main.hcl"), []byte(text), 0o600); err != nil {
		w.t.Fatal(err)
	}
}

// berth runs a command to its end, which must come with an exit code.
func (w *pageWorld) berth(code int, args ...string) {
	w.t.Helper()
	env := e2e.Env{"HOME": w.dir, "BERTH_PIN_IMAGES": "cluster"}
	if r := e2e.Run(w.t.Context(), env, append([]string{"-C", w.dir}, args...)...); r.Code != code {
		w.t.Fatalf("berth %q: exit code %d, want %d\n%s", args, r.Code, code, r.Output())
	}
}

// ui runs `berth ui` until stop is called or the test ends, and returns the page's address.
func (w *pageWorld) ui() (address string, stop func()) {
	w.t.Helper()
	ctx, interrupt := context.WithCancel(context.Background())
	printed, out := io.Pipe()
	ended := make(chan int, 1)
	var stderr bytes.Buffer
	go func() {
		defer out.Close()
		ended <- root.Run(ctx, []string{"ui", "--no-browser"}, strings.NewReader(""), out, &stderr, e2e.Env{"HOME": w.dir}.Get)
	}()
	stop = sync.OnceFunc(func() {
		interrupt()
		if code := <-ended; code != cli.ExitOK {
			w.t.Errorf("berth ui ended with %d\n%s", code, &stderr)
		}
	})
	w.t.Cleanup(stop)
	address, err := bufio.NewReader(printed).ReadString('\n')
	if err != nil {
		w.t.Fatal("berth ui has printed no address")
	}
	go io.Copy(io.Discard, printed)
	return strings.TrimSpace(address), stop
}

// What people see of a cluster, in a real browser, by the whole program.
func TestPage(t *testing.T) {
	browser := chromium(t)
	for _, x := range []struct {
		name string
		test func(*testing.T, context.Context)
	}{
		{"rollout", testPageRollout}, {"problems", testPageProblems}, {"masters away", testPageMastersAway}, {"plan", testPageOfPlan},
		{"environments", testPageEnvironments}, {"timeline", testPageTimeline},
	} {
		t.Run(x.name, func(t *testing.T) {
			t.Parallel()
			x.test(t, browser)
		})
	}
}

func testPageRollout(t *testing.T, browser context.Context) {
	w := newPageWorld(t, 3, time.Hour)
	w.berth(cli.ExitOK, "apply", "--auto-approve", "--var", "release=1")
	address, _ := w.ui()
	p := openTab(t, browser, address)
	p.sees(`All is well`)
	p.sees(`6 of 6 pods ready`)
	p.sees(`<i>harbour</i>`)
	p.works("a healthy cluster")

	applied := make(chan struct{})
	go func() {
		defer close(applied)
		w.berth(cli.ExitOK, "apply", "--auto-approve", "--var", "release=2")
	}()
	p.sees(`shop, revision 2`)
	first := p.sees(`([0-5])/6 updated`)[1]
	until(p, "goes on from "+first+" of 6", func() (string, bool) {
		now := p.sees(`(?s)(\d)/6 updated|6 of 6 pods ready.*healthy`)[1]
		return now, now != first
	})
	<-applied
	p.sees(`(?s)All is well.*6 of 6 pods ready`)
	p.works("after a rollout")

	// All by keyboard: a service, a node, its details, and back.
	p.press(kb.Tab, "button", `^web 6 ready endpoints`)
	p.do(chromedp.KeyEvent(kb.Enter))
	p.sees(`web\.default`)
	p.press(kb.Tab, "button", `^n\d$`)
	node := p.press(kb.ArrowRight, "button", `^n\d$`)
	p.do(chromedp.KeyEvent(kb.Enter))
	dialog := func(open bool) {
		until(p, fmt.Sprintf("has open details: %t", open), func() (bool, bool) {
			is := ask(p, chromedp.Evaluate[bool](`document.querySelector("dialog:modal") !== null`))
			return is, is == open
		})
	}
	dialog(true)
	p.sees(`node/` + node.name)
	p.sees(`Capacity:`)
	p.works("details of a node")
	p.press(kb.Tab, "button", `^Close$`)
	p.do(chromedp.KeyEvent(kb.Enter))
	dialog(false)
	if back := p.focused(); back != node {
		t.Errorf("after the details the focus is on %q, not on %q", back, node)
	}

	// What the page's policy blocks would have been heard.
	p.complains()
	p.do(chromedp.Evaluate[chromedp.Void](`document.body.append(Object.assign(new Image(), {src: URL.createObjectURL(new Blob())}))`))
	until(p, "complains of a picture that is not its own", func() (string, bool) {
		heard := strings.Join(p.complains(), "\n")
		return heard, strings.Contains(heard, "Content Security Policy")
	})
}

func testPageProblems(t *testing.T, browser context.Context) {
	w := newPageWorld(t, 1, 3*time.Second)
	w.berth(cli.ExitOK, "apply", "--auto-approve", "--var", "release=1")
	address, _ := w.ui()
	p := openTab(t, browser, address)
	p.sees(`All is well`)

	w.berth(cli.ExitFailed, "apply", "--auto-approve", "--on-failure", "pause", "--var", "release=broken", "--var", "note="+evil)
	p.sees(`Revision 2 of shop failed`)
	p.sees(`berth rollback .*--stack shop`)
	p.sees(`reading the configuration`)
	p.sees(`(?s)` + asText + `.*` + asText) // the log, and what was changed
	if n := ask(p, chromedp.Evaluate[int](`document.querySelectorAll("img, b > b").length`)); n > 0 {
		t.Errorf("texts have become %d elements", n)
	}
	p.works("a failed release")

	w.Node("n1").Freeze(true)
	p.sees(`n1.* lost`)
	p.works("a lost node")
	w.Node("n1").Freeze(false)
	w.berth(cli.ExitOK, "rollback", "--auto-approve", "--stack", "shop")
	p.sees(`All is well`)
}

func testPageMastersAway(t *testing.T, browser context.Context) {
	w := newPageWorld(t, 1, time.Hour)
	address, stop := w.ui()
	p := openTab(t, browser, address)
	p.sees(`m1`)
	w.Kill("m1")
	p.sees(`No master answers`)
	p.works("no master")
	w.Restart("m1")
	p.sees(`(?s)live.*All is well`)
	if c := p.complains(); len(c) > 0 {
		t.Errorf("the page complains: %q", c)
	}
	stop()
	p.sees(`berth ui does not answer`)
	p.usable("berth ui has ended") // and not without complaints: browsers report each request that fails
}

// The file of a plan works without scripts, and allows none.
func testPageOfPlan(t *testing.T, browser context.Context) {
	w := newPageWorld(t, 1, time.Hour)
	w.berth(cli.ExitOK, "apply", "--auto-approve", "--var", "release=1")
	file := filepath.Join(w.dir, "plan.html")
	w.berth(cli.ExitOK, "plan", "--var", "release=2", "--var", "note="+evil, "--html-into", file)
	p := openTab(t, browser, "file://"+file)
	p.sees(`deployment\.web`)
	p.sees(`shop:1.*shop:2`)
	p.sees(asText)
	if n := ask(p, chromedp.Evaluate[int](`document.querySelectorAll("script, img").length`)); n > 0 {
		t.Errorf("the file has %d scripts and pictures", n)
	}
	p.works("the file of a plan")
}
