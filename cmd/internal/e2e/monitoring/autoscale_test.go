package monitoring

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/dashboard"
)

func TestMetricsOfAutoscalingAndBudgets(t *testing.T) {
	w := newWorld(time.Date(2026, 3, 20, 12, 0, 0, 0, time.UTC))
	w.autoscale("")
	got := map[string]string{}
	brief := strings.NewReplacer(`job="berth",instance="m1",master="m1",kind="deployment",name="web",namespace="shop",stack="shop"`, "", "berth_", "")
	for series, values := range history(w) {
		if strings.Contains(series, `master="m1"`) && (strings.Contains(series, "_autoscale_") || strings.Contains(series, "_budget_") || strings.Contains(series, "_desired")) {
			got[strings.NewReplacer("{}", "", "{,", "{").Replace(brief.Replace(series))] = values[0]
		}
	}
	want := map[string]string{
		"workload_pods_desired": "2", "autoscale_min_pods": "1", "autoscale_max_pods": "5", "autoscale_problem": "0",
		"autoscale_decision_timestamp_seconds": "-3600", "autoscale_decision_previous_pods": "5",
		`autoscale_reading_pods{target="cpu"}`: "2", `autoscale_reading_value{target="cpu"}`: "25", `autoscale_reading_goal{target="cpu"}`: "70",
		`autoscale_reading_pods{target="schedule.day"}`: "1",
		"disruption_budget_required_pods":               "1", "disruption_budget_spare_pods": "1",
	}
	if !maps.Equal(got, want) {
		t.Errorf("the metrics are\n%v\nwant\n%v", got, want)
	}
}

func TestAHoldIsVisible(t *testing.T) {
	w := newWorld(time.Date(2026, 3, 20, 12, 0, 0, 0, time.UTC))
	w.autoscale("")
	w.web.Spec.Hold = &object.ScaleHold{Replicas: 2, Since: w.ago(time.Hour)}
	if series := strings.Join(slices.Collect(maps.Keys(history(w))), " "); !strings.Contains(series, "berth_autoscale_hold_timestamp_seconds") {
		t.Error("no metric has the hold")
	}
	page := dashboard.Dashboard{Now: w.now, Heard: w.now, Led: w.now, Status: w.status, Objects: w.objects()}
	if cards := string(must(json.Marshal(page.Cards()))); !strings.Contains(cards, "is held at 2 pods") || !strings.Contains(cards, "berth scale -n shop web --release") {
		t.Errorf("the web UI does not show the hold: %s", cards)
	}
}
