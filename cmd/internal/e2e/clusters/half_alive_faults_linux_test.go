package clusters

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

// machineFault is something that goes wrong with one machine.
type machineFault struct {
	inject, lift func(*lab.Machine)
	symptoms     []symptom // each is present during the fault, and absent before and after it
	disk         string    // the directory that needs a file system of its own
	flaps        int       // how often the fault goes away briefly
	blinds       bool      // the victim still gets requests, but can learn nothing from masters or nodes
}

// symptom is an effect of a fault that does not depend on how Berth reacts.
type symptom struct {
	name    string
	present func(victim, neighbor *lab.Machine) bool
}

var (
	powerCut      = machineFault{inject: (*lab.Machine).CutPower, lift: (*lab.Machine).Boot, symptoms: []symptom{silentPort(7400)}}
	linkDown      = machineFault{inject: (*lab.Machine).Unplug, lift: (*lab.Machine).Plug, symptoms: []symptom{silentPort(7400)}}
	frozenMachine = machineFault{inject: (*lab.Machine).Freeze, lift: (*lab.Machine).Thaw, symptoms: []symptom{muteIngress}}

	controlPortsCut = packetFilter(silentPort(7401),
		"-i eth0 -p tcp -m multiport --ports 7400,7401,7410 -j DROP",
		"-o eth0 -p tcp -m multiport --ports 7400,7401,7410 -j DROP")
	raftCut               = packetFilter(silentPort(7401), "-p tcp -m multiport --ports 7401 -j DROP")
	ingressCut            = packetFilter(silentPort(80), "-i eth0 -p tcp --dport 80 -j DROP")
	podTrafficCut         = packetFilter(silentPodNetwork, "-p udp --dport 8472 -j DROP")
	incomingPodTrafficCut = packetFilter(silentPodNetwork, "-i eth0 -p udp --dport 8472 -j DROP")
	// Only outgoing packets have a control group, so a mark on the connection identifies the answers.
	agentCut = packetFilter(agentWithoutMasters,
		"-p tcp --dport 7400 -m cgroup --path "+agentGroup+" -j CONNMARK --or-mark 0x40000000",
		"-m connmark --mark 0x40000000/0x40000000 -j DROP",
		"-p tcp --dport 7410 -m addrtype --dst-type LOCAL -j DROP")

	killedNode = machineFault{
		inject:   runScript(writeNodeGroups("cgroup.kill", 1) + "; systemctl stop berth-node"),
		lift:     runScript("systemctl start berth-node"),
		symptoms: []symptom{scriptSymptom("no pod and no agent runs", "! pgrep -x whoami && ! pgrep -f 'berth [n]ode run'")},
	}
	frozenNode = machineFault{
		inject: runScript(writeNodeGroups("cgroup.freeze", 1)),
		lift:   runScript(writeNodeGroups("cgroup.freeze", 0)),
		symptoms: []symptom{muteIngress, scriptSymptom("the pods are frozen",
			inUnifiedHierarchy+"grep -x 'frozen 1' .$(sed -n s/^0:://p /proc/$(pgrep -xo whoami)/cgroup)/cgroup.events")},
	}
)

const (
	agentGroup         = "system.slice/berth-node.service"
	inUnifiedHierarchy = "cd $(findmnt --first-only --noheadings --types cgroup2 --output TARGET); "
)

// writeNodeGroups returns a script that writes to the control groups of the agent with its containerd, and of the pods.
func writeNodeGroups(file string, value int) string {
	return inUnifiedHierarchy + fmt.Sprintf("for group in %s berth-*; do echo %d >$group/%s; done", agentGroup, value, file)
}

func runScript(script string) func(*lab.Machine) { return func(m *lab.Machine) { m.Run(script) } }

// packetFilter applies iptables rules to the packets that the machine sends and receives.
func packetFilter(effect symptom, rules ...string) machineFault {
	const iptables = "iptables -w -t mangle "
	script := "if " + iptables + "-N drill; then " + iptables + "-I INPUT -j drill; " + iptables + "-I OUTPUT -j drill; fi"
	for _, rule := range rules {
		script += "; " + iptables + "-A drill " + rule
	}
	return machineFault{inject: runScript(script), lift: runScript(iptables + "-F drill"), symptoms: []symptom{effect}}
}

func fullDisk(dir string) machineFault {
	full := scriptSymptom("writes fail", fmt.Sprintf("trap 'rm -f %[1]s' EXIT; dd if=/dev/zero of=%[1]s bs=64K count=1 2>&1 | grep 'No space'", dir+"/probe"))
	return machineFault{inject: (*lab.Machine).FillDisk, lift: (*lab.Machine).FreeDisk, symptoms: []symptom{full}, disk: dir}
}

func hungDisk(dir string) machineFault {
	// No signal ends the blocked process, so it stays behind.
	hung := scriptSymptom("writes hang", "! timeout 2 sh -c 'touch "+dir+" & wait' >/dev/null 2>&1")
	return machineFault{inject: (*lab.Machine).HangDisk, lift: (*lab.Machine).ResumeDisk, symptoms: []symptom{hung}, disk: dir}
}

// and returns a fault that consists of two.
func (f machineFault) and(other machineFault) machineFault {
	return machineFault{
		inject: func(m *lab.Machine) {
			f.inject(m)
			other.inject(m)
		},
		lift: func(m *lab.Machine) {
			other.lift(m)
			f.lift(m)
		},
		symptoms: slices.Concat(f.symptoms, other.symptoms),
	}
}

// flapping returns a fault that occurs three times.
func (f machineFault) flapping() machineFault {
	f.flaps = 2
	return f
}

func (f machineFault) blinding() machineFault {
	f.blinds = true
	return f
}

// symptomTimeout is how long a probe waits for an answer.
const symptomTimeout = 2 * time.Second

// scriptSymptom is present if a script succeeds on the victim.
func scriptSymptom(name, script string) symptom {
	return symptom{name, func(victim, _ *lab.Machine) bool {
		_, err := victim.Try(script)
		return err == nil
	}}
}

// dialFrom opens and closes a connection.
func dialFrom(m *lab.Machine, address string) error {
	ctx, cancel := context.WithTimeout(context.Background(), symptomTimeout)
	defer cancel()
	conn, err := m.Client().Dial(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return conn.Close()
}

func silentPort(port int) symptom {
	return symptom{fmt.Sprintf("port %d is silent", port), func(victim, neighbor *lab.Machine) bool {
		return os.IsTimeout(dialFrom(neighbor, fmt.Sprint(victim.Address(), ":", port)))
	}}
}

var silentPodNetwork = symptom{"the pod network is silent", func(victim, neighbor *lab.Machine) bool {
	gateway := victim.Run("ip -4 -oneline address show | awk '$2 ~ /^berth-/ { print $4 }'")
	address, _, _ := strings.Cut(gateway, "/")
	return os.IsTimeout(dialFrom(neighbor, address+":80"))
}}

var muteIngress = symptom{"the ingress accepts connections but does not answer", func(victim, neighbor *lab.Machine) bool {
	client := neighbor.Client()
	client.HTTP.Timeout = symptomTimeout
	accepts := dialFrom(neighbor, victim.Address()+":80") == nil
	return accepts && os.IsTimeout(client.Get("http://"+victim.Address()+lab.HealthPath).Err)
}}

var agentWithoutMasters = scriptSymptom("the agent's control group does not even reach the local master",
	inUnifiedHierarchy+"echo 0 >"+agentGroup+"/cgroup.procs; curl -sS --max-time 2 http://127.0.0.1:7400 2>&1 | grep -F '(28)'")
