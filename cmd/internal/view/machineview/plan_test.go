package machineview

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/internal/viewtest"
	"github.com/berthdev/berth/cmd/internal/view/page"
)

// cluster returns machines that match their configuration. The first three are masters and ingress nodes.
func cluster(size int) machines.Input {
	in := machines.Input{
		Config:  machines.Config{Version: "0.2.0", Format: 5},
		Facts:   map[string]machines.Facts{},
		Cluster: &machines.Cluster{ID: "5f2c", Format: 5, Ingresses: 1, Workloads: []machines.Workload{{Ready: 1, Desired: 1}}},
	}
	service := machines.Service{Configured: true, Joined: true, Running: "0.2.0"}
	for i := range size {
		name, master := fmt.Sprintf("s%02d", i+1), i < 3
		facts := machines.Facts{BootID: "boot-" + name, Installed: "0.2.0", Format: 5, ClusterID: "5f2c", Node: service}
		if master {
			facts.Master = service
			in.Cluster.Masters = append(in.Cluster.Masters, object.Master{Name: name, Voter: true, Alive: true, Leader: i == 0})
		}
		in.Facts[name] = facts
		in.Config.Machines = append(in.Config.Machines, machines.Machine{Name: name, Roles: machines.Roles{Master: master, Node: true, Ingress: master}})
		in.Cluster.Nodes = append(in.Cluster.Nodes, machines.Node{Name: name, Condition: object.NodeReady, Scheduling: machines.Schedulable, Ingress: master})
	}
	return in
}

// plan returns a plan whose forecasts have a database on s02.
func plan(in machines.Input) *machines.Plan {
	p := machines.Make(in)
	for i, s := range p.Steps {
		if s.Kind != machines.StepDrain {
			continue
		}
		var f object.Forecast
		if s.Machine == "s02" {
			f.Outages = object.DrainOutages{{Workload: viewtest.Ref(object.KindStatefulSet, "db"), Least: 1}}
		}
		for _, v := range s.Volumes {
			f.Moves = append(f.Moves, object.MoveForecast{Volume: v.Ref, Pause: object.Duration(8 * time.Second)})
		}
		p.AddForecast(i, &f)
	}
	return p
}

func TestFormats(t *testing.T) {
	create := cluster(3)
	create.Cluster = nil
	for name := range create.Facts {
		create.Facts[name] = machines.Facts{BootID: name, Packages: []string{"containerd", "iptables"}}
	}

	chores := cluster(20)
	chores.Config.Version, chores.Config.Format = "0.3.0", 6
	chores.Options.Reboot = []string{machines.RebootAll}

	single := cluster(1)
	single.Options.Reboot = []string{"s01"}

	replace := cluster(5)
	replace.Facts["s04"] = machines.Facts{BootID: "new"}
	replace.Cluster.Nodes[3].Condition = object.NodeLost
	replace.Options = machines.Options{Replace: []string{"s04"}, DestroyData: true}
	replace.Config.Machines[4].Roles = machines.Roles{}
	replace.Cluster.Volumes = []machines.Volume{
		{Ref: viewtest.Ref(object.KindVolume, "orders"), Node: "s04", Source: "the backup of 2026-03-01 03:00 UTC"},
		{Ref: viewtest.Ref(object.KindVolume, "cache"), Node: "s04"},
		{Ref: viewtest.Ref(object.KindVolume, "uploads"), Node: "s05"},
	}

	deferred := cluster(3)
	deferred.Facts["s03"] = machines.Facts{Unreachable: "connection timed out"}
	deferred.Config.Machines[0].NodeFlags = []string{"--cpu=2"}

	for name, in := range map[string]machines.Input{"create": create, "chores": chores, "single": single, "replace": replace, "empty": cluster(3)} {
		viewtest.Golden(t, name+".txt", func(w io.Writer) error { return Print(w, plan(in), display.Options{Width: 120}) })
	}
	viewtest.Golden(t, "deferred.md", func(w io.Writer) error { return Markdown(w, plan(deferred)) })
	viewtest.Golden(t, "single.json", func(w io.Writer) error { return JSON(w, plan(single)) })
}

func TestTextStaysText(t *testing.T) {
	const text = "\x1b[31mend\n```\n::error::<script>"
	in := cluster(3)
	in.Facts["s03"] = machines.Facts{Unreachable: text}
	facts := in.Facts["s01"]
	facts.Node.Running, facts.Node.Flags, facts.Packages = text, []string{text, "--url=https://me:" + viewtest.Plaintext + "@shop.example"}, []string{text}
	in.Facts["s01"] = facts
	in.Config.Machines[0].NodeFlags = []string{}
	p := plan(in)
	for name, c := range map[string]struct {
		print     func(io.Writer) error
		forbidden string
	}{
		"text":        {func(w io.Writer) error { return Print(w, p, display.Options{Color: true}) }, "\n::error"},
		"json":        {func(w io.Writer) error { return JSON(w, p) }, "\n::error"},
		"markdown":    {func(w io.Writer) error { return Markdown(w, p) }, "\n```text"}, // a fence that the text could end
		"annotations": {func(w io.Writer) error { return Annotations(w, p) }, "\n::error"},
		"page":        {func(w io.Writer) error { return page.Plan(w, NewPage(p, "chores.plan")) }, "<script>"},
	} {
		out := viewtest.Harmless(t, name, c.print)
		if !strings.Contains(out, "31mend") || strings.Contains(out, c.forbidden) || strings.Contains(out, viewtest.Plaintext) {
			t.Errorf("%s:\n%s", name, out)
		}
	}
}
