package page

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/planview"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// release is a plan in which so many deployments get another image, every tenth is
// destroyed and every tenth is new. Of each, one pod stops and one starts.
func release(n int) *object.Plan {
	p := &object.Plan{Format: object.PlanFormat, Stack: "market", Cause: "apply", Base: 6, Waves: 1, Time: noon, Expires: noon.Add(7 * 24 * time.Hour),
		Source: object.Source{Commit: "28e520a64ed2aaaa", Directory: "/src/market"}}
	f := &p.Forecast
	f.Outcome, f.Duration, f.Start, f.Stop = "healthy", object.Duration(40*time.Second), n, n
	for i := range 12 {
		f.Nodes = append(f.Nodes, object.NodePeak{Node: fmt.Sprintf("n%d", i+1), CPU: 60 + i, Memory: 30, Others: i % 3, Stay: []string{fmt.Sprintf("market/stays-%d", i)}})
	}
	for i := range n {
		before, after := deployment(i, "shop/web:1"), deployment(i, "shop/web:2")
		ref := before.Ref()
		c := object.PlannedChange{Ref: ref, Address: ref.Address(), Wave: 1, Actions: []string{object.ActionUpdate}, Before: object.Any{Object: before}, After: object.Any{Object: after}}
		ready := object.Availability{Workload: ref, Ready: 3, Want: 3}
		end := object.ReadinessPoint{Ready: 3, Want: 3, Updated: 3}
		switch i % 10 {
		case 7:
			c.Actions, c.After = []string{object.ActionDelete}, object.Any{}
			end = object.ReadinessPoint{}
		case 8:
			c.Actions, c.Before = []string{object.ActionCreate}, object.Any{}
		default:
			c.Fields = object.Compare(before, after).Fields()
			if i%10 == 3 {
				ready.Ready, ready.At = 2, object.Duration(4*time.Second)
			}
			f.Lowest = append(f.Lowest, ready)
		}
		p.Changes = append(p.Changes, c)
		at := object.Duration(time.Duration(i%30) * time.Second)
		pod := func(version string) object.Ref {
			return object.Ref{Kind: object.KindPod, Namespace: ref.Namespace, Name: ref.Name + "-" + version + "-0"}
		}
		f.Steps = append(f.Steps,
			object.ForecastStep{At: at, Op: object.StepStart, Ref: pod("new"), Node: f.Nodes[i%12].Node, Workload: ref, Ready: 3, Want: 3},
			object.ForecastStep{At: at + object.Duration(4*time.Second), Op: object.StepStop, Ref: pod("old"), Node: f.Nodes[(i+5)%12].Node, Workload: ref, Ready: ready.Ready, Want: 3})
		end.At = at + object.Duration(9*time.Second)
		f.Readiness = append(f.Readiness, object.ReadinessCurve{Workload: ref, Points: []object.ReadinessPoint{{Ready: 3, Want: 3}, {At: at + object.Duration(4*time.Second), Ready: ready.Ready, Want: 3, Updated: end.Updated / 2}, end}})
	}
	return p
}

func deployment(i int, image string) *object.Deployment {
	d := &object.Deployment{Meta: object.Meta{Kind: object.KindDeployment, Namespace: "market", Name: fmt.Sprintf("web%d", i), Stack: "market"}}
	d.Spec.Replicas = 3
	d.Spec.Pod.Labels = map[string]string{"app": d.Name, "tier": "front"}
	d.Spec.Pod.Containers = []object.Container{{Name: "web", Image: image, Command: []string{"/web", "serve"}, Env: map[string]object.Text{"MODE": "sale", "NAME": object.Text(d.Name)}, Ports: []object.ContainerPort{{Name: "http", Port: 8080}}}}
	object.SetDefaults(d)
	return d
}

// written returns the page of a plan, and its elements.
func written(t *testing.T, plan *object.Plan, saved string) (string, *html.Node) {
	t.Helper()
	var out bytes.Buffer
	if err := Plan(&out, planview.NewPage(plan, saved)); err != nil {
		t.Fatal(err)
	}
	doc, err := html.Parse(bytes.NewReader(out.Bytes()))
	if err != nil {
		t.Fatal(err)
	}
	return out.String(), doc
}

