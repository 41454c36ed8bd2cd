package host

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/machines/ssh"
)

func TestBlankMachineWithDocker(t *testing.T) {
	s, _ := newSandbox(t)
	for _, name := range []string{"containerd", "runc", "iptables", "ip", "mkfs.ext4"} {
		s.tool(name, ":")
	}
	s.tool("dpkg-query", "echo installed runc; echo unpacked iptables")
	want := machines.Facts{BootID: "first-boot", Arch: "amd64", Packages: []string{"iptables", "restic", "rsync", "catatonit"}}
	if got := s.probe().Facts(server); !reflect.DeepEqual(got, withSandboxFacts(want)) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// withSandboxFacts adds the facts that all sandboxes have.
func withSandboxFacts(f machines.Facts) machines.Facts {
	f.Sources = []netip.Addr{netip.MustParseAddr("10.0.0.1")}
	f.Ports, f.Opens = machines.Ports{API: 7400, Raft: 7401, Agent: 7410}, []uint16{80, 443}
	f.Updates.Obstacle = "Berth can turn them on only with apt."
	return f
}

// addNodeByHand sets up a running node whose program and flags have changed since its start.
func (s *sandbox) addNodeByHand() {
	s.write("opt/berth", standIn("2.0.0"))
	s.write("units/berth-node--property=ExecStart", "ExecStart={ path=x ; argv[]="+s.path("opt/berth")+" node run $FLAGS ; ignore_errors=no ; pid=7 }\n")
	s.write("units/berth-node--property=MainPID,ActiveState,SubState", "MainPID=7\nActiveState=active\nSubState=running\n")
	s.write("proc/7/exe", standIn("1.0.0"))
	s.write("proc/7/cmdline", "berth\x00node\x00run\x00")
	s.write("proc/7/environ", "HTTPS_PROXY=password\x00FLAGS=--cpu=1\x00")
	s.write("etc/berth/node.env", "HTTPS_PROXY=password\nFLAGS=\"--advertise=auto \\\n --cpu 2 --data "+s.path("srv/node")+"\"\n#FLAGS=--cpu=3\n")
	s.issue("srv/node", "c1")
	s.write("srv/node/agent/data/volume/file", "")
}

func TestMemberMadeByHand(t *testing.T) {
	s, _ := newSandbox(t)
	s.addNodeByHand()
	want := machines.Facts{BootID: "first-boot", Arch: "amd64", Installed: "2.0.0", Format: 5, ClusterID: "c1", Name: "a", HasData: true,
		Node: machines.Service{Configured: true, Joined: true, Running: "1.0.0", Flags: []string{"--cpu=2"}, Stale: true}}
	if got := s.probe().Facts(machines.Machine{}); !reflect.DeepEqual(got, withSandboxFacts(want)) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

type recorded []byte

func (r recorded) Run(context.Context, ssh.Command) ([]byte, error) { return r, nil }

func TestOutputOfProbe(t *testing.T) {
	s, h := newSandbox(t)
	s.addNodeByHand()
	out, err := s.Run(t.Context(), ssh.Command{Script: script("probe.sh")})
	s.check(err)
	if bytes.Contains(out, []byte("PRIVATE")) || bytes.Contains(out, []byte("password")) {
		t.Errorf("the output has a secret:\n%s", out)
	}
	for size := range out {
		if _, err := New(recorded(out[:size])).Probe(t.Context()); err == nil {
			t.Fatalf("accepted %d of %d bytes", size, len(out))
		}
	}
	s.write("srv/node/pki/tls.pem", "")
	if _, err := h.Probe(t.Context()); err == nil {
		t.Error("accepted an empty certificate")
	}
	s.tool("systemctl", "exit 1")
	if _, err := h.Probe(t.Context()); err == nil {
		t.Error("accepted a machine whose systemd does not answer")
	}
}

func TestInterruptedCreateIsNoCluster(t *testing.T) {
	s, _ := newSandbox(t)
	s.issue("var/lib/berth/master", "c1")
	s.write("var/lib/berth/master/admin/config", "")
	if f := s.probe().Facts(server); !f.Founder || !f.Master.Configured || f.ClusterID != "" || f.Problems != nil {
		t.Errorf("before the first start: %+v", f)
	}
	s.write("var/lib/berth/master/raft/raft.db", "entries")
	if f := s.probe().Facts(server); f.ClusterID != "c1" {
		t.Errorf("with a log: %+v", f)
	}
}

func (s *sandbox) listenOnPort80(service string) {
	s.write("proc/net/tcp6", "0: 00000000000000000000000000000000:0050 00000000000000000000000000000000:0000 0A 0:0 0:0 0 0 0 4711 1\n")
	s.link("proc/12/fd/3", "socket:[4711]")
	s.write("proc/12/comm", service+"\n")
	s.write("proc/12/cgroup", "0::/system.slice/"+service+".service\n")
}

func TestProblems(t *testing.T) {
	for want, prepare := range map[string]func(*sandbox){
		"Linux on riscv64 is not supported":       func(s *sandbox) { s.tool("uname", "echo Linux 6.1.0 riscv64") },
		"Linux 4.19.0 is too old":                 func(s *sandbox) { s.tool("uname", "echo Linux 4.19.0 aarch64") },
		"systemd is not running":                  func(s *sandbox) { os.RemoveAll(s.path("run/systemd")) },
		"controllers memory are missing":          func(s *sandbox) { s.write("sys/fs/cgroup/cgroup.controllers", "cpu pids") },
		"cannot install packages":                 func(s *sandbox) { os.Remove(s.path("bin/apt-get")) },
		"are free for":                            func(s *sandbox) { s.tool("stat", "echo 10 4096") },
		"port 80 is in use by nginx (process 12)": func(s *sandbox) { s.listenOnPort80("nginx") },
		"var/lib/berth is not mounted": func(s *sandbox) {
			s.tool("findmnt", `[ "$1" != --fstab ] || printf '%s\n' none "$ROOT/var/lib/ber" "$ROOT/var/lib/berth"`)
		},
		"a symbolic link":        func(s *sandbox) { s.link("var/lib/berth", s.path("mnt/berth")) },
		"does not have its data": func(s *sandbox) { s.write("etc/berth/master.env", "FLAGS=--bootstrap") },
		"but no certificate":     func(s *sandbox) { s.write("var/lib/berth/master/raft/raft.db", "entries") },
		"its node to cluster c2": func(s *sandbox) {
			s.issue("var/lib/berth/master", "c1")
			s.issue("var/lib/berth/node", "c2")
		},
		"eth1 has a route to 10.78.4.0/24": func(s *sandbox) {
			s.write("proc/net/route", "eth0 0000000A 00000000 0001 0 0 0 000000FF 0 0 0\neth1 00044E0A 00000000 0001 0 0 0 00FFFFFF 0 0 0\n")
		},
	} {
		s, _ := newSandbox(t)
		prepare(s)
		r := s.probe()
		got := slices.Concat(r.Facts(server).Problems, r.RangeProblems(server, nil))
		if len(got) != 1 || !strings.Contains(got[0].Summary, want) {
			t.Errorf("got %v, want %q", got, want)
		}
	}
}

func TestPortsWithoutConflict(t *testing.T) {
	s, _ := newSandbox(t)
	s.listenOnPort80("nginx")
	moved := server
	moved.NodeFlags = []string{"--ingress-http=:8080"}
	if got := s.probe().Facts(moved).Problems; got != nil {
		t.Errorf("with another port: %v", got)
	}
	s.write("proc/12/cgroup", "0::/system.slice/berth-node.service\n")
	if got := s.probe().Facts(server).Problems; got != nil {
		t.Errorf("with the node's own ingress: %v", got)
	}
}

func TestWarnings(t *testing.T) {
	s, _ := newSandbox(t)
	s.tool("ip", "echo '2: eth0    inet6 2001:db8::2/64 scope global'")
	var got strings.Builder
	for _, d := range s.probe().Warnings(machines.Machine{Name: "b", Advertise: "10.0.0.2", Roles: machines.Roles{Node: true}}) {
		fmt.Fprintln(&got, d.Summary, d.Detail)
	}
	for _, want := range []string{"cannot reach the internet", "b does not have the address 10.0.0.2"} {
		if !strings.Contains(got.String(), want) {
			t.Errorf("%q is missing in:\n%s", want, &got)
		}
	}
}

func TestUnitsThatCannotBeUpgraded(t *testing.T) {
	s, h := newSandbox(t)
	s.addNodeByHand()
	for command, want := range map[string]string{"opt/nice berth master run": "run berth directly", "other/berth master run": "the same program"} {
		s.write("units/berth-master--property=ExecStart", "ExecStart={ path=x ; argv[]="+s.path(command)+" ; ignore_errors=no }\n")
		_, err := h.Probe(t.Context())
		requireError(t, err, want)
	}
}
