package browser

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"maps"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	cdpage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/parallel"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cmd/internal/e2e"
	"github.com/berthdev/berth/cmd/internal/stacks/desired"
	"github.com/berthdev/berth/cmd/internal/view/dashboard"
	"github.com/berthdev/berth/cmd/internal/view/page"
	"github.com/berthdev/berth/cmd/internal/view/problem"
	"github.com/berthdev/berth/hcl"
	"github.com/berthdev/berth/planner"
)

var update = flag.Bool("update", false, "write the pictures in docs")

var screenshots = flag.String("screenshots", "", "write a dark and a narrow picture of the workload's page into this directory")

// TestPicture makes the pictures of the manual. In the overview, a rollout is under
// way and one thing is wrong. The cluster is simulated in virtual time, so that the picture is the
// same each time. make picture writes it; else only its making is tested.
func TestPicture(t *testing.T) {
	browser := chromium(t)
	local := time.Local
	time.Local = time.UTC // times of day on the page
	defer func() { time.Local = local }()

	still := &stillSource{shown: pictured(t), rolledBack: rolledBack(t)}
	server := httptest.NewUnstartedServer(nil)
	served := page.New(server.Listener.Addr(), still)
	server.Config.Handler = served
	server.Start()
	defer server.Close()
	defer server.CloseClientConnections() // a page that is open keeps its stream

	p := openTab(t, browser, served.URL())
	p.sees(`market, revision 2\s+running`)
	p.sees(`deployment\.mail`)
	p.look(1200, "light")
	// Nodes below the viewport have only an estimated height.
	p.do(chromedp.Evaluate[chromedp.Void](`document.querySelectorAll("#nodes article").forEach((e) => (e.style.contentVisibility = "visible"))`))
	p.sees(`n9\s+\d pods`)
	capture(t, p, 1200, e2e.Root+"/docs/page.png", *update)

	p = openTab(t, browser, strings.Replace(served.URL(), "#", "?page=deployment/default/web&at=2026-12-01T01:45:00Z#", 1))
	p.sees(`(?s)errors at 01:4.*KeyError`)
	capture(t, p, 1280, e2e.Root+"/docs/workload.png", *update)
	if *screenshots != "" {
		p.look(1280, "dark")
		capture(t, p, 1280, filepath.Join(*screenshots, "dark.png"), true)
		p.look(380, "light")
		capture(t, p, 380, filepath.Join(*screenshots, "narrow.png"), true)
	}
}

