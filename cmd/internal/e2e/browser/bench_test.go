package browser

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/berthdev/berth/cluster/clustertest"
	"github.com/berthdev/berth/cluster/consensus"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/e2e"
	"github.com/berthdev/berth/node/fake"
)

// crowd is a configuration of 5,000 pods.
const crowd = `
berth { stack = "crowd" }

variable "release" { type = string }

deployment "web" {
  for_each = toset([for i in range(50) : format("web%02d", i)])
  replicas = 100

  update {
    surge       = "10%"
    unavailable = 0
  }

  pod {
    labels = { app = each.key }

    container "web" {
      image = "app:${var.release}"
      resources {
        cpu    = "250m"
        memory = "64Mi"
      }
    }
  }
}
`

// BenchmarkPage shows 5,000 pods on 500 simulated nodes in Chromium. first-s is the time from
// opening the address until the first frame with pods, the median of five; frames/s are counted
// for ten seconds in which all pods roll. MB is the most memory that berth ui took, as a process
// of its own; KB is the size of the page's files. The cluster, the browser and berth ui share
// the machine.
func BenchmarkPage(b *testing.B) {
	browser := chromium(b)
	w := crowdedWorld(b)
	w.berth(cli.ExitOK, "apply", "--auto-approve", "--var", "release=1")
	ui, address := startUI(b, w.dir)
	for b.Loop() {
		var first []float64
		var p *tab
		for range 5 {
			p = openTab(b, browser, "about:blank")
			p.do(command(page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: `
				const look = () => requestAnimationFrame(() => {
					if (document.querySelector("[data-pod]")) requestAnimationFrame(() => { window.firstPicture = performance.now() / 1000; });
					else look();
				});
				look();`}), chromedp.Navigate(address))
			first = append(first, until(p, "has pods", func() (float64, bool) {
				at := ask(p, chromedp.Evaluate[float64](`window.firstPicture ?? 0`))
				return at, at > 0
			}))
			if len(first) < 5 {
				p.close()
			}
		}
		slices.Sort(first)
		b.ReportMetric(first[2], "first-s")

		p.sees(`5000 of 5000 pods ready`)
		rolled := make(chan struct{})
		go func() {
			defer close(rolled)
			w.berth(cli.ExitOK, "apply", "--auto-approve", "--var", "release=2")
		}()
		p.sees(`crowd, revision 2`)
		frames := ask(p, chromedp.Evaluate[[]float64](`new Promise((done) => {
			const began = performance.now();
			let last = began, frames = 0, longest = 0;
			const count = () => requestAnimationFrame(() => {
				const now = performance.now();
				longest = Math.max(longest, now - last);
				last = now;
				frames++;
				if (now - began < 10000) count();
				else done([frames * 1000 / (now - began), longest / 1000]);
			});
			count();
		})`, chromedp.EvalAwaitPromise))
		select {
		case <-rolled:
			b.Error("the rollout was over before all frames were counted")
		default:
		}
		b.ReportMetric(frames[0], "frames/s")
		b.ReportMetric(frames[1], "longest-s")
		<-rolled
	}
	b.ReportMetric(mostMemory(b, ui.Process.Pid), "MB")
	b.ReportMetric(sizeOfFiles(b, e2e.Root+"/cmd/internal/view/page/files"), "KB")
}

// crowdedWorld is a cluster of 500 nodes whose pods are ready a second after their start.
func crowdedWorld(b *testing.B) *pageWorld {
	w := &pageWorld{t: b, dir: b.TempDir(), Cluster: clustertest.Start(b, clustertest.Options{
		Masters: 1, Nodes: 500, Zones: 5, ElectionTimeout: consensus.DefaultElectionTimeout, NodeTimeout: 5 * time.Minute, Heartbeat: 5 * time.Second,
		Script: fake.Script{"": {Ready: time.Second}},
	})}
	w.configure("bench", crowd)
	return w
}

// startUI runs `berth ui` as a process until the benchmark ends, and returns it with the
// page's address.
func startUI(b *testing.B, home string) (*exec.Cmd, string) {
	exe, err := os.Executable()
	if err != nil {
		b.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	cmd := exec.CommandContext(ctx, exe, "ui", "--no-browser")
	cmd.Args[0] = "berth" // what testscript.Main goes by
	cmd.Env = []string{"HOME=" + home, "PATH=" + os.Getenv("PATH")}
	out, err := cmd.StdoutPipe()
	if err != nil {
		b.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		stop()
		_ = cmd.Wait() // it was killed
	})
	address, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		b.Fatal(err)
	}
	return cmd, strings.TrimSpace(address)
}

// mostMemory returns the most megabytes that a process has had in memory.
func mostMemory(b *testing.B, pid int) float64 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		b.Fatal(err)
	}
	for line := range bytes.Lines(text) {
		if f := strings.Fields(string(line)); len(f) > 1 && f[0] == "VmHWM:" {
			kb, err := strconv.ParseFloat(f[1], 64)
			if err != nil {
				b.Fatal(err)
			}
			return kb / 1024
		}
	}
	b.Fatal("the kernel does not report the memory of berth ui")
	return 0
}

// sizeOfFiles returns the kilobytes in a directory.
func sizeOfFiles(b *testing.B, dir string) float64 {
	size := int64(0)
	err := filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if err == nil {
			size += info.Size()
		}
		return err
	})
	if err != nil {
		b.Fatal(err)
	}
	return float64(size) / 1000
}