// What people write is text in the plan's file, whatever it looks like and wherever it
// stands. Nothing in the file runs, and nothing is fetched.
func TestPlanIsInert(t *testing.T) {
	const evil = "</pre></style></title><script>alert(1)</script>\x1b[2J\x1b[31mred\u202e\" onclick='x' style='y"
	lines := "one\n" + evil + "\n"
	plan := release(3)
	plan.Stack, plan.Source.Directory, plan.Source.Commit = evil, evil, evil
	plan.Broken = []object.Breach{{Guard: evil, Message: lines}}
	plan.Warnings = object.Diagnostics{{Severity: object.SeverityWarning, Summary: evil, Detail: lines, Address: evil}}
	plan.Drift = []object.Drift{{Address: evil, Edit: object.Edit{Path: evil, Before: lines, After: evil, By: evil}}}
	plan.Images = []object.PinnedImage{{Image: evil, Why: evil}}
	plan.OutputChanges = map[string]object.OutputChange{evil: {Actions: []string{object.ActionCreate}, After: lines}}
	plan.Explanation = &object.Explanation{Summary: evil, Candidates: []object.Candidate{{Node: evil, Fails: []string{evil}}}}
	data := &object.ConfigMap{Meta: object.Meta{Kind: object.KindConfigMap, Name: evil}, Spec: object.ConfigMapSpec{Data: map[string]string{evil: lines}}}
	plan.Changes = append(plan.Changes, object.PlannedChange{Ref: data.Ref(), Address: evil, Actions: []string{object.ActionDelete}, Before: object.Any{Object: data}})
	plan.Changes[0].Address, plan.Changes[0].Fields[0].Path, plan.Changes[0].Fields[0].After = evil, evil, evil
	f := &plan.Forecast
	f.Outcome, f.Reason = "failed", lines
	f.Unplaced = []object.Unplaced{{Pod: object.Ref{Name: evil}, Reason: lines}}
	f.Reach = []object.ReachChange{{From: object.Ref{Name: evil}, To: object.Ref{Name: evil}, Because: lines}}
	f.Nodes[0].Node, f.Nodes[1].Stay = evil, []string{evil}
	f.Steps[0].Node, f.Steps[1].Ref.Name, f.Steps[2].Workload.Name = evil, evil, evil

	for name, plan := range map[string]*object.Plan{"all is markup": plan, "many": release(400), "nothing": {Stack: "shop"}} {
		t.Run(name, func(t *testing.T) {
			text, doc := written(t, plan, evil)
			if m := regexp.MustCompile("[\x00-\x08\x0b-\x1f\u202e]").FindString(text); m != "" {
				t.Errorf("the file has the character %q", m)
			}
			checkInert(t, text, doc)
		})
	}
	if text, _ := written(t, plan, ""); !strings.Contains(text, "&lt;script&gt;alert(1)") || !strings.Contains(text, `\u202e`) {
		t.Error("what was written cannot be read")
	}
}

// elements are those that the page uses; none of them loads or runs anything.
var elements = strings.Fields("html head meta title style body main section h1 h2 h3 p b span code pre dl div dt dd ul li details summary table thead tbody tr th td svg defs pattern rect path")

