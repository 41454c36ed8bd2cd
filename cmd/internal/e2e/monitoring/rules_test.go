package monitoring

import (
	"encoding/json"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.yaml.in/yaml/v3"

	"github.com/berthdev/berth/cluster/monitor"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cmd/internal/e2e"
	"github.com/berthdev/berth/cmd/internal/view/dashboard"
)

type rule struct {
	Alert, Expr, For    string
	Labels, Annotations map[string]string
}

func rules(t *testing.T) (all []rule) {
	t.Helper()
	var file struct{ Groups []struct{ Rules []rule } }
	check(t, yaml.Unmarshal([]byte(read(t, example+"/alerts.yml")), &file))
	for _, g := range file.Groups {
		all = append(all, g.Rules...)
	}
	if len(all) == 0 {
		t.Fatal("alerts.yml has no rules")
	}
	return all
}

// Each rule has a scenario and links to its own entry in the troubleshooting guide, which has no others.
func TestRulesAreDocumented(t *testing.T) {
	var names, entries []string
	manual := read(t, e2e.Root+"/docs/metrics.md")
	for _, r := range rules(t) {
		names = append(names, r.Alert)
		row := fmt.Sprintf(`(?m)^\| \[%s\].* \| %s \| %s \|$`, r.Alert, r.Labels["severity"], strings.NewReplacer("m", " min", "s", " s").Replace(r.For))
		if !regexp.MustCompile(row).MatchString(manual) {
			t.Errorf("docs/metrics.md has no row that matches %s", row)
		}
		if url, want := r.Annotations["runbook_url"], "/docs/troubleshooting.md#"+strings.ToLower(r.Alert); !strings.HasSuffix(url, want) {
			t.Errorf("%s links to %q, want …%s", r.Alert, url, want)
		}
		if !slices.ContainsFunc(scenarios, func(s scenario) bool { return slices.Contains(s.alerts, r.Alert) }) {
			t.Errorf("no scenario raises %s", r.Alert)
		}
	}
	for _, m := range regexp.MustCompile(`(?m)^### (Berth[A-Z]\w+)$`).FindAllStringSubmatch(read(t, e2e.Root+"/docs/troubleshooting.md"), -1) {
		entries = append(entries, m[1])
	}
	if !slices.Equal(names, entries) {
		t.Errorf("the rules are\n%v\nand the entries of docs/troubleshooting.md are\n%v", names, entries)
	}
}

// The manual lists every metric that the masters derive from their state.
func TestMetricsAreDocumented(t *testing.T) {
	manual, missing := read(t, e2e.Root+"/docs/metrics.md"), map[string]bool{}
	for _, s := range scenarios {
		for series := range history(s.world()) {
			if name, _, _ := strings.Cut(series, "{"); !strings.HasPrefix(name, "berth_node_disk_") && !strings.Contains(manual, "`"+name+"`") {
				missing[name] = true
			}
		}
	}
	if len(missing) > 0 {
		t.Errorf("docs/metrics.md does not list %v", slices.Sorted(maps.Keys(missing)))
	}
}

// The web UI lists a problem in exactly those scenarios that raise an alert.
func TestWebUIListsTheSameProblems(t *testing.T) {
	for _, s := range scenarios {
		w := s.world()
		page := dashboard.Dashboard{Now: w.now, Heard: w.now, Led: w.now, Status: w.status, Objects: w.objects(), Usage: dashboard.Measured{Nodes: []object.NodeUsage{{Node: "n1", Disk: &w.disk}}}}
		if w.silent {
			page.Heard = w.ago(time.Hour)
		}
		if w.status.Leader == "" {
			page.Led = w.ago(time.Hour)
		}
		var titles []string
		for name, card := range page.Cards() {
			if strings.HasPrefix(name, "problem/") {
				var p struct{ Title string }
				check(t, json.Unmarshal(must(json.Marshal(card)), &p))
				titles = append(titles, p.Title)
			}
		}
		if len(titles) != min(len(s.alerts), 1) || len(titles) == 1 && !strings.HasPrefix(titles[0], s.problem) {
			t.Errorf("%s: the web UI lists %q, want %q", s.name, titles, s.problem)
		}
	}
}

// The history of each scenario has one scrape a minute. The leader fails after the alerts have begun to
// fire, and the next scrape finds no leader and no metrics of objects.
const electionMinute, lastMinute = 20, 23

