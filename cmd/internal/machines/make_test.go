package machines

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

// running returns a cluster whose machines have all roles. The first is the leader.
func running(t *testing.T, names string) *world {
	w := newWorld(t, strings.Fields(names)...)
	w.require(w.apply(Make(w.input(Options{})), Options{}), "the cluster was not created")
	return w
}

// outline returns the steps without the marks.
func outline(steps []Step) string {
	var out []string
	for _, s := range steps {
		if len(s.Machines) > 0 {
			continue
		}
		text := strings.TrimSpace(string(s.Kind) + " " + s.Machine)
		if s.Roles == masterRole || s.Roles == nodeRole {
			text += "/" + s.Roles.String()
		}
		for _, consequence := range s.consequences() {
			text += " (" + consequence + ")"
		}
		out = append(out, text)
	}
	return strings.Join(out, ", ")
}

func editFacts(name string, edit func(*Facts)) func(*Input) {
	return func(in *Input) {
		f := in.Facts[name]
		edit(&f)
		in.Facts[name] = f
	}
}

func (w *world) runRelease(version string) {
	w.setVersion(version)
	w.format = formatOf[version]
	for _, s := range w.servers {
		s.installed = version
		w.powerOn(s)
	}
}

func TestMake(t *testing.T) {
	for name, c := range map[string]struct {
		machines string // by default a, b and c
		world    func(*world)
		input    func(*Input)
		options  Options

		steps, deferred, warning string
		refusals                 []string
	}{
		"adoption keeps flags": {
			world: func(w *world) { w.runRelease("0.1.0") },
			input: editFacts("a", func(f *Facts) { f.Node.Flags = []string{"--cpu=2"} }),
		},
		"empty flags": {
			world: func(w *world) { w.block("a").NodeFlags = []string{} },
			input: editFacts("a", func(f *Facts) { f.Node.Flags = []string{"--cpu=2"} }),
			steps: "restart a/node",
		},
		"deleted flags": {
			input: editFacts("a", func(f *Facts) { f.Node.Flags, f.Node.Declared = []string{"--cpu=2"}, true }),
			steps: "restart a/node",
		},
		"upgrade and growth": {
			world: func(w *world) {
				w.setVersion("0.3.0")
				w.block("d").Roles = nodeRole
			},
			steps: "install a, install b, install c, install d, snapshot, restart b/master, restart c/master, " +
				"restart a/master (raise the cluster's format), join d/node, restart b/node, restart c/node, restart a/node",
		},
		"upgrade of one machine within a format": {
			machines: "a",
			world:    func(w *world) { w.setVersion("0.2.1") },
			steps:    "install a, snapshot, restart a/master (interrupt the API), restart a/node",
		},
		"return from a version that crashes": {
			world: func(w *world) { w.servers["b"].installed, w.servers["b"].master.running = "0.3.0", "" },
			input: editFacts("b", func(f *Facts) { f.Master.Failed = true }),
			steps: "install b, start b/master",
		},
		"downgrade": {
			world:    func(w *world) { w.setVersion("0.1.0") },
			refusals: []string{"cannot be downgraded"},
		},
		"join with a released program": {
			world: func(w *world) {
				w.runRelease("0.1.0")
				w.block("d").Roles = nodeRole
			},
			refusals: []string{"too old"},
		},
		"reboot needed": {
			world:   func(w *world) { w.servers["a"].rebootNeeded, w.servers["c"].rebootNeeded = true, true },
			options: Options{Reboot: []string{RebootNeeded}},
			steps:   "drain c, reboot c, uncordon c, drain a, reboot a, uncordon a, rebalance",
		},
		"reboot of a hung machine": {
			input:   func(in *Input) { in.Cluster.Masters[1].Alive = false },
			options: Options{Reboot: []string{"b"}},
			steps:   "restart b/master, drain b, reboot b, uncordon b, rebalance",
			warning: "b has an unhealthy master",
		},
		"reboot of the only machine": {
			machines: "a",
			options:  Options{Reboot: []string{"a"}},
			steps:    "reboot a (interrupt the API) (interrupt all ingresses) (stop all pods of a)",
		},
		"move of the only machine": {
			machines: "a",
			world: func(w *world) {
				w.block("a").Roles = Roles{}
				w.block("b").Roles = allRoles
			},
			steps: "install b, join b, drain a, stop a/node, remove a/node, leave a/node, remove a/master, leave a/master",
		},
		"no more ingress": {
			world: func(w *world) { w.block("b").Roles.Ingress = false },
			steps: "drain b, ingress b, uncordon b",
		},
		"ingress from a stack": {
			world:    func(w *world) { w.block("b").Roles.Ingress = false },
			input:    func(in *Input) { in.Cluster.Nodes[1].IngressStack = "platform" },
			refusals: []string{"b gets its ingress label from the stack platform"},
		},
		"master with a full disk leaves": {
			world:   func(w *world) { w.block("b").Roles.Master = false },
			input:   func(in *Input) { in.Cluster.Masters[1].Problem = "the disk is full" },
			steps:   "remove b/master, leave b/master",
			warning: "Two masters",
		},
		"stopped master votes until its removal": {
			world: func(w *world) {
				w.block("b").Roles.Master, w.servers["b"].master.running = false, ""
				w.block("a").MasterFlags = []string{"--snapshot-keep=3"}
			},
			steps:   "start b/master, snapshot, restart a/master, stop b/master, remove b/master, leave b/master",
			warning: "Two masters",
		},
		"reinstalled founder": {
			world:   func(w *world) { w.reinstall("a") },
			options: Options{Replace: []string{"a"}},
			steps:   "install a, remove a/master, remove a/node, join a",
		},
		"reinstalled founder, others off, directory not bound": {
			world: func(w *world) {
				w.reinstall("a")
				w.servers["b"].off, w.servers["c"].off, w.config.ClusterID = true, true, ""
			},
			refusals: []string{"b is unreachable", "c is unreachable"},
		},
		"all blank": {
			machines: "a",
			world:    func(w *world) { w.reinstall("a") },
			refusals: []string{"berth cluster recover"},
		},
		"old server still runs": {
			world:    func(w *world) { w.rent("b") },
			options:  Options{Replace: []string{"b"}},
			refusals: []string{"still running"},
		},
		"only SSH is lost": {
			input:    editFacts("b", func(f *Facts) { *f = Facts{Unreachable: "timeout"} }),
			options:  Options{Lost: []string{"b"}},
			refusals: []string{"still reports"},
			warning:  "Two masters",
		},
		"unreachable member": {
			world: func(w *world) {
				w.servers["c"].off = true
				w.block("a").NodeFlags = []string{"--cpu=2"}
				w.block("d").Roles = nodeRole
			},
			steps:    "install d, join d/node",
			deferred: "restart a/node",
			warning:  "c is unreachable",
		},
		"missing block": {
			world:   func(w *world) { w.deleteBlock("c") },
			warning: "c is a member without a block",
		},
		"founding flag": {
			input: func(in *Input) {
				in.Config.Founding, in.Cluster.Founding = map[string]string{"node-bits": "25"}, map[string]string{"node-bits": "24"}
			},
			warning: "node_bits applies only to a new cluster",
		},
		"former server of a name": {
			input: func(in *Input) {
				in.Cluster.Masters[1].API = "10.0.0.9:7400"
				editFacts("b", func(f *Facts) { f.Advertise = "10.0.0.2" })(in)
			},
			refusals: []string{"b is not the server"},
		},
		"all refusals at once": {
			machines: "a b c d e f g",
			world: func(w *world) {
				w.reinstall("f")
				w.block("g").Advertise = "10.1.0.7"
			},
			input: func(in *Input) {
				in.Facts["b"] = in.Facts["a"]
				in.Facts["c"] = Facts{Problems: []Problem{{Summary: "sudo rejected the password"}}}
				editFacts("d", func(f *Facts) { f.ClusterID = "c2" })(in)
				editFacts("e", func(f *Facts) { f.Name = "old" })(in)
				editFacts("g", func(f *Facts) { f.Advertise = "10.0.0.7" })(in)
			},
			options:  Options{Reboot: []string{"typo"}},
			refusals: []string{"b is the same server as a", "sudo", "d belongs to another", "e has joined as old", "typo", "--replace f", "g advertises"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := running(t, cmp.Or(c.machines, "a b c"))
			if c.world != nil {
				c.world(w)
			}
			in := w.input(c.options)
			if c.input != nil {
				c.input(&in)
			}
			p := Make(in)
			if steps, deferred := outline(p.Steps), outline(p.Deferred); steps != c.steps || deferred != c.deferred {
				t.Errorf("steps: %s\nwant:  %s\ndeferred: %s\nwant:     %s", steps, c.steps, deferred, c.deferred)
			}
			expectDiagnostics(t, p.Refusals, c.refusals...)
			if c.warning == "" {
				expectDiagnostics(t, p.Warnings)
			} else {
				expectDiagnostics(t, p.Warnings, c.warning)
			}
		})
	}
}

func expectDiagnostics(t *testing.T, got object.Diagnostics, want ...string) {
	t.Helper()
	if len(got) != len(want) {
		t.Fatalf("got %+v, want %q", []object.Diagnostic(got), want)
	}
	for i, d := range got {
		if !strings.Contains(d.Summary+d.Detail, want[i]) {
			t.Errorf("%s: %s\nwant %q", d.Summary, d.Detail, want[i])
		}
	}
}

func TestOnlyShutdownsPauseThePodsThatStay(t *testing.T) {
	for _, reboots := range []bool{false, true} {
		w := running(t, "a b c")
		w.block("b").Roles.Ingress = reboots
		w.servers["b"].rebootNeeded = reboots
		p := Make(w.input(Options{Reboot: []string{RebootNeeded}}))
		drain := slices.IndexFunc(p.Steps, func(s Step) bool { return s.Kind == StepDrain })
		p.AddForecast(drain, &object.Forecast{Outages: object.DrainOutages{{Workload: web}}})
		if p.Outage() != reboots {
			t.Errorf("outage = %t for %s", p.Outage(), outline(p.Steps))
		}
	}
}