// capture takes a picture of the whole page, and optionally saves it.
func capture(t *testing.T, p *tab, width int64, picture string, save bool) {
	t.Helper()
	height := ask(p, chromedp.Evaluate[int64]("document.documentElement.scrollHeight"))
	p.do(chromedp.EmulateViewport(width, height, chromedp.EmulateScale(1.25)))
	shot := ask(p, func(ctx context.Context, tab *chromedp.Target) ([]byte, error) {
		r, err := cdp.Call(ctx, tab, cdpage.CaptureScreenshot, cdpage.CaptureScreenshotParams{})
		return r.Data, err
	})
	small := fewColours(t, shot)
	if len(small) > 150_000 {
		t.Errorf("the picture has %d bytes", len(small))
	}
	if save {
		if err := os.WriteFile(picture, small, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// stillSource is a source in which nothing changes.
type stillSource struct {
	rolledBack *problem.Cluster
	shown      *dashboard.Dashboard
}

func (s *stillSource) Cards(ctx context.Context, selected dashboard.Selection, each func(map[string]any) error) error {
	if err := each(s.shown.Select(selected)); err != nil {
		return err
	}
	<-ctx.Done()
	return ctx.Err()
}

func (s *stillSource) Details(context.Context, string, func(dashboard.Section) error) error {
	return nil
}

// at returns a time on the day of the pictures.
func at(clock string) time.Time {
	v, _ := time.Parse(time.DateTime, "2026-12-01 "+clock)
	return v
}

// simulated returns a cluster of nine nodes, and a function that applies a release to it.
func simulated(t *testing.T) (*state.Store, func(clock, stack, release string, until func() error)) {
	store, given := state.New(), object.Changeset{Author: "test", Reason: "given nodes", Time: at("01:10:00")}
	for i := range 9 {
		given.Create(&object.Node{Meta: object.Meta{Kind: object.KindNode, Name: fmt.Sprintf("n%d", i+1), Labels: map[string]string{"zone": string(rune('a' + i%3))}},
			Status: object.NodeStatus{Condition: object.NodeReady, CPU: 4000, Memory: 8 << 30, Pods: 110, Since: at("00:00:00")}})
	}
	network, err := object.FoundNetwork(object.NetworkSpec{})
	if err != nil {
		t.Fatal(err)
	}
	given.Create(network)
	if _, err := store.Apply(1, given); err != nil {
		t.Fatal(err)
	}
	apply := func(clock, stack, release string, until func() error) {
		t.Helper()
		now := at(clock)
		cfg, diags := hcl.Load(filepath.Join("testdata/picture", stack), hcl.Options{Vars: []hcl.VarArgument{{Assignment: "release=" + release}}, Now: now})
		if diags.HasErrors() {
			t.Fatal(diags)
		}
		d, v := desired.Of(cfg), store.Snapshot()
		master := planner.Planner{State: v, Now: now, Each: parallel.Each, Forecast: func(p *object.Plan) (object.Forecast, error) {
			return planner.Forecast(v.Fork(), p, now, planner.DefaultNodes, parallel.Each), nil
		}}
		p, err := master.Make(&plan.Request{Desired: &d})
		if err != nil {
			t.Fatal(err)
		}
		if until == nil {
			planner.Simulate(store, p, now, planner.DefaultNodes, parallel.Each)
		} else {
			planner.ForecastUntil(until, nil, store, p, now, planner.DefaultNodes, parallel.Each)
		}
	}
	return store, apply
}

// pictured returns the cluster of the picture.
func pictured(t *testing.T) *dashboard.Dashboard {
	t.Helper()
	store, apply := simulated(t)
	apply("01:10:00", "market", "11", nil)
	apply("01:20:00", "mail", "7", nil)
	apply("02:09:00", "mail", "8", nil)
	var taken time.Time
	apply("02:14:00", "market", "12", func() error {
		web, _ := state.Find[*object.Deployment](store.Snapshot(), object.Ref{Kind: object.KindDeployment, Namespace: "default", Name: "web"})
		if taken = web.Status.Progress; web.Status.Phase == object.RolloutProgressing && web.Status.Updated > 2 {
			return errors.New("the picture is taken")
		}
		return nil
	})

	out := &dashboard.Dashboard{Name: "production", Now: taken, Heard: taken, Whole: map[object.Ref]*object.Revision{}, Usage: dashboard.Measured{Time: taken}}
	for i, name := range []string{"m1", "m2", "m3"} {
		out.Status.Masters = append(out.Status.Masters, object.Master{Name: name, Leader: i == 0, Voter: true, Alive: true})
	}
	out.Status.Leader = "m1"
	v := store.Snapshot()
	requested := map[string]object.Resource{}
	for _, kind := range append(object.Workloads(), object.KindNode, object.KindService, object.KindEndpoints, object.KindRevision, object.KindVolume, object.KindStack) {
		for o := range v.List(kind) {
			o = o.Clone()
			switch o := o.(type) {
			case *object.Revision:
				o.Spec.Author = "ann"
				out.Whole[o.Ref()] = o
			case *object.Deployment:
				if o.Name == "mail" {
					o.Status.Ready = 1
				}
			case *object.Pod:
				r := requested[o.Spec.Node]
				requested[o.Spec.Node] = object.Resource{CPU: r.CPU + o.Spec.CPU, Memory: r.Memory + o.Spec.Memory}
				if o.Labels["app"] == "mail" && o.Spec.Ordinal == 0 {
					o.Status.Ready, o.Status.Reason, o.Status.Since = false, object.ReasonCrashLoop, at("02:11:30")
					o.Status.Message = "container mail ended 5 times: exit code 1"
					o.Status.Containers = []object.ContainerStatus{{Name: "mail", State: "exited", ExitCode: 1, Restarts: 5,
						LastLog: []string{"connecting to smtp.market.example:587", "fatal: login refused: the password has expired"}}}
				}
			}
			out.Objects = append(out.Objects, o)
		}
	}
	for i, n := range slices.Sorted(maps.Keys(requested)) {
		if r := requested[n]; n != "" {
			share := int64(35 + i*37%50) // percent
			out.Usage.Nodes = append(out.Usage.Nodes, object.NodeUsage{Node: n, Time: taken,
				Used: &object.Resource{CPU: r.CPU * object.CPU(share) / 100, Memory: r.Memory * object.Bytes(share) / 100}})
		}
	}
	return out
}

// fewColours returns a picture with the 256 colours that it has most of: a page has few.
func fewColours(t *testing.T, shot []byte) []byte {
	t.Helper()
	full, err := png.Decode(bytes.NewReader(shot))
	if err != nil {
		t.Fatal(err)
	}
	bounds, count := full.Bounds(), map[color.RGBA]int{}
	at := func(x, y int) color.RGBA { return color.RGBAModel.Convert(full.At(x, y)).(color.RGBA) }
	for y := bounds.Min.Y; y < bounds.Max.Y; y++ {
		for x := bounds.Min.X; x < bounds.Max.X; x++ {
			count[at(x, y)]++
		}
	}
	most := slices.SortedFunc(maps.Keys(count), func(a, b color.RGBA) int {
		return cmp.Or(count[b]-count[a], int(a.R)-int(b.R), int(a.G)-int(b.G), int(a.B)-int(b.B))
	})
	var palette color.Palette
	for _, c := range most[:min(256, len(most))] {
		palette = append(palette, c)
	}
	nearest := map[color.RGBA]uint8{}
	for c := range count {
		nearest[c] = uint8(palette.Index(c))
	}
	out := image.NewPaletted(bounds, palette)
	for y := bounds.Min.Y; y < bounds.Max.Y; y++ {
		for x := bounds.Min.X; x < bounds.Max.X; x++ {
			out.SetColorIndex(x, y, nearest[at(x, y)])
		}
	}
	var b bytes.Buffer
	if err := (&png.Encoder{CompressionLevel: png.BestCompression}).Encode(&b, out); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}
