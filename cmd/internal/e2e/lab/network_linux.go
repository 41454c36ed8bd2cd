package lab

import (
	_ "embed"
	"fmt"
	"os/exec"
	"strings"
)

//go:embed topologies.sh
var topologies string

// NetworkCommand returns a command that runs a script with the functions of topologies.sh, on the network namespaces
// whose names begin with prefix. Tests that need a model of a network but no systemd use it without a Lab.
func NetworkCommand(prefix, script string) *exec.Cmd {
	return exec.Command("bash", "-c", topologies, "topologies.sh", prefix, script)
}

// Network is a way to connect the machines of a lab.
type Network struct {
	build   string // the script that builds it without machines
	connect string // the function of topologies.sh that connects a machine
	router  string // the namespace with the other end of each machine's link
	subnet  string
}

var (
	// Switch puts the machines on one switch, with private addresses in 10.204.0.0/24.
	Switch = Network{build: "internet; lab_switch", connect: "on_lab_switch", router: "r1", subnet: "10.204.0"}
	// Rented gives each machine a single public address in 203.0.113.0/24, and routes all traffic between them.
	Rented = Network{build: "internet", connect: "rented", router: "world", subnet: "203.0.113"}
)

// The last part of a machine's address is in this range. The others belong to routers and the client.
const firstNumber, lastNumber = 10, 98

func (n Network) address(number int) string { return fmt.Sprintf("%s.%d", n.subnet, number) }

// wire calls functions of topologies.sh.
func (l *Lab) wire(words ...string) {
	l.t.Helper()
	script := strings.Join(words, " ")
	l.must(script, NetworkCommand(l.name, script))
}

// namespace returns the file of a host's network namespace.
func (l *Lab) namespace(host string) string { return "/run/netns/" + l.name + "-" + host }
