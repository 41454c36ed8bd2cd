package browser

import (
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/berthdev/berth/cluster/object"
)

const thousand = `
deployment "other" {
  count    = 999
  replicas = 0

  pod {
    container "app" { image = "app:1" }
  }
}
`

// BenchmarkPageOfWorkload gives a master 24 hours of samples for 1,000 workloads, and opens the page of one in Chromium.
// heap-MB is by how much that grows the live heap of the master, which runs in this process. ui-MB is by how much the page
// raises the peak memory of berth ui. open-s is the time until the charts are drawn, the median of five.
func BenchmarkPageOfWorkload(b *testing.B) {
	browser := chromium(b)
	w, report := newTimelineWorld(b, loggingNode{}, shop+thousand)
	ui, address := startUI(b, w.dir)
	overview := openTab(b, browser, address)
	overview.sees("6 of 6 pods ready")
	overview.close()
	heap, uiMemory := liveHeap(), mostMemory(b, ui.Process.Pid)
	fillHistory(b, w, report)
	for b.Loop() {
		var times []float64
		for range 5 {
			p := openTab(b, browser, strings.Replace(address, "#", "?page=deployment/default/web#", 1))
			times = append(times, until(p, "has charts", func() (float64, bool) {
				at := ask(p, chromedp.Evaluate[float64](`document.images[4]?.naturalWidth ? performance.now() / 1000 : 0`))
				return at, at > 0
			}))
			p.sees(`14\d\d000 requests`)
			p.close()
		}
		slices.Sort(times)
		b.ReportMetric(times[2], "open-s")
	}
	b.ReportMetric(liveHeap()-heap, "heap-MB")
	b.ReportMetric(mostMemory(b, ui.Process.Pid)-uiMemory, "ui-MB")
	b.ReportMetric(sizeOfFiles(b, filepath.Join(w.DataDir("m1"), "statistics"))/1000, "disk-MB")
}

func fillHistory(b *testing.B, w *pageWorld, report func([]object.Sample, ...object.PathSample)) {
	admin, end := w.Client(), time.Now().Truncate(time.Minute)
	took := []uint64{10, 40, 150, 300, 250, 130, 60, 30, 15, 8, 4, 2, 1, 0, 0}
	for at := end.Add(-24 * time.Hour); at.Before(end); at = at.Add(time.Minute) {
		var samples []object.Sample
		for o := range w.Snapshot().List(object.KindDeployment) {
			samples = append(samples, object.Sample{Of: o.Ref(), Time: at, Requests: 1000, Errors: 3, Took: took, CPU: 750, Memory: 900 << 20})
		}
		report(samples)
		if _, err := admin.Statistics(b.Context(), samples[0].Of, end); err != nil { // the master saves them first
			b.Fatal(err)
		}
	}
}

func liveHeap() float64 {
	runtime.GC()
	runtime.GC() // empties the pools
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc) / 1e6
}