func checkInert(t *testing.T, text string, doc *html.Node) {
	t.Helper()
	style, policy, heading := "", "", 0
	ids := map[string]bool{}
	for n := range doc.Descendants() {
		if n.Type != html.ElementNode {
			continue
		}
		if !slices.Contains(elements, n.Data) {
			t.Errorf("there is an element %q", n.Data)
		}
		attributes := map[string]string{}
		for _, a := range n.Attr {
			attributes[a.Key] = a.Val
			if a.Key == "style" || a.Key == "href" || a.Key == "src" || strings.HasPrefix(a.Key, "on") || strings.Contains(a.Val, "//") {
				t.Errorf("%s has the attribute %s=%q", n.Data, a.Key, a.Val)
			}
		}
		switch {
		case n.Data == "style":
			style = n.FirstChild.Data
		case attributes["http-equiv"] == "Content-Security-Policy":
			policy = attributes["content"]
		case len(n.Data) == 2 && n.Data[0] == 'h' && n.Data[1] <= '6':
			if level := int(n.Data[1] - '0'); level > heading+1 {
				t.Errorf("a heading %s follows one of level %d", n.Data, heading)
			} else {
				heading = level
			}
		case n.Data == "details" && (n.FirstChild == nil || n.FirstChild.Data != "summary"):
			t.Error("a part that is folded away has no name")
		}
		if id := attributes["id"]; id != "" && ids[id] {
			t.Errorf("two elements are %q", id)
		} else {
			ids[id] = true
		}
	}
	sum := sha256.Sum256([]byte(style))
	if want := "style-src 'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"; !strings.Contains(policy, "default-src 'none'; "+want) {
		t.Errorf("the policy %q does not allow the style, %s", policy, want)
	}
	if strings.Contains(style, "@import") || strings.Contains(style, "url(") {
		t.Error("the style loads something")
	}
	for _, m := range regexp.MustCompile(`url\(#(\w+)\)`).FindAllStringSubmatch(text, -1) {
		if !ids[m[1]] {
			t.Fatalf("nothing is drawn for %s", m[0])
		}
	}
	for _, m := range regexp.MustCompile(`var\((--\w+)`).FindAllStringSubmatch(style, -1) {
		if !strings.Contains(style, m[1]+":") {
			t.Errorf("there is no colour %s", m[1])
		}
	}
}

// A plan of ten thousand changes is one file of limited size: it begins with what is
// destroyed, and says what it leaves out.
//
//tier:long
func TestPlanOfAnySizeIsAPage(t *testing.T) {
	plan := release(10_000)
	for i := range 3000 {
		plan.Warnings = append(plan.Warnings, object.Diagnostic{Severity: object.SeverityWarning, Summary: fmt.Sprint("Warning ", i), Detail: strings.Repeat("<&> ", 1000)})
	}
	long := strings.Repeat("<", 1<<20)
	plan.Changes[7].Before.Object.(*object.Deployment).Spec.Pod.Containers[0].Env["LONG"] = object.Text(long)
	plan.Changes[17].Before.Object.(*object.Deployment).Spec.Pod.Containers[0].Env["LINES"] = object.Text(strings.Repeat("&\n", 1<<19))
	text, doc := written(t, plan, "release.plan")
	if len(text) > planview.MaxPage {
		t.Errorf("the page has %d bytes, more than %d", len(text), planview.MaxPage)
	}
	checkInert(t, text, doc)
	for _, want := range []string{"more characters", "more lines", "are omitted, to keep this page small", "`berth show release.plan` prints the whole plan", "deployment.web9999", "Warning 500"} {
		if !strings.Contains(text, want) {
			t.Errorf("the page does not say %q", want)
		}
	}
	if first := strings.Index(text, `<h3 class="text red">deployment.`); !strings.HasPrefix(text[first:], `<h3 class="text red">deployment.web7, 1 pod stops`) {
		t.Errorf("the first change is %.80q", text[first:])
	}
}

func BenchmarkPlan10000(b *testing.B) {
	plan := release(10_000)
	b.Run("page", func(b *testing.B) {
		for b.Loop() {
			var out bytes.Buffer
			if err := Plan(&out, planview.NewPage(plan, "")); err != nil {
				b.Fatal(err)
			}
			b.SetBytes(int64(out.Len()))
		}
	})
	b.Run("terminal", func(b *testing.B) {
		for b.Loop() {
			var out bytes.Buffer
			if err := planview.Print(&out, plan, display.Options{}); err != nil {
				b.Fatal(err)
			}
			b.SetBytes(int64(out.Len()))
		}
	})
}