// history returns the series that Prometheus stores when it scrapes three masters and a node, with their
// values in promtool's notation.
func history(w *world) map[string][]string {
	series := map[string][]string{}
	add := func(name string, value float64, from, to int) {
		if series[name] == nil {
			series[name] = slices.Repeat([]string{"stale"}, lastMinute+1)
		}
		for minute := from; minute <= to; minute++ {
			series[name][minute] = strings.TrimSuffix(fmt.Sprintf("%.2f", value), ".00")
		}
	}
	snapshot := state.Load(1, w.objects()).Snapshot()
	scrape := func(leader string, from, to int, masters ...string) {
		for _, name := range masters {
			s := monitor.Scrape{Status: w.status}
			if s.Status.Self, s.Status.Leader = name, ""; leader != "" && w.status.Leader != "" {
				s.Status.Leader, s.State = leader, snapshot
			}
			registry := prometheus.NewPedanticRegistry()
			registry.MustRegister(s)
			for _, family := range must(registry.Gather()) {
				for _, m := range family.GetMetric() {
					labels := fmt.Sprintf(`job="berth",instance=%q,master=%q`, name, name)
					for _, l := range m.GetLabel() {
						labels += fmt.Sprintf(",%s=%q", l.GetName(), l.GetValue())
					}
					value := m.GetGauge().GetValue() + m.GetCounter().GetValue()
					if strings.HasSuffix(family.GetName(), "_timestamp_seconds") {
						value -= float64(w.now.Unix()) // promtool's clock starts at 0
					}
					add(family.GetName()+"{"+labels+"}", value, from, to)
				}
			}
		}
	}
	if w.silent {
		return series
	}
	scrape("m1", 0, electionMinute-1, "m1", "m2", "m3")
	scrape("", electionMinute, electionMinute, "m2", "m3")
	scrape("m2", electionMinute+1, lastMinute, "m2", "m3")
	add(`berth_node_disk_capacity_bytes{job="berth",instance="n1",node="n1"}`, float64(w.disk.Capacity), 0, lastMinute)
	add(`berth_node_disk_free_bytes{job="berth",instance="n1",node="n1"}`, float64(w.disk.Free), 0, lastMinute)
	add(`berth_node_disk_inodes{job="berth",instance="n1",node="n1"}`, float64(w.disk.Inodes), 0, lastMinute)
	add(`berth_node_disk_free_inodes{job="berth",instance="n1",node="n1"}`, float64(w.disk.FreeInodes), 0, lastMinute)
	return series
}

// The input of promtool test rules.
type (
	ruleTests struct {
		RuleFiles []string   `yaml:"rule_files"`
		Tests     []ruleTest `yaml:"tests"`
	}
	ruleTest struct {
		Name     string        `yaml:"name"`
		Interval string        `yaml:"interval"`
		Series   []inputSeries `yaml:"input_series"`
		Queries  []queryTest   `yaml:"promql_expr_test"`
	}
	inputSeries struct{ Series, Values string }
	queryTest   struct {
		Expr    string   `yaml:"expr"`
		At      string   `yaml:"eval_time"`
		Samples []sample `yaml:"exp_samples"`
	}
	sample struct {
		Labels string
		Value  int
	}
)

// expect adds the check that each of the alerts fires once at a minute, and that no other alert fires.
func (r *ruleTest) expect(minute int, alerts ...string) {
	q := queryTest{Expr: `count by (alertname) (ALERTS{alertstate="firing"})`, At: fmt.Sprintf("%dm", minute)}
	for _, name := range alerts {
		q.Samples = append(q.Samples, sample{fmt.Sprintf("{alertname=%q}", name), 1})
	}
	r.Queries = append(r.Queries, q)
}

func newRuleTest(name string, series map[string][]string) ruleTest {
	test := ruleTest{Name: name, Interval: "1m"}
	for _, name := range slices.Sorted(maps.Keys(series)) {
		test.Series = append(test.Series, inputSeries{name, strings.Join(series[name], " ")})
	}
	return test
}

// The metrics of each scenario raise its alerts and no others: once for three masters, and without an
// interruption when the leader changes.
func TestRules(t *testing.T) {
	t.Parallel()
	promtool := program(t, "promtool")
	named := map[string][]string{} // the labels that the summary of each alert names
	for _, r := range rules(t) {
		for _, m := range regexp.MustCompile(`\$labels\.(\w+)`).FindAllStringSubmatch(r.Annotations["summary"], -1) {
			named[r.Alert] = append(named[r.Alert], m[1])
		}
	}
	file := ruleTests{RuleFiles: []string{must(filepath.Abs(example + "/alerts.yml"))}}
	for _, s := range scenarios {
		test := newRuleTest(s.name, history(s.world()))
		test.expect(0) // every rule tolerates a short problem
		for minute := electionMinute - 1; minute <= lastMinute; minute++ {
			test.expect(minute, s.alerts...)
		}
		for _, alert := range s.alerts {
			for _, label := range named[alert] {
				test.Queries = append(test.Queries, queryTest{Expr: fmt.Sprintf(`ALERTS{alertname=%q,%s=""}`, alert, label), At: fmt.Sprintf("%dm", lastMinute)})
			}
		}
		file.Tests = append(file.Tests, test)
	}

	crashes := newRuleTest("a pod is ready between its crashes, and then stays ready", map[string][]string{
		`berth_has_leader`:                        {"1x40"},
		`berth_workload_pods_desired{name="web"}`: {"2x40"},
		`berth_workload_pods_ready{name="web"}`:   {strings.Repeat("1 2 2 ", 8), "2x16"},
	})
	crashes.expect(20, "BerthWorkloadDegraded")
	crashes.expect(35)
	file.Tests = append(file.Tests, crashes)

	path := filepath.Join(t.TempDir(), "tests.yml")
	write(t, path, string(must(yaml.Marshal(file))))
	if out, err := exec.CommandContext(t.Context(), promtool, "test", "rules", path).CombinedOutput(); err != nil {
		t.Errorf("promtool test rules: %v\n%s", err, out)
	}
}
